internal import Base
internal import Security
internal import SystemIO
internal import Transport

/// Notices changed keys and certificates, and has new connections use them. Files that cannot be used leave
/// the old ones in use.
final class NodeTLSWatch: @unchecked Sendable {
    // @unchecked: `known` is touched by one check at a time; the next begins when the last has ended.

    private let sources: [TLSKeySource]
    private let lane: Lane
    private let workers: BlockingWork
    private let logger: Logger
    /// The state of all files of a source, in the order of `sources`.
    private var known: [[FileState?]]

    /// What changes when a file is written or replaced.
    private struct FileState: Equatable {
        let byteCount: Int64
        let modifiedMilliseconds: Int64
    }

    /// How long a change may go unnoticed.
    private static let intervalMilliseconds: Int64 = 2_000

    /// - Parameter workers: threads that may wait for the disk.
    init(_ sources: [TLSKeySource], _ lane: Lane, _ workers: BlockingWork, _ logger: Logger) {
        self.sources = sources
        self.lane = lane
        self.workers = workers
        self.logger = logger
        known = sources.map(Self.states)
    }

    /// Looks from now on. On the lane.
    func start() {
        if sources.isEmpty { return }
        lane.schedule(afterMilliseconds: Self.intervalMilliseconds) { [self] in
            let isSubmitted = workers.submit(for: .certificates) { [self] in
                check()
                _ = lane.submit { [self] in start() }
            }
            // More jobs wait than may: the next turn tries again.
            if !isSubmitted { start() }
        }
    }

    private static func states(_ source: TLSKeySource) -> [FileState?] {
        source.properties.paths.map { path in
            (try? PosixFileSystem().attributes(of: path)).flatMap { $0 }.map {
                FileState(byteCount: $0.byteCount, modifiedMilliseconds: $0.modifiedMilliseconds)
            }
        }
    }

    /// Reads the files that have changed. Waits for the disk: not on a lane.
    func check() {
        // A listener has one context for connections that come in, and others for those to other nodes.
        var outcomes: [(listener: String, error: TLSConfigurationError?)] = []
        for (number, source) in sources.enumerated() {
            // Before the files are read, so that a change meanwhile is noticed next time.
            let states = Self.states(source)
            if states == known[number] { continue }
            known[number] = states
            var failure: TLSConfigurationError?
            do throws(TLSConfigurationError) {
                source.keys.current = try source.make(source.properties)
            } catch {
                failure = error
            }
            if !outcomes.contains(where: { $0 == (source.listener, failure) }) {
                outcomes.append((source.listener, failure))
            }
        }
        for (listener, error) in outcomes {
            let field = LogField("listener", listener)
            if let error {
                logger.log(
                    .warn, "TLS keys not replaced, the old ones stay in use",
                    [field, LogField("reason", error)])
            } else {
                logger.log(.info, "TLS keys replaced, new connections use them", [field])
            }
        }
    }
}
