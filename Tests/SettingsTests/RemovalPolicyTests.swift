import Settings
import Testing

@Suite("Settings that remove records")
struct RemovalPolicyTests {
    private static let topic = [
        "retention.ms": "7200000", "retention.bytes": "-1", "cleanup.policy": "delete",
        "remote.storage.enable": "true",
    ]

    @Test(
        "A value may remove more unless it keeps at least as much as the topic's present one",
        arguments: [
            ("retention.ms", "7199999", true), ("retention.ms", "7200000", false),
            ("retention.ms", "-1", false),
            ("retention.ms", nil, true), ("log.retention.hours", "1", true),
            ("log.retention.hours", "3", false),
            ("retention.bytes", "1000000", true), ("retention.bytes", "-1", false),
            ("cleanup.policy", "compact,delete", true), ("log.cleanup.policy", "delete", false),
            ("remote.storage.enable", "false", true), ("remote.storage.enable", "true", false),
            ("segment.ms", "1", false),
        ] as [(String, String?, Bool)])
    func comparison(name: String, value: String?, removesMore: Bool) {
        let present = RemovalPolicy.topicSetting(name).flatMap { Self.topic[$0.name] }
        #expect(RemovalPolicy.mayRemoveMore(name, value, than: present) == removesMore)
    }

    @Test("If the present value is unknown, only the absence of a limit is harmless")
    func unknownValue() {
        #expect(RemovalPolicy.mayRemoveMore("retention.ms", "\(Int64.max)", than: nil))
        #expect(!RemovalPolicy.mayRemoveMore("retention.ms", "-1", than: nil))
    }
}
