internal import Base
public import RecordFormat
internal import SystemIO

extension LogDirectory {
    /// Makes an empty set-aside folder, so that health reports a loss of records that this directory never
    /// had. Waits for the disk.
    /// - Parameter missing: the log directory whose return would end the report.
    /// - Returns: false after a failure, which is logged.
    @discardableResult
    public func recordLoss(
        _ reason: RemovalReason, of partition: TopicPartition, topicID: TopicID?, missing: DirectoryID? = nil
    ) -> Bool {
        let folder = LogLayout.path(path, LogLayout.directoryName(partition))
        do {
            try RecordRemoval(reason, from: folder, in: self, topicID: topicID)
                .recordLoss(mark: missing.map { StrayFolder.mark(ofMissing: $0) })
            return true
        } catch {
            _ = writeFailed(error)
            logger.log(
                .error, "loss of records not stored",
                [LogField("partition", partition), LogField("reason", error)])
            return false
        }
    }

    /// The report of a recovered quorum concerns all topics, so its folder has a name of its own.
    public static let quorumRecovery = TopicPartition(topic: "dmq-quorum", partition: 0)

    func recordQuorumRecovery() { recordLoss(.recoveredQuorum, of: Self.quorumRecovery, topicID: nil) }
}
