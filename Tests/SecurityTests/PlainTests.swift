import Testing

@testable import Security

@Suite("PLAIN and its users")
struct PlainTests {
    private static let users: NameDictionary = ["alice": "wonder", "bob": ""]

    private static func logIn(_ text: String) throws(SaslFailure) -> SaslStep {
        var server = PlainServer(passwords: users)
        return try server.respond(to: Array(text.utf8))
    }

    @Test("the right password gives the principal")
    func right() throws {
        #expect(try Self.logIn("\0alice\0wonder") == .success([], Principal(name: "alice")))
        #expect(try Self.logIn("alice\0alice\0wonder") == .success([], Principal(name: "alice")))
    }

    @Test("unknown users and wrong passwords get the same answer")
    func wrong() {
        for text in ["\0alice\0wrong", "\0carol\0wonder", "\0bob\0x"] {
            do throws(SaslFailure) {
                _ = try Self.logIn(text)
                Issue.record("\(text) is let in")
            } catch {
                #expect(error.message == "Authentication failed: Invalid username or password")
            }
        }
    }

    @Test(
        "malformed messages and other identities are refused",
        arguments: [
            "", "alice", "\0alice", "\0\0wonder", "\0alice\0", "\0alice\0wonder\0", "bob\0alice\0wonder",
        ])
    func malformed(text: String) {
        #expect(throws: SaslFailure.self) { try Self.logIn(text) }
    }

    @Test("login configurations are read as Kafka writes them")
    func configuration() throws {
        let read = try JAASConfiguration(
            parsing: """
                org.apache.kafka.common.security.plain.PlainLoginModule required // the broker
                  username="admin" /* and */ password='ad"min'
                  user_alice="won\\"der\\\\" user_bob=simple;
                """)
        #expect(read.module == "org.apache.kafka.common.security.plain.PlainLoginModule")
        #expect(read.login?.user == "admin")
        #expect(read.login?.password == "ad\"min")
        #expect(read.users == ["alice": "won\"der\\", "bob": "simple"])
        #expect(try JAASConfiguration(parsing: "M required;").login == nil)
    }

    @Test(
        "malformed login configurations are refused without their values",
        arguments: [
            "", ";", "M", "M required", "M needed x=\"secret\";", "M required x;", "M required x=;",
            "M required x=\"secret;", "M required x=\"secret\"; N required;", "M required /* x",
            "M required x=my secret==;",
        ])
    func malformedConfiguration(text: String) {
        do throws(JAASError) {
            _ = try JAASConfiguration(parsing: text)
            Issue.record("\(text) is taken")
        } catch {
            #expect(!error.description.contains("secret"))
        }
    }
}
