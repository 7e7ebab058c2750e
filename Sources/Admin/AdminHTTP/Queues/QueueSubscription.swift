internal import Base
internal import KafkaProtocol
internal import RecordFormat
internal import Settings

/// A topic that a share group reads over REST.
///
/// Such readers are not members. But the coordinator must know the group and the topic, or their state could
/// be neither described nor deleted. So the first reader joins, and leaves at once.
struct QueueSubscription: Hashable, Sendable {
    let group: ExactName
    let topic: String
    let topicID: TopicID
    let partitionCount: Int

    /// The coordinator is asked again after this time, because the group may have been deleted.
    private static let recheckMilliseconds: Int64 = 2000
    /// Of `AdminServer.subscriptions`. Forgetting one only costs a further question.
    private static let rememberedLimit = 1000
    private static let retryMilliseconds: Int64 = 50

    /// Makes it known to the coordinator, and waits for one that is starting or moving.
    func register(as member: UniqueID, until deadline: UInt64, _ call: Call) throws(RequestRefusal)
        -> CallStep<Void>
    {
        let now = call.server.timeSource.monotonicNanoseconds()
        if let recheck = call.server.subscriptions.withLock({ $0[self] }), now < recheck { return .done(()) }
        do {
            try joinIfUnknown(as: member, call)
        } catch {
            guard error.status == 503, now < deadline else { throw error }
            return .waiting(CallWait(for: nil, atMostMilliseconds: Self.retryMilliseconds)) {
                (end: CallWait.End) throws(RequestRefusal) -> CallStep<Void> in
                if end == .stopping { throw .stopping }
                return try register(as: member, until: deadline, call)
            }
        }
        call.server.subscriptions.withLock { known in
            if known.count >= Self.rememberedLimit { known = [:] }
            known[self] = now.adding(milliseconds: Self.recheckMilliseconds)
        }
        return .done(())
    }

    /// Whether the group's settings say where it begins. With Kafka's defaults, a new group would skip the
    /// jobs that wait.
    private func hasOwnStart(_ call: Call) -> Bool {
        let entries = (try? SettingEndpoints.settings(ofGroup: group.text, call)) ?? []
        return entries.contains {
            $0.name == GroupSetting.offsetReset.name && $0.configSource == SettingEndpoints.groupSource
        }
    }

    private func joinIfUnknown(as member: UniqueID, _ call: Call) throws(RequestRefusal) {
        let id = group.text
        // The first look-up in a cluster creates the topic of the coordinators.
        let found = try call.ask(FindCoordinatorRequest(key: id), version: 3)
        try RequestRefusal.check(found.errorCode, subject: "group \(id)")
        // The question also makes added partitions begin at their first record.
        let entries = try QueueProgress(of: id, call).limited(to: topic).entries
        if entries.count >= partitionCount { return }
        // A fetch must not decide where the group begins in a partition that the coordinator has yet to learn
        // of.
        if !entries.isEmpty { throw RequestRefusal(.coordinatorLoadInProgress, nil, subject: "group \(id)") }
        guard try GroupDescription.shareGroup(id, call) != nil || hasOwnStart(call) else {
            throw RequestRefusal.notFound(
                "there is no queue \(id)", hint: "Create it with dmq queue create, or check its name.")
        }
        let join = ShareGroupHeartbeatRequest(
            groupID: id, memberID: "\(member)", memberEpoch: 0, subscribedTopicNames: [topic])
        let leave = ShareGroupHeartbeatRequest(groupID: id, memberID: "\(member)", memberEpoch: -1)
        for request in [join, leave] {
            let response = try call.askCoordinator(of: id, request, version: 1) { $0.errorCode }
            try RequestRefusal.check(response.errorCode, response.errorMessage, subject: "group \(id)")
        }
    }
}
