public import ClusterMetadata
public import RecordFormat

/// Receives committed metadata changes, to pass them on to other components. Called on the controller's lane,
/// in log order.
public protocol MetadataObserver: AnyObject {
    /// Called when records were committed, before the commands that wrote them complete.
    func metadataAdvanced(_ update: MetadataUpdate)
    /// Called when a snapshot from the leader has replaced all metadata, because this node was too far
    /// behind.
    func metadataReplaced(_ image: MetadataImage)
    /// Called when only Raft control records were committed, such as a change of leader or voters.
    func quorumAdvanced(to offset: Offset)
    /// Called when the quorum's leader changes (nil: none), or this controller becomes active or inactive.
    func leadershipChanged(leaderID: Int32?, isActive: Bool)
}

extension MetadataObserver {
    /// Does nothing by default, because control records do not change the metadata.
    public func quorumAdvanced(to offset: Offset) {}

    /// Does nothing by default, because most observers do not depend on which controller is active.
    public func leadershipChanged(leaderID: Int32?, isActive: Bool) {}
}
