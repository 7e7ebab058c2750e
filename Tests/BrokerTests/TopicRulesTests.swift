import Settings
import Testing

@Suite("The text of dmq.topic.rules")
struct TopicRulesTests {
    @Test("For each property the longest pattern applies, and a name before a prefix")
    func precedence() throws {
        let text =
            "*:replicas=2.., a.*:replicas = 3 .. 5,a.b*:replicas=1,a.b:replicas=..,*:retention.ms=1h..-1"
        let rules = try #require(TopicRules(settingText: text))
        let expected: [(String, ClosedRange<Int64>)] = [
            ("a", 2...Int64.max), ("a.", 3...5), ("a.bc", 1...1), ("a.b", 0...Int64.max),
        ]
        for (topic, range) in expected {
            #expect(rules.rules(for: topic).map(\.range) == [range, 3_600_000...Int64.max], "\(topic)")
        }
    }

    @Test("A rule limits any setting by the setting's type")
    func settings() throws {
        let cases: [(entry: String, allowed: String, refused: String)] = [
            ("compression.type=lz4|zstd", "zstd", "gzip"),
            ("unclean.leader.election.enable=false", "FALSE", "true"),
            ("cleanup.policy=delete+compact", "compact,delete", "compact"),
            ("min.cleanable.dirty.ratio=0.1..0.5", "0.50", "0.05"),
            ("compression.zstd.level=..3", "-5", "4"),
            ("dmq.remote.upload.interval.ms=..1h", "1000", "-1"),
        ]
        for (entry, allowed, refused) in cases {
            let rule = try #require(TopicRules(settingText: "*:" + entry)?.rules(for: "t").first)
            let broken = rule.property.value(refused)
            #expect(rule.allows(rule.property.value(allowed)), "\(entry)")
            #expect(!rule.allows(broken) && rule.allows(broken, after: broken), "\(entry)")
        }
    }

    @Test("A refusal names the mistake")
    func mistakes() {
        let long = (0...200).map { "t\($0):replicas=1" }.joined(separator: ",")
        let cases: [(String, String)] = [
            ("replicas=3", "is not like"), ("*:replicas>=3", "none of replicas"),
            ("*:dmq.ack.durability=never", "no value"), ("*=replicas:3", "is not like"),
            ("a*b:replicas=3", "neither"), ("*:replicas=5..3", "above its end"),
            ("*:replicas=-1", "cannot be"),
            ("*:replicas=1...3", "two dots"), ("*:retention.ms=7x", "no value"), ("*:replicas=", "no value"),
            ("*:replicas=3,", "empty"), ("*:replicas=3..,*:replicas=..5", "keep one"), (long, "at most 200"),
        ]
        for (text, words) in cases {
            let error = #expect(throws: SettingError.self) {
                try BrokerSettings.topicRules.descriptor.check(text)
            }
            #expect(error?.description.firstRange(of: words) != nil, "\(words)")
        }
    }
}
