import Testing

@testable import Settings

@Suite("Harmless values that Kafka takes outside dmq's bounds")
struct SubstituteValuesTests {
    @Test("each is replaced by a valid one in files, options and the metadata")
    func brokers() throws {
        for rule in SubstituteValues.rules {
            let given =
                "\(rule.given.lowerBound == rule.used ? rule.given.upperBound : rule.given.lowerBound)"
            for name in rule.names where name != "retention.bytes" {
                let reviews = [
                    SettingsReview(file: Array("\(name)=\(given)".utf8)),
                    SettingsReview(file: nil, commandLine: [(name, given)]),
                ]
                for review in reviews {
                    #expect(review.errors.isEmpty && review.values.text(name) == "\(rule.used)", "\(name)")
                    #expect(review.warnings.map(\.isMistake) == [false], "\(name)")
                }
                #expect(SettingTable.normalized(name, given, .broker) == "\(rule.used)")
            }
        }
    }

    @Test("a topic stores the valid form, and refuses what Kafka refuses")
    func topics() throws {
        func stored(_ name: String, _ value: String) -> String? {
            try? TopicSettingValues.check([(name, value)], broker: SettingValues()).values[name]
        }
        #expect(stored("retention.bytes", "-2") == "-1")
        #expect(stored("cleanup.policy", "compact,compact") == "compact")
        #expect(stored("retention.ms", "-2") == nil)
        #expect(stored("cleanup.policy", "keep,keep") == nil)
    }
}
