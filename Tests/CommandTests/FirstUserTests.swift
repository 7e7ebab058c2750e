import Testing

@testable import DMQProgram

@Suite("The first users of a cluster")
struct FirstUserTests {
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
