public import RecordFormat

/// How far the followers of a partition are, as its leader knows it. dmq's leaders add it to the response to
/// a ListOffsets request with the replica ID -2, in a tagged field of dmq's own.
///
/// | bytes | content |
/// | --- | --- |
/// | 8 | log start offset of the leader |
/// | 8 | log end offset of the leader |
/// | 4 | in-sync replicas that `acks=all` needs |
/// | 4 | for each follower: node ID |
/// | 8 | its log end offset; -1: not known |
/// | 8 | milliseconds since it had all records of the leader; -1: not known |
public struct FollowerReport: Sendable, Hashable {
    /// One follower.
    public struct Follower: Sendable, Hashable {
        public let nodeID: Int32
        public let logEndOffset: Offset
        public let lagMilliseconds: Int64

        public init(nodeID: Int32, logEndOffset: Offset, lagMilliseconds: Int64) {
            self.nodeID = nodeID
            self.logEndOffset = logEndOffset
            self.lagMilliseconds = lagMilliseconds
        }
    }

    public let logStartOffset: Offset
    public let logEndOffset: Offset
    /// How many replicas have to be in sync for `acks=all`.
    public let neededInSyncReplicas: Int32
    public let followers: [Follower]

    /// The replica ID with which tools ask replicas for their log end offsets; Kafka calls it the debugging
    /// consumer.
    public static let replicaID: Int32 = -2

    public init(
        logStartOffset: Offset, logEndOffset: Offset, neededInSyncReplicas: Int32, followers: [Follower]
    ) {
        self.logStartOffset = logStartOffset
        self.logEndOffset = logEndOffset
        self.neededInSyncReplicas = neededInSyncReplicas
        self.followers = followers
    }

    /// Nil if the response has no such field, as with other brokers than dmq's.
    public init?(_ fields: [UnknownTaggedField]) {
        guard let bytes = FollowerReportField.bytes(in: fields) else { return nil }
        var reader = ByteReader(bytes.span.bytes)
        do {
            logStartOffset = Offset(try reader.read(Int64.self))
            logEndOffset = Offset(try reader.read(Int64.self))
            neededInSyncReplicas = try reader.read(Int32.self)
            var followers: [Follower] = []
            while !reader.isAtEnd {
                followers.append(
                    Follower(
                        nodeID: try reader.read(Int32.self),
                        logEndOffset: Offset(try reader.read(Int64.self)),
                        lagMilliseconds: try reader.read(Int64.self)))
            }
            self.followers = followers
        } catch {
            return nil
        }
    }

    public var field: UnknownTaggedField {
        var writer = ByteWriter()
        writer.write(logStartOffset.rawValue)
        writer.write(logEndOffset.rawValue)
        writer.write(neededInSyncReplicas)
        for follower in followers {
            writer.write(follower.nodeID)
            writer.write(follower.logEndOffset.rawValue)
            writer.write(follower.lagMilliseconds)
        }
        return FollowerReportField.make(bytes: writer.bytes)
    }

    /// Records that a follower lacks; nil if that is not known.
    public func missingRecordCount(of follower: Follower) -> Int64? {
        if follower.logEndOffset < .zero { return nil }
        return max(logEndOffset.rawValue - follower.logEndOffset.rawValue, 0)
    }

    /// The share of the leader's records that a follower has, in percent; nil if that is not known.
    public func copiedPercentage(of follower: Follower) -> Int? {
        guard let missing = missingRecordCount(of: follower) else { return nil }
        let all = logEndOffset.rawValue - logStartOffset.rawValue
        if all <= 0 || missing == 0 { return 100 }
        // Not 100 before it has everything.
        return min(Int(Double(max(all - missing, 0)) / Double(all) * 100), 99)
    }
}
