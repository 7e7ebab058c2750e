internal import Base
internal import BrokerCore
internal import Coordinators
internal import KafkaProtocol
internal import Queues
internal import RecordFormat
internal import Transport

/// A ShareFetch or ShareAcknowledge request while the lanes of its partitions work on it.
///
/// Records are locked when they are taken, so a response cannot leave any out. All partitions therefore draw
/// on one demand, and each holds the response back until its part is stored.
final class ShareExchange: @unchecked Sendable {
    // @unchecked: `progress` has a lock. `timer` and `respond` are touched on the connection's lane only.

    /// A partition of the request or of its session.
    struct Part: Sendable {
        let id: PartitionID
        let partition: TopicPartition
        var acknowledgements: [Acknowledgement] = []
        var isFetched = false
    }

    /// What the request still takes.
    struct Demand {
        var recordCount = 0
        var byteCount = 0
        /// What a partition must have before it delivers.
        var minimumByteCount = 0
        /// Whether `recordCount` holds even within a batch (KIP-1206).
        var isStrict = false
    }

    /// What the response says about a partition.
    struct Outcome {
        var fetchRefusal: QueueRefusal?
        var acknowledgeRefusal: QueueRefusal?
        var records: [RunMap<Int16>.Run] = []
        var regions: [DeliveredBytes] = []
    }

    private struct Progress {
        var demand: Demand
        var outcomes: [PartitionID: Outcome]
        var holdCount = 0
        /// Partitions whose state is being read. They delay only an empty response, so that the first fetch
        /// fixes where a new group begins.
        var loadCount = 0
        var hasRecords = false
        var mayWait = true
        var isAnswered = false
    }

    let member: ShareMember
    /// The rack of the member's client.
    let rack: RackNumber
    private let lane: Lane
    private let progress: Locked<Progress>
    private var timer: TimerID?
    private var respond: (([PartitionID: Outcome]) -> Void)?

    /// - Parameter outcomes: of the partitions that the response names in any case.
    init(
        _ member: ShareMember, _ demand: Demand, _ outcomes: [PartitionID: Outcome], on lane: Lane,
        rack: RackNumber = .unknown, respond: @escaping ([PartitionID: Outcome]) -> Void
    ) {
        self.member = member
        self.rack = rack
        self.lane = lane
        self.respond = respond
        progress = Locked(Progress(demand: demand, outcomes: outcomes))
    }

    // MARK: On the connection's lane

    /// - Parameter isClosing: the session ends, and the member's remaining records are released.
    func start(_ parts: [Part], waitMilliseconds: Int64, isClosing: Bool, from broker: BrokerLane) {
        if waitMilliseconds <= 0 { return visit(parts, isLast: true, isClosing: isClosing, from: broker) }
        timer = lane.schedule(afterMilliseconds: waitMilliseconds) { [self] in
            timer = nil
            // Partitions with less than the minimum deliver what they have.
            let again = demand.minimumByteCount > 0 ? parts.filter(\.isFetched) : []
            visit(
                again.map { Part(id: $0.id, partition: $0.partition, isFetched: true) }, isLast: true,
                from: broker)
        }
        visit(parts, isLast: false, from: broker)
    }

    private func visit(_ parts: [Part], isLast: Bool, isClosing: Bool = false, from broker: BrokerLane) {
        guard hold() else { return }
        if isLast { update { ($0.mayWait, $0.demand.minimumByteCount) = (false, 0) } }
        let byLane = Dictionary(grouping: parts) { broker.placement.lane(of: $0.partition) }
        let lanes = broker.siblings.all
        let work: @Sendable (BrokerLane) -> Void = { [self] owner in
            serve(byLane[owner.index] ?? [], isClosing: isClosing, owner.service(QueueService.self))
        }
        // The lane of the first partition goes first, or the connection's own would always use up the demand.
        let first = parts.first.map { broker.owner(of: $0.partition) } ?? broker
        let others = lanes.filter { $0 !== first && (isClosing || byLane[$0.index] != nil) }
        let isSent = first.perform(from: broker) { [self] first in
            work(first)
            for other in others where hold() {
                let isSent = other.perform(from: first) { [self] in
                    work($0)
                    endHold()
                }
                if !isSent { abandon(byLane[other.index] ?? []) }
            }
            endHold()
        }
        if !isSent { abandon(parts) }
    }

