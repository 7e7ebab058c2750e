import Base
import SystemIO
import Testing

@testable import Security

@Suite("Spellings of principals and resources")
struct SpellingTests {
    private static let (plain, kelvin) = ("Kafka", "\u{212A}afka")

    @Test("entries and super users do not apply to equivalent spellings")
    func entries() {
        let (user, twin) = (Principal(name: Self.plain), Principal(name: Self.kelvin))
        let list = AccessControlList([AccessControlEntry(user, .read, on: .init(.group, Self.plain))])
        func allows(_ principal: Principal, _ group: String, _ policy: AccessPolicy = .init()) -> Bool {
            list.allows(.read, on: .group, group, to: principal, from: .ipv4Loopback, policy)
        }
        #expect(allows(user, Self.plain) && !allows(twin, Self.plain) && !allows(user, Self.kelvin))
        #expect(!allows(twin, "any", AccessPolicy(superUsers: [user])))
    }

    @Test("a principal's name may begin with a combining mark")
    func combining() { #expect(Principal("User:\u{301}a:b") == Principal(name: "\u{301}a:b")) }

    @Test("PLAIN users with equivalent names have their own passwords")
    func plainUsers() throws {
        let text = "Module required user_\(Self.plain)=\"one\" user_\(Self.kelvin)=\"two\";"
        let users = try JAASConfiguration(parsing: text).users
        func logsIn(_ message: String) -> Bool {
            var server = PlainServer(passwords: users)
            return (try? server.respond(to: Array(message.utf8))) != nil
        }
        #expect(logsIn("\0\(Self.plain)\0one") && logsIn("\0\(Self.kelvin)\0two"))
        #expect(!logsIn("\0\(Self.kelvin)\0one") && !logsIn("\(Self.plain)\0\(Self.kelvin)\0two"))
    }

    @Test("issuer, audience and scope of a token must have the expected bytes", arguments: 0...3)
    func claims(misspelled: Int) throws {
        var rules = TokenRules()
        (rules.issuer, rules.audiences, rules.requiredScopes) = (Self.plain, [Self.plain], [Self.plain])
        let fields = ["sub", "iss", "aud", "scope"].enumerated().map {
            "\"\($1)\":\"\($0 == misspelled ? Self.kelvin : Self.plain)\""
        }
        let text = TokenTests.token(claims: "{\"exp\":10,\(fields.joined(separator: ","))}")
        let identity = try? rules.check(try JSONWebToken(parsing: text), now: 0)
        #expect(identity?.principal == (misspelled == 0 ? Principal(name: Self.kelvin) : nil))
    }

    @Test(
        "mapping rules for either spelling of a subject apply",
        arguments: [
            ("DEFAULT", ["2.5.4.5=#130137,CN=K\\=1", "serialNumber=7,CN=K=1"]),
            ("RULE:^serialNumber=([0-9]+),.*$/device$1/,DEFAULT", ["device7"]),
            ("RULE:^2.5.4.5=#1301(..),.*$/$1/", ["37"]),
            ("RULE:^2.5.4.5=#1301(..),.*$/$1/,DEFAULT", ["37", "serialNumber=7,CN=K=1"]),
            ("RULE:^.*CN=(.*)$/$1/", ["K\\=1", "K=1"]), ("RULE:^.*CN=(.).*$/$1/", ["K"]),
            ("RULE:^.*CN=\u{212A}.*$/admin/", []),
        ] as [(String, [String])])
    func mapping(rules: String, names: [String]) throws {
        let subject = CertificateSubject(
            name: "2.5.4.5=#130137,CN=K\\=1", formerName: "serialNumber=7,CN=K=1")
        let found = try PrincipalMapping(rules).principals(for: subject)
        #expect([found?.current, found?.former].compactMap { $0?.name } == names)
    }
}
