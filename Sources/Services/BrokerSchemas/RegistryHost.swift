internal import Base
internal import BrokerCore
internal import ClusterMetadata
internal import KafkaProtocol
internal import NodeLinks
internal import RecordFormat
internal import Schemas
internal import Transport

/// Serves the calls of the schema registry. On the first lane.
///
/// Each call catches up with `_schemas`, and a worker decides it with the caller's permissions. If it would
/// change something, it goes on to the `RegistryWriter` of the topic's leader, which decides it again.
final class RegistryHost {
    /// How a call has ended.
    enum Ending: Sendable {
        case answered(RegistryResponse)
        case refused(RegistryError)
        /// The writer has responded.
        case written(RegistryResponse)
    }

    private final class PendingCall {
        let number: Int
        let request: SchemaRegistryRequest
        let call: RegistryCall
        let access: SubjectAccess
        var done: ((Ending) -> Void)?
        var timer: TimerID?
        var backoff = Backoff(first: 10, longest: 500)
        var problem = "the node is busy with the schemas, or the cluster does not answer"
        /// Whether the call has waited for `patienceMilliseconds`, and whether it has seen a current state.
        var mayUseKnownState = false
        var isCurrent = false
        var mayBeWritten = false

        init(_ number: Int, _ request: SchemaRegistryRequest, _ call: RegistryCall, _ access: SubjectAccess) {
            self.number = number
            self.request = request
            self.call = call
            self.access = access
        }
    }

    let follower: RegistryFollower
    let writer: RegistryWriter
    private unowned let broker: BrokerLane
    private let shared: SharedRegistry
    private var calls: [Int: PendingCall] = [:]
    private var nextNumber = 0
    /// The decisions that are with the workers. They can outlast their calls.
    private var jobCount = 0

    /// This is below the limit of a worker's queue.
    private static let jobLimit = 1_000
    /// This outlasts the replacement of a leader that has gone silent, and ends before clients give up.
    static let callMilliseconds: Int64 = 12_000
    /// After this time the known state gives the answers that cannot change.
    private static let patienceMilliseconds: Int64 = 500
    static let stopping = RegistryError(.forwardingFailed, "This node is stopping. Ask another one.")

    init(_ broker: BrokerLane, _ shared: SharedRegistry) {
        self.broker = broker
        self.shared = shared
        follower = RegistryFollower(broker, shared)
        writer = RegistryWriter(broker, shared, follower)
    }

    private var core: LaneCore { broker.core }

    func serve(
        _ request: SchemaRegistryRequest, _ call: RegistryCall, _ access: SubjectAccess,
        done: @escaping (Ending) -> Void
    ) {
        let pending = PendingCall(nextNumber, request, call, access)
        nextNumber += 1
        pending.done = done
        calls[pending.number] = pending
        pending.timer = core.lane.schedule(afterMilliseconds: Self.patienceMilliseconds) { [self] in
            pending.timer = core.lane.schedule(afterMilliseconds: Self.callMilliseconds) { [self] in
                pending.timer = nil
                giveUp(pending)
            }
            answerFromKnownState(pending)
        }
        attempt(pending)
    }

    func end() {
        for pending in calls.values {
            pending.problem = "this node is stopping"
            giveUp(pending)
        }
        writer.end()
        follower.end()
    }

    private func finish(_ pending: PendingCall, _ ending: Ending) {
        calls[pending.number] = nil
        if let timer = pending.timer.take() { core.lane.cancel(timer) }
        pending.done.take()?(ending)
    }

    private func giveUp(_ pending: PendingCall) {
        let error =
            pending.mayBeWritten
            ? RegistryError(
                .timedOut, "The change is not confirmed, but may take effect: \(pending.problem).")
            : RegistryError(.noLeader, "The schema registry is not available: \(pending.problem).")
        finish(pending, .refused(error))
    }

    private func retry(_ pending: PendingCall, after problem: String) {
        if pending.done == nil { return }
        pending.problem = problem
        core.lane.schedule(afterMilliseconds: pending.backoff.next()) { [self] in attempt(pending) }
    }

    // MARK: Decisions

    private func attempt(_ pending: PendingCall) {
        if pending.done == nil { return }
        follower.catchUp { [self] problem in
            if let problem {
                if pending.mayUseKnownState { answerFromKnownState(pending) }
                return retry(pending, after: problem)
            }
            pending.isCurrent = true
            decide(pending) { [self] outcome in
                switch outcome {
                case .response(let response):
                    finish(pending, pending.mayBeWritten ? .written(response) : .answered(response))
                case .refusal(let error): finish(pending, .refused(error))
                case .needsWriter, .change: passToWriter(pending)
                case nil: retry(pending, after: "too many calls are waiting")
                }
            }
        }
    }

    private func answerFromKnownState(_ pending: PendingCall) {
        pending.mayUseKnownState = true
        guard pending.call.hasLastingAnswer, !pending.isCurrent else { return }
        decide(pending) { [self] outcome in
            if case .response(let response) = outcome, !pending.isCurrent {
                finish(pending, .answered(response))
            }
        }
    }

    /// - Parameter then: gets nil if the workers have too much to do.
    private func decide(_ pending: PendingCall, then: @escaping (RegistryOutcome?) -> Void) {
        if pending.done == nil { return }
        guard jobCount < Self.jobLimit else { return then(nil) }
        jobCount += 1
        let (call, access, site) = (pending.call, pending.access, RegistrySite(core))
        broker.awaitWorker(
            call.isExpensive ? .schemaChecks : .schemaState,
            { [shared] in shared.state.decide(call, access, site) }
        ) { [self] outcome in
            jobCount -= 1
            if pending.done != nil { then(outcome) }
        }
    }

    // MARK: Changes

    private func passToWriter(_ pending: PendingCall) {
        guard core.metadata.topics[SchemaTopic.name] != nil else {
            return SchemaTopicCreation.run(on: broker) { [self] refusal in
                guard let refusal else { return attempt(pending) }
                let problem = "the topic \(SchemaTopic.name) cannot be created: \(refusal.message)"
                if refusal.code.isRetriable { return retry(pending, after: problem) }
                finish(
                    pending, .refused(RegistryError(.storeFailed, "The change is not stored: \(problem).")))
            }
        }
        let wasUncertain = exchange(&pending.mayBeWritten, with: true)
        send(pending) { [self] result in
            switch result {
            case .decided(let response): finish(pending, .written(response))
            case .notWritten(let problem):
                pending.mayBeWritten = wasUncertain
                retry(pending, after: problem)
            case .uncertain(let problem):
                pending.problem = problem
                if pending.call.route.isRepeatable { retry(pending, after: problem) } else { giveUp(pending) }
            }
        }
    }

    private func send(_ pending: PendingCall, _ done: @escaping (WriteResult) -> Void) {
        guard let peer = core.peer(leading: SchemaTopic.partition) else {
            return writer.write(pending.call, done)
        }
        var request = pending.request
        request.isForwarded = true
        core.peers.askWaiting(request, version: 0, of: peer, milliseconds: Self.callMilliseconds / 2) {
            result in
            switch result {
            case .success(let answer): done(WriteResult(answer.body))
            case .failure(.unreachable): done(.notWritten("broker \(peer.id) cannot be reached"))
            case .failure(let error): done(.uncertain("\(error)"))
            }
        }
    }
}