    private func abandon(_ parts: [Part]) {
        for part in parts { refuse(part, QueueRefusal(.notLeaderOrFollower)) }
        endHold()
    }

    private func answer() {
        if let timer = timer.take() { lane.cancel(timer) }
        respond.take()?(progress.withLock { exchange(&$0.outcomes, with: [:]) })
    }

    // MARK: On the lanes of the partitions

    private func serve(_ parts: [Part], isClosing: Bool, _ service: QueueService) {
        for part in parts {
            do throws(QueueRefusal) {
                if let queue = try service.queue(
                    SharePartitionKey(group: member.group, part.id), in: part.partition)
                {
                    queue.serve(part, of: self)
                } else if !part.acknowledgements.isEmpty {
                    note(part.id) { $0.acknowledgeRefusal = QueueRefusal(.invalidRecordState) }
                }
            } catch {
                refuse(part, error)
            }
        }
        if isClosing { for queue in service.queues(of: member.group) { queue.release(member) } }
    }

    private func refuse(_ part: Part, _ refusal: QueueRefusal) {
        if !part.acknowledgements.isEmpty { note(part.id) { $0.acknowledgeRefusal = told(refusal) } }
        if part.isFetched { refuseFetch(of: part.id, refusal) }
    }

    /// Kafka's clients know no error for a partition beyond a limit, and treat most codes as their own fault.
    private func told(_ refusal: QueueRefusal) -> QueueRefusal {
        guard member.hasSession, refusal.code == .shareSessionLimitReached else { return refusal }
        return QueueRefusal(.unknownServerError, refusal.message)
    }

    /// Only a change of leaders ends the wait. Other errors last, and the client would ask in a busy loop.
    func refuseFetch(of id: PartitionID, _ refusal: QueueRefusal) {
        update {
            $0.outcomes[id, default: Outcome()].fetchRefusal = told(refusal)
            if refusal.code == .notLeaderOrFollower { $0.mayWait = false }
        }
    }

    /// The session has ended, so the request takes no more records.
    func withdraw() { update { ($0.demand, $0.mayWait) = (Demand(), false) } }

    /// Nothing once the request is answered.
    var demand: Demand { progress.withLock { $0.demand } }

    /// How many of a batch's records on offer the request takes. The first batch may exceed its size limit.
    func grant(_ recordCount: Int, byteCount: Int) -> Int {
        progress.withLock { progress in
            let demand = progress.demand
            if progress.hasRecords && byteCount > demand.byteCount { progress.demand.recordCount = 0 }
            if progress.demand.recordCount == 0 { return 0 }
            progress.hasRecords = true
            progress.demand.byteCount -= byteCount
            progress.demand.recordCount = max(0, demand.recordCount - recordCount)
            return demand.isStrict ? min(recordCount, demand.recordCount) : recordCount
        }
    }

    /// Holds the response back until `endHold`; false if it is too late.
    func hold() -> Bool {
        progress.withLock {
            $0.holdCount += 1
            return !$0.isAnswered
        }
    }

    func endHold() { update { $0.holdCount -= 1 } }
    func beginLoad() { update { $0.loadCount += 1 } }
    func endLoad() { update { $0.loadCount -= 1 } }

    /// Whether a partition has delivered to this request already.
    func hasRecords(of id: PartitionID) -> Bool {
        progress.withLock { $0.outcomes[id]?.records.isEmpty == false }
    }

    func note(_ id: PartitionID, _ change: (inout Outcome) -> Void) {
        update { change(&$0.outcomes[id, default: Outcome()]) }
    }

    private func update(_ change: (inout Progress) -> Void) {
        let isComplete = progress.withLock { progress in
            if progress.isAnswered { return false }
            change(&progress)
            let isOver = !progress.mayWait && progress.loadCount == 0
            guard progress.holdCount == 0, progress.hasRecords || isOver else { return false }
            (progress.isAnswered, progress.demand) = (true, Demand())
            return true
        }
        // Refused if the lane has ended, and its connections with it.
        if isComplete { _ = lane.submit { [self] in answer() } }
    }
}
