internal import Base
internal import ClusterMetadata
internal import ClusterRules
public import KafkaProtocol
internal import RaftConsensus
public import RecordFormat

/// Why a request to another quorum member got no response.
public enum QuorumRequestFailure: Error, Sendable {
    /// The connection was lost, or could not be opened.
    case disconnected
    /// The member's address refused the connection: no process listens there.
    case refused
}

/// Sends requests to the other members of the quorum.
public protocol QuorumPeers: AnyObject {
    /// Sends a Raft request to a node. `completion` is called at most once, on the controller's lane, with
    /// the response or the failure. If it is never called, Raft retries after its time-out.
    /// - Parameter progress: called when a part of the response has arrived.
    func send(
        _ request: QuorumRequest, to node: Int32, progress: @escaping () -> Void,
        completion: @escaping (Result<QuorumResponse, QuorumRequestFailure>) -> Void)
    /// Sends a request that is no Raft message, such as ApiVersions, to a node at `endpoint`. `completion` is
    /// called only if a response arrives.
    /// - Parameter endpoint: nil for the address to which `send` would go.
    func ask<Request: RequestMessage>(
        _ request: Request, of node: Int32, at endpoint: KRaftVoter.Endpoint?,
        completion: @escaping (Request.Response) -> Void)
}

/// The network side of a quorum member. Passes requests of other nodes to Raft and returns its responses, and
/// sends this node's requests through `peers`. Owned by the controller's lane.
public final class QuorumEndpoint: QuorumMessenger {
    private let wire: QuorumWire
    /// The listener to which this node connects on voters that have several.
    private let listenerName: String?
    private unowned let driver: QuorumDriver
    private let timeSource: any TimeSource
    private let logger: Logger
    public weak var peers: (any QuorumPeers)?
    /// Requests of other nodes that wait for Raft's response.
    private var waiting: [RequestNumber: Waiting] = [:]
    /// The deadlines of the waiting requests, in order of arrival. `expire` removes those already answered.
    private var arrivals = Backlog<(number: RequestNumber, deadlineNanoseconds: UInt64)>()
    private var lastNumber: UInt64 = 0
    /// By node ID, until the node responds well again. Raft repeats its requests many times a second.
    private var loggedErrors: [Int32: QuorumWireError] = [:]
    private var knownLeader: LeaderAddress?
    /// The new addresses that voters have announced while there was no leader to write them to the log, by
    /// node ID. The new address `to` is used only while the log still lists the old addresses, `from`.
    private var movedVoters: [Int32: (from: [VoterEndpoint], to: [VoterEndpoint])] = [:]
    /// When this node's cluster was founded. Requests name it, and those that contradict it are refused.
    var origin: ClusterOrigin?
    /// The committed elections, which are named and compared like `origin`.
    var elections = ElectionHistory()
    /// Called with the leader's address when a response names a leader that has this node's ID.
    var leaderHasOwnID: (VoterEndpoint) -> Void = { _ in }
    /// Called when a message says where the leader is.
    public var leaderNamed: (_ id: Int32, _ host: String, _ port: UInt16) -> Void = { _, _, _ in }
    /// Whether an address in the log is neither used nor passed on, because the settings are newer.
    public var isOutranked: (_ id: Int32, _ host: String, _ port: UInt16) -> Bool = { _, _, _ in false }

    private struct Waiting {
        let request: QuorumRequest
        /// The listener at which the request has arrived.
        let listener: String?
        let respond: (QuorumResponse) -> Void
    }

    /// How long a request of another node may wait for Raft's response. Raft never responds if its state
    /// machine was discarded, or if the sender has sent a newer request. The time-out is longer than any
    /// normal delay, such as a fetch that waits for records or a write of `quorum-state`.
    static let timeoutNanoseconds: UInt64 = 3_000_000_000
    /// The maximum number of waiting requests; more are refused. A large cluster stays well below it.
    static let maximumWaitingCount = 20_000
    /// How many elections a node names while it has a leader, with which it has compared all of them.
    private static let recentElectionCount = 4
    /// The refusal which says that a working quorum has another history. Kafka's quorum does not use it.
    private static let otherHistory = ErrorCode.inconsistentTopicID

