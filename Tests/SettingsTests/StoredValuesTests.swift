import Settings
import Testing

@Suite("Values in the metadata that dmq would refuse")
struct StoredValuesTests {
    @Test(
        "Kafka's spellings are understood, and an unreadable value deletes nothing",
        arguments: [
            ("cleanup.policy", "compact, delete,compact", "compact,delete"),
            ("cleanup.policy", "compact\u{0}", "compact"), ("cleanup.policy", "archive", ""),
            ("retention.bytes", "-2", "-1"), ("retention.bytes", "", "-1"), ("retention.ms", "1y", "-1"),
            ("local.retention.ms", "1y", "-1"), ("local.retention.bytes", "-3", "-1"),
            ("delete.retention.ms", "1y", "9223372036854775807"),
            ("min.compaction.lag.ms", "1y", "9223372036854775807"),
            ("min.cleanable.dirty.ratio", "0.25d", "0.25"), ("unclean.leader.election.enable", "no", "false"),
        ])
    func topics(name: String, stored: String, effective: String) throws {
        let file = ["log.retention.bytes": "1", "unclean.leader.election.enable": "true"]
        let broker = SettingValues().replacing(.file, with: file).values
        #expect(
            TopicSettingValues(broker: broker, own: [name: stored], replicationFactor: 1).text(name)
                == effective)
        for synonym in try #require(SettingTable.descriptor(name, .topic)).synonyms {
            let changed = broker.replacing(.allBrokers, with: [synonym.name: stored]).values
            #expect(
                TopicSettingValues(broker: changed, own: [:], replicationFactor: 1).text(name) == effective)
        }
    }

    @Test(
        "an unreadable expiry time is the longest one",
        arguments: ["offsets.retention.minutes", "producer.id.expiration.ms"])
    func expiry(name: String) {
        let (values, refused) = SettingValues().replacing(.thisBroker, with: [name: "never"])
        #expect(values.text(name) == "\(Int32.max)" && refused.count == 1)
    }
}
