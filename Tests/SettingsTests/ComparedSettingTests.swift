import Settings
import Testing

@Suite("Defaults that brokers compare")
struct ComparedSettingTests {
    private func setting(_ name: String) throws -> ComparedSetting {
        try #require(ComparedSetting.all.first { $0.name == name })
    }

    @Test("the value that keeps most applies")
    func keeping() throws {
        let (local, policy) = (try setting("log.local.retention.ms"), try setting("log.cleanup.policy"))
        #expect([["9", "10"], ["9", "-2"], ["-1", "-2"]].map(local.keepingMost) == ["10", "-2", "-1"])
        #expect(policy.keepingMost(of: ["compact,delete", "delete"]) == "delete")
        #expect(policy.keepingMost(of: ["compact", "delete"]) == "")
        #expect(try setting("min.insync.replicas").keepingMost(of: ["1", "2"]) == nil)
    }

    @Test("a value outlasts its line if the default would protect less")
    func outlasting() throws {
        let (time, policy) = (try setting("log.retention.ms"), try setting("log.cleanup.policy"))
        #expect(["-1", "9000000000", "1"].map(time.outlastsItsLine) == [true, true, false])
        #expect(["compact", "", "compact,delete"].map(policy.outlastsItsLine) == [true, true, false])
        #expect(["*:replicas=3", ""].map(ComparedSetting.topicRules.outlastsItsLine) == [true, false])
        #expect(!ComparedSetting.allowsEveryone.outlastsItsLine("true"))
    }

    @Test("resources without ACLs are open only if most brokers say so")
    func majority() {
        let votes = [["true"], ["true", "false"], ["true", "true", "false"], ["true", "false", "false"]]
        #expect(votes.map(ComparedSetting.allowsEveryone.keepingMost) == [nil, "false", nil, "false"])
    }

    @Test("units and spellings make no difference, and an unreadable value keeps everything")
    func spellings() throws {
        let time = try setting("log.retention.ms")
        #expect(time.value(in: [[:], ["log.retention.hours": "1"], ["log.retention.ms": "5"]]) == "3600000")
        #expect(time.value(in: [["log.retention.hours": "-1"]]) == "-1")
        #expect(time.value(in: [["log.retention.ms": "soon"]]) == "-1")
        let policy = try setting("log.cleanup.policy")
        #expect(policy.value(in: [["log.cleanup.policy": "delete, compact"]]) == "compact,delete")
    }

    @Test("each one has a default, so that a broker that sets nothing counts too")
    func defaults() {
        let defaults = SettingValues().texts(in: .defaults)
        let all = ComparedSetting.all + ComparedSetting.guards
        #expect(all.filter { $0.value(in: [defaults]) == nil }.map(\.name) == [])
    }
}