    init(
        wire: QuorumWire, listenerName: String?, driver: QuorumDriver, timeSource: any TimeSource,
        logger: Logger
    ) {
        self.wire = wire
        self.listenerName = listenerName
        self.driver = driver
        self.timeSource = timeSource
        self.logger = logger.named("quorum")
    }

    // MARK: Requests of others

    /// Handles a Raft request of another member. `respond` is called once, on this lane, now or later.
    /// - Parameter listener: at which the request has arrived.
    public func answer(
        _ request: QuorumRequest, listener: String? = nil, _ respond: @escaping (QuorumResponse) -> Void
    ) {
        guard driver.takesPart else {
            return respond(QuorumWire.refusal(of: request, .brokerNotAvailable))
        }
        guard waiting.count < Self.maximumWaitingCount else {
            return respond(QuorumWire.refusal(of: request, .throttlingQuotaExceeded))
        }
        lastNumber += 1
        let number = RequestNumber(rawValue: lastNumber)
        let message: RaftMessage
        do throws(QuorumWireError) {
            message = try wire.message(request, number: number)
        } catch {
            logger.log(
                .warn, "request of another node refused",
                [LogField("request", "\(request.apiKey)"), LogField("reason", error)])
            guard case .refused(let code) = error else { return respond(Self.invalid(request)) }
            return respond(QuorumWire.refusal(of: request, code))
        }
        if let other = request.origin {
            // Raft compares only epochs and offsets, which two histories can have in common.
            if other.contradicts(origin) {
                return respond(QuorumWire.refusal(of: request, .inconsistentClusterID))
            }
            if origin == nil { driver.noteClusterExists() }
        }
        if request.elections.contradicts(elections) {
            let code: ErrorCode = driver.hasLeader ? Self.otherHistory : .inconsistentClusterID
            return respond(QuorumWire.refusal(of: request, code))
        }
        if case .beginQuorumEpoch(let body) = request { note(LeaderAddress(body, listener: listenerName)) }
        waiting[number] = Waiting(request: request, listener: listener, respond: respond)
        arrivals.append((number, timeSource.monotonicNanoseconds() + Self.timeoutNanoseconds))
        driver.receive(message)
    }

    private static func invalid(_ request: QuorumRequest) -> QuorumResponse {
        QuorumWire.refusal(of: request, .invalidRequest)
    }

    /// When `expire` must be called next, in nanoseconds of the monotonic clock.
    var nextDeadlineNanoseconds: UInt64? { arrivals.first.map { $0.deadlineNanoseconds + heldNanoseconds } }

    /// Responses wait for a write of `quorum-state`, which a slow disk can draw out beyond the time-out.
    private var heldNanoseconds: UInt64 {
        driver.log.stateWriter.isWriting
            ? UInt64(driver.diskDelay.current(now: driver.now).wholeNanoseconds) : 0
    }

    /// Responds with REQUEST_TIMED_OUT to the requests that Raft has not answered in time.
    func expire() {
        let now = timeSource.monotonicNanoseconds()
        while let first = arrivals.first {
            if waiting[first.number] != nil, first.deadlineNanoseconds + heldNanoseconds > now { return }
            _ = arrivals.removeFirst()
            guard let forgotten = waiting.removeValue(forKey: first.number) else { continue }
            forgotten.respond(QuorumWire.refusal(of: forgotten.request, .requestTimedOut))
        }
    }

    // MARK: Messages of this node

    func send(_ message: RaftMessage) {
        if let response = wire.response(message) {
            guard let asked = waiting.removeValue(forKey: message.request) else { return }
            // Include the leader's address, because a new observer knows no voter's address.
            asked.respond(response.namingLeader { address(ofVoter: $0, for: asked.listener) })
        } else if let request = wire.request(message)?.naming(origin, namedElections) {
            let progress: () -> Void = { [weak self] in self?.driver.requestAdvanced(message) }
            peers?.send(request, to: message.receiver, progress: progress) { [weak self] result in
                switch result {
                case .success(let response): self?.handleResponse(response, to: message)
                case .failure(let failure):
                    self?.driver.requestFailed(message, isRefused: failure == .refused)
                }
            }
        }
    }

