/// Settings of a member of a share group. Where the group begins, its isolation level, retries and delays are
/// settings of the group: see `Admin.alterSettings`.
public struct ShareConsumerConfiguration: Sendable {
    public var groupID: String
    public var topics: [String]
    /// The maximum number of records in a fetch from one broker. Other members cannot get them meanwhile, so
    /// slow jobs need a small number. Kafka 4.1 may exceed it up to the end of a batch.
    public var maximumRecordCount = 100
    /// The maximum size of a response. A single larger batch is returned all the same.
    public var maximumByteCount = 8 << 20
    /// How long a broker waits for records before it responds to a fetch.
    public var waitMilliseconds: Int64 = 500
    /// The locks of a fetch are renewed until none of its records was acknowledged for this time. With 0 they
    /// are never renewed.
    public var renewalMilliseconds: Int64 = 300_000
    /// Locks are renewed at least so often, for a reader that must learn soon when they are lost.
    @_spi(Commands) public var lockCheckMilliseconds = Int64.max
    /// Whether the checksum of every batch is verified.
    public var checksChecksums = true

    public init(groupID: String, topics: [String]) {
        self.groupID = groupID
        self.topics = topics
    }

    func check() throws(ClientError) {
        if groupID.isEmpty {
            throw .configuration(setting: "group ID", value: "empty", reason: "it needs a name")
        }
        if topics.isEmpty {
            throw .configuration(setting: "topics", value: "none", reason: "name at least one")
        }
        for (name, value) in [
            ("maximum record count", maximumRecordCount), ("maximum fetch size", maximumByteCount),
            ("fetch wait time", Int(waitMilliseconds)),
        ] where value < 1 || value > Int(Int32.max) {
            throw .configuration(setting: name, value: "\(value)", reason: "1 to 2147483647 are possible")
        }
    }
}
