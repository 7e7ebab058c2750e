import Base
import ClusterMetadata
import KafkaProtocol
import SimulationKit

@testable import RaftController

/// What users have asked of each key or lease, with what they were told.
final class History<Object: SequentialObject> {
    private(set) var operations: [String: [RecordedOperation<Object.Operation>?]] = [:]

    /// Something is asked that may take effect even if it is never answered.
    /// - Returns: its number.
    func begin(_ name: String, _ operation: Object.Operation, at begin: Int64) -> Int {
        operations[name, default: []].append(RecordedOperation(operation: operation, begin: begin))
        return operations[name, default: []].count - 1
    }

    /// - Parameter operation: with what was answered; nil, when it is certain that nothing was done.
    func end(_ name: String, _ number: Int, _ operation: Object.Operation?, at end: Int64) {
        guard let known = operations[name]?[number] else { return }
        operations[name]?[number] = operation.map {
            RecordedOperation(operation: $0, begin: known.begin, end: end)
        }
    }
}

/// Simulated clients that keep sessions, acquire leases, and read and write keys. Each runs one operation at
/// a time, at any controller that considers itself active.
final class CoordinationUsers {
    let keys = History<KeyObject>()
    let leases = History<LeaseObject>()
    /// When each session may end at the earliest, and has ended at the latest.
    private var sessionEnds: [SessionID: (begin: Int64, end: Int64?)] = [:]
    private let clock: SimulatedClock
    private var generator: SeededGenerator
    private var users: [User] = []
    private var lastValue = 0
    private var lastTick: Int64 = 0
    /// Injects a bug: reads are answered without confirmation by the quorum.
    var readsCarelessly = false
    var isResting = false
    private(set) var answeredCount = 0

    private final class User {
        var session: SessionID?
        var timeout: Int64 = 0
        /// Nil: at leisure. Else since when it waits, in milliseconds.
        var waitsSince: Int64?
        var versions: [String: Int64] = [:]
    }

    /// How often each name has been given up for another.
    private var generations: [String: Int] = [:]
    /// Names are given up after so many operations, so that no history is too long to be explained.
    private static let historyCount = 60
    private static let timeoutMilliseconds: Int64 = 400

    init(seed: UInt64, clock: SimulatedClock) {
        generator = SeededGenerator(seed: seed ^ 0x05e2)
        self.clock = clock
        for _ in 0..<12 { users.append(User()) }
    }

    private var milliseconds: Int64 { Int64(clock.monotonicNanoseconds() / 1_000_000) }

    /// A moment after all before, in microseconds: several things happen in one millisecond.
    private func tick() -> Int64 {
        lastTick = max(lastTick + 1, milliseconds * 1000)
        return lastTick
    }

    private func below(_ limit: Int) -> Int { Int.random(in: 0..<limit, using: &generator) }

    /// One of two names of a kind.
    private func name(_ kind: String) -> String {
        let place = "\(kind)\(below(2))"
        let name = "\(place).\(generations[place, default: 0])"
        let count = (keys.operations[name]?.count ?? 0) + (leases.operations[name]?.count ?? 0)
        if count >= Self.historyCount { generations[place, default: 0] += 1 }
        return name
    }

    /// Occasionally starts a random client's next operation at the controller.
    /// - Parameter onlyReading: send only reads, so that no client blocks on a controller that cannot commit.
    func use(_ controller: Controller, onlyReading: Bool = false) {
        if isResting || below(4) > 0 { return }
        let user = users[below(users.count)]
        if let since = user.waitsSince, milliseconds - since < Self.timeoutMilliseconds { return }
        user.waitsSince = milliseconds
        guard let session = user.session else { return begin(user, controller) }
        switch onlyReading ? 0 : below(12) {
        case 0...2: read(name("k"), user, controller)
        case 3...4: put(name("k"), nil, user, controller)
        case 5: delete(name("k"), user, controller)
        case 6: put(name("e"), session, user, controller)
        case 7: read(name("e"), user, controller)
        case 8...9: acquire(name("l"), session, user, controller)
        case 10: release(name("l"), session, user, controller)
        default: below(4) == 0 ? leave(session, user, controller) : renew(session, user, controller)
        }
    }

    /// An answer has come, if late.
    private func noteAnswer(_ user: User) {
        user.waitsSince = nil
        answeredCount += 1
    }

    // MARK: Sessions

    private func begin(_ user: User, _ controller: Controller) {
        let timeout = Int64(1000 + 500 * below(4))
        let sent = milliseconds
        controller.submit(BeginSession(timeoutMilliseconds: timeout)) { [self] result in
            noteAnswer(user)
            guard case .success(let id) = result else { return }
            sessionEnds[id] = ((sent + timeout) * 1000, nil)
            user.session = id
            user.timeout = timeout
        }
    }

    /// The session was there when something was asked in its name.
    private func noteHeard(_ session: SessionID, _ user: User, sent: Int64) {
        guard let end = sessionEnds[session], end.end == nil, user.session == session else { return }
        sessionEnds[session]?.begin = max(end.begin, (sent + user.timeout) * 1000)
    }

    private func renew(_ session: SessionID, _ user: User, _ controller: Controller) {
        let sent = milliseconds
        controller.submit(RenewSession(session)) { [self] result in
            noteAnswer(user)
            switch result {
            case .success: noteHeard(session, user, sent: sent)
            case .failure(let refusal): if refusal.code == .unknownMemberID { user.session = nil }
            }
        }
    }