    private var namedElections: ElectionHistory {
        driver.hasLeader ? elections.suffix(Self.recentElectionCount) : elections
    }

    /// A node that has a quorum of its own stays in it. Requests of others never halt a node, because they
    /// may come from the copies in a restore drill.
    private func haltForOtherHistory(of node: Int32) {
        guard driver.takesPart, !driver.hasLeader || driver.leaderID == node else { return }
        driver.fail(
            because: "the quorum has committed other records than this node; see dmq cluster health",
            hasOutdatedMajority: true)
    }

    // MARK: Where the leader listens

    /// The addresses of a voter, the most likely first: from Raft messages of the current epoch, from its own
    /// announcement, from the voter set, and from the settings.
    func addresses(ofVoter id: Int32) -> [VoterEndpoint] {
        let isLeader =
            id != wire.nodeID && knownLeader.map { $0.id == id && $0.epoch >= driver.epoch } == true
        let found = [
            isLeader ? knownLeader?.endpoint : nil, published(by: id).of(listenerName),
            driver.member.configuredVoters.voter(id)?.endpoints.first,
        ]
        return found.compactMap(\.self)
    }

    /// All listeners of a voter, as it has last published them.
    private func published(by id: Int32) -> [VoterEndpoint] {
        if id == wire.nodeID, driver.ownEntry != nil, !wire.endpoints.isEmpty { return wire.endpoints }
        let stored = driver.voters.voter(id)?.endpoints ?? []
        if let update = movedVoters[id], update.from == stored { return update.to }
        return stored.filter { !isOutranked(id, $0.host, $0.port) }
    }

    /// The address of a voter for a node that connects to `listener`, which may use another protocol than
    /// this node does.
    private func address(ofVoter id: Int32, for listener: String?) -> VoterEndpoint? {
        let other = listener == listenerName ? nil : published(by: id).first { $0.name == listener }
        return other ?? addresses(ofVoter: id).first
    }

    /// Remembers the new address that a voter has sent while this node is not the active controller.
    func note(_ moved: Voter) {
        guard let entry = driver.voters.voter(moved.key.id), entry.key == moved.key, !moved.endpoints.isEmpty
        else { return }
        movedVoters[moved.key.id] = (entry.endpoints, moved.endpoints)
    }

    private func note(_ update: LeaderAddress?) {
        guard let update, knownLeader?.isOutdone(by: update) ?? true else { return }
        knownLeader = update
        leaderNamed(update.id, update.endpoint.host, update.endpoint.port)
    }

    private func handleResponse(_ response: QuorumResponse, to request: RaftMessage) {
        let leader = LeaderAddress(response, from: request.receiver)
        note(leader)
        if let leader, leader.id == wire.nodeID { leaderHasOwnID(leader.endpoint) }
        do throws(QuorumWireError) {
            driver.receive(try wire.message(response, to: request))
            loggedErrors[request.receiver] = nil
        } catch {
            // Of two processes with one node ID, the one without metadata has come second.
            if error == .answered(.duplicateVoter), driver.endOffset == .zero { driver.failAsDuplicate() }
            if error == .answered(Self.otherHistory) { return haltForOtherHistory(of: request.receiver) }
            let isNew = loggedErrors.updateValue(error, forKey: request.receiver) != error
            // Usual while a node starts or stops, and when a bootstrap address is this node's own.
            let isPassing =
                error == .answered(.brokerNotAvailable) || error == .answered(.requestTimedOut)
                || (request.receiver < 0 && error == .answered(.invalidRequest))
            logger.log(
                isNew && !isPassing ? .warn : .debug, "invalid response from another node",
                [LogField("node", request.receiver), LogField("reason", error)])
        }
    }
}
