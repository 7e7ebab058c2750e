import Testing

@testable import AdminHTTP

@Suite("Login sessions")
struct LoginSessionsTests {
    @Test("a session ends after twelve hours")
    func lifetime() {
        var sessions = LoginSessions()
        let token = sessions.begin("header", owner: "a", listener: "L", now: 0)
        let end: UInt64 = 12 * 3_600_000_000_000
        let found = [end - 1, end].map { sessions.authorization(for: token, listener: "L", now: $0) }
        #expect(found == ["header", nil])
    }

    @Test("many logins of one user end only that user's oldest sessions, and all together are bounded")
    func limits() {
        var sessions = LoginSessions()
        func begin(_ owner: String) -> String { sessions.begin(owner, owner: owner, listener: "L", now: 0) }
        func isValid(_ token: String) -> Bool {
            sessions.authorization(for: token, listener: "L", now: 0) != nil
        }
        let first = begin("a")
        let many = (0...LoginSessions.limit).map { _ in begin("b") }
        #expect(isValid(first))
        #expect(many.filter(isValid) == Array(many.suffix(LoginSessions.limitPerOwner)))
        for number in 0..<LoginSessions.limit { _ = begin("\(number)") }
        #expect(!isValid(first))
    }
}