    private func leave(_ session: SessionID, _ user: User, _ controller: Controller) {
        user.session = nil
        // Half of them just go.
        if below(2) == 0 { return noteAnswer(user) }
        let now = tick()
        if let end = sessionEnds[session] { sessionEnds[session]?.begin = min(end.begin, now) }
        controller.submit(EndSession(session)) { [self] result in
            noteAnswer(user)
            switch result {
            case .success: sessionEnds[session]?.end = tick()
            case .failure(let refusal):
                if refusal.code == .unknownMemberID { sessionEnds[session]?.end = tick() }
            }
        }
    }

    // MARK: Leases

    private func acquire(_ name: String, _ session: SessionID, _ user: User, _ controller: Controller) {
        let sent = milliseconds
        let number = leases.begin(name, .acquire(session, nil), at: tick())
        controller.submit(AcquireLease(name, for: session)) { [self] result in
            noteAnswer(user)
            switch result {
            case .success(let lease):
                noteHeard(session, user, sent: sent)
                leases.end(name, number, .acquire(session, lease), at: tick())
            case .failure(let refusal):
                guard refusal.code == .unknownMemberID else { return }
                user.session = nil
                leases.end(name, number, nil, at: tick())
            }
        }
    }

    private func release(_ name: String, _ session: SessionID, _ user: User, _ controller: Controller) {
        let number = leases.begin(name, .release(session, nil), at: tick())
        controller.submit(ReleaseLease(name, of: session)) { [self] result in
            noteAnswer(user)
            switch result {
            case .success: leases.end(name, number, .release(session, true), at: tick())
            case .failure(let refusal):
                guard refusal.code == .resourceNotFound else { return }
                leases.end(name, number, .release(session, false), at: tick())
            }
        }
    }

    // MARK: Keys

    /// Reads as it must not be done: what the controller takes for true, without the quorum.
    private struct CarelessRead: ControllerCommand {
        let name: String

        func decide(
            _ image: MetadataImage, _ context: inout DecisionContext
        ) throws(CommandRefusal) -> Decision<KeyImage?> {
            Decision(image.coordination.keys[name])
        }
    }

    private func read(_ name: String, _ user: User, _ controller: Controller) {
        let begin = tick()
        func recordRead(_ result: Result<KeyImage?, CommandRefusal>) {
            noteAnswer(user)
            guard case .success(let key) = result else { return }
            user.versions[name] = key?.version ?? 0
            let number = keys.begin(name, .read(key), at: begin)
            keys.end(name, number, .read(key), at: tick())
        }
        // What is decided is not known to hold yet.
        if readsCarelessly {
            return controller.submit(CarelessRead(name: name), decided: recordRead) { _ in }
        }
        controller.submit(ReadMetadata { $0.coordination.keys[name] }, completion: recordRead)
    }

    private func put(_ name: String, _ session: SessionID?, _ user: User, _ controller: Controller) {
        lastValue += 1
        let value = "v\(lastValue)"
        // What ends with a session is made by it, and not changed by others.
        let expected = session == nil ? (below(2) == 0 ? user.versions[name] : nil) : 0
        let number = keys.begin(name, .put(value, expected: expected, session: session, nil), at: tick())
        let command = PutKey(name, value, expectedVersion: expected, session: session)
        controller.submit(command) { [self] result in
            noteAnswer(user)
            let outcome: KeyObject.Outcome
            switch result {
            case .success(let key):
                user.versions[name] = key.version
                outcome = .done(version: key.version)
            case .failure(let refusal) where refusal.code == .invalidUpdateVersion: outcome = .conflict
            case .failure(let refusal) where refusal.code == .unknownMemberID:
                user.session = nil
                return keys.end(name, number, nil, at: tick())
            case .failure: return
            }
            keys.end(
                name, number, .put(value, expected: expected, session: session, outcome), at: tick())
        }
    }

    private func delete(_ name: String, _ user: User, _ controller: Controller) {
        let expected = below(2) == 0 ? user.versions[name].flatMap { $0 > 0 ? $0 : nil } : nil
        let number = keys.begin(name, .delete(expected: expected, nil), at: tick())
        controller.submit(DeleteKey(name, expectedVersion: expected)) { [self] result in
            noteAnswer(user)
            let outcome: KeyObject.Outcome
            switch result {
            case .success(let key): outcome = .done(version: key.version)
            case .failure(let refusal) where refusal.code == .invalidUpdateVersion: outcome = .conflict
            case .failure(let refusal) where refusal.code == .resourceNotFound: outcome = .absent
            case .failure: return
            }
            keys.end(name, number, .delete(expected: expected, outcome), at: tick())
        }
    }

    // MARK: In the end

    /// The names whose histories nothing explains that keys and leases may do.
    func inexplicable() -> [String] {
        let ends = sessionEnds
        let wrongKeys = keys.operations.filter { _, operations in
            var history = operations.compactMap(\.self)
            var bound: Set<SessionID> = []
            for case .put(_, _, let session?, _) in history.map(\.operation) { bound.insert(session) }
            for session in bound {
                guard let end = ends[session] else { continue }
                history.append(RecordedOperation(operation: .end(session), begin: end.begin, end: end.end))
            }
            return !LinearizabilityCheck.holds(history, from: KeyObject())
        }
        let wrongLeases = leases.operations.filter { _, operations in
            var history = operations.compactMap(\.self)
            var holders: Set<SessionID> = []
            for case .acquire(let session, _) in history.map(\.operation) { holders.insert(session) }
            for session in holders {
                guard let end = ends[session] else { continue }
                history.append(RecordedOperation(operation: .end(session), begin: end.begin, end: end.end))
            }
            return !LinearizabilityCheck.holds(history, from: LeaseObject())
        }
        return (Array(wrongKeys.keys) + Array(wrongLeases.keys)).sorted()
    }
}
