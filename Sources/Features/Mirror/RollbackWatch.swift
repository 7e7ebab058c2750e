internal import ClusterMetadata
public import KafkaProtocol
public import RecordFormat

/// Notices a source whose metadata are older than those that were copied. Following it would bring back
/// revoked permissions, or a shorter retention. Only dmq tells the offset of its metadata.
public struct RollbackWatch: Sendable {
    private var olderSince: Duration?

    /// Stored in place of the source's offset, because the source passes that offset again in time.
    static let rolledBack = Int64.max

    public init() {}

    /// Returns the updates of a plan that may be carried out.
    /// - Parameters:
    ///   - offsets: of the responses from which the plan was made.
    ///   - patience: how long the source may be older. One of its brokers may lag behind the others.
    /// - Returns: nil if another broker of the source has to be asked.
    public mutating func admit(
        _ plan: inout TopicPlan, offsets: [Offset], now: Duration, patience: Duration
    ) -> [UpdateMirrorRequest]? {
        let known = plan.view.mirror.number(.sourceOffset) ?? 0
        let since = olderSince.take() ?? now
        if known == Self.rolledBack {
            plan.problems.append(
                "the source has gone back to older metadata, so topics, settings and ACLs do not follow; "
                    + "fail over, or accept its state with dmq mirror resume")
            return []
        }
        guard let oldest = offsets.min(), let newest = offsets.max() else { return plan.updates }
        if oldest.rawValue >= known { return plan.updates.map { Self.marked($0, newest.rawValue) } }
        olderSince = since
        return now - since < patience ? nil : [Self.marked(plan.view.update(), Self.rolledBack)]
    }

    private static func marked(_ update: UpdateMirrorRequest, _ offset: Int64) -> UpdateMirrorRequest {
        var update = update
        update.values.append(.init(name: MirrorImage.Key.sourceOffset.rawValue, value: "\(offset)"))
        return update
    }
}
