/// The topic of the schema registry. It is no `InternalTopic`, because another registry may write it, and
/// because backups and mirrors copy its records.
public enum SchemaTopic {
    public static let name = "_schemas"
    public static let partition = TopicPartition(topic: name, partition: 0)

    /// The topic setting that names its writer.
    public static let writerSetting = "dmq.schema.registry.writer"
    public static let ownWriter = "broker"

    /// The settings that make dmq the writer, and keep an election from losing confirmed schemas.
    public static let ownSettings: [String: String] = [
        writerSetting: ownWriter, "unclean.leader.election.enable": "false",
    ]
    /// The key in the cluster's metadata that has the highest ID, so that no ID returns if records are lost.
    public static let highestIDKey = "dmq.schemas.highest-id"

    /// Whether a topic with these settings of its own is the one that only dmq's registry may write.
    public static func isOwned(_ topic: String, settings: [String: String]) -> Bool {
        topic == name && settings[writerSetting]?.filter { !$0.isWhitespace } == ownWriter
    }
}
