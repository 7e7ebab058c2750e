import Foundation
import Testing

@testable import DMQProgram

@Suite("dmq user")
struct UserCommandTests {
    @Test("users are added, listed and removed, and passwords come from files and other programs")
    func users() throws {
        let broker = try BrokerProcess()
        let file = broker.directory / "password"
        try Data([0xEF, 0xBB, 0xBF] + Array("wonder\r\nsecond line".utf8)).write(
            to: URL(fileURLWithPath: file))
        #expect(try broker.dmq("user", "add", "alice", "--password-file", file).status == 0)
        let again = try broker.dmq("user", "add", "alice", input: "x\n")
        #expect(again.status == 1 && again.errors.contains("dmq user set-password alice"))
        let bob = try broker.dmq("user", "add", "bob", "--mechanism", "SCRAM-SHA-512", input: "builder")
        #expect(bob.status == 0, "\(bob.errors)")
        let listed = try broker.dmq("user", "list", "--json").objects()
        #expect(listed.map { $0["user"] as? String } == ["alice", "bob"])
        #expect(listed.last?["mechanisms"] as? [String: Int] == ["SCRAM-SHA-512": 4096])
        #expect(try broker.dmq("user", "add", "carol").errors.contains("no password in its first line"))
        #expect(
            try broker.dmq("user", "set-password", "carol", input: "x").errors.contains("there is no user"))
        #expect(try broker.dmq("user", "remove", "alice").status == 0)
        #expect(try broker.dmq("user", "list").lines.count == 2)
    }

    @Test("the first users are written as for Kafka's kafka-storage.sh")
    func firstUsers() throws {
        let user = try FirstUser(parsing: "SCRAM-SHA-256=[name=alice,password=\"won=der\",iterations=8192]")
        #expect(user.name == "alice" && user.password == "won=der" && user.iterations == 8192)
        #expect(try FirstUser(parsing: "SCRAM-SHA-512=[name=a]").password == nil)
        for wrong in [
            "", "PLAIN=[name=a]", "SCRAM-SHA-256=name=a", "SCRAM-SHA-256=[]",
            "SCRAM-SHA-256=[name=a,secret=secret]",
            "SCRAM-SHA-256=[name=a,password=secret,iterations=1]", "SCRAM-SHA-256=[name=a,salt=?]",
            "SCRAM-SHA-256=[name=a,password=secret,saltedpassword=AAAA,salt=AAAA]",
        ] {
            let error = #expect(throws: (any Error).self, "\(wrong)") { try FirstUser(parsing: wrong) }
            #expect(!"\(String(describing: error))".contains("password=secret"))
        }
    }
}
