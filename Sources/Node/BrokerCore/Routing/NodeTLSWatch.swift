internal import Base
internal import Security
internal import Settings
internal import SystemIO
internal import Transport

/// Notices changed keys and certificates, and settings that name other files, and has new connections use
/// them. Files that cannot be used leave the old ones in use. On the first lane of a node with TLS.
package final class NodeTLSWatch: LaneService, @unchecked Sendable {
    // @unchecked: `known` is touched only by jobs of one serial queue, and `core` only on its lane.

    private let sources: [TLSKeySource]
    private let core: LaneCore
    private let workers: BlockingWork
    private let logger: Logger
    /// What was last read for each of `sources`.
    private var known: [Origin]

    /// What changes when a file is written or replaced.
    private struct FileState: Equatable {
        let byteCount: Int64
        let modifiedMilliseconds: Int64
    }

    /// The settings of a context, and the state of the files that they name.
    private struct Origin: Equatable {
        let properties: TLSProperties
        let files: [FileState?]

        init(_ properties: TLSProperties) {
            self.properties = properties
            files = properties.paths.map { path in
                (try? PosixFileSystem().attributes(of: path)).flatMap { $0 }.map {
                    FileState(byteCount: $0.byteCount, modifiedMilliseconds: $0.modifiedMilliseconds)
                }
            }
        }

        func context(for source: TLSKeySource) throws(TLSConfigurationError) -> TLSContext {
            // A pipe that a request names would block the thread until a process writes to it.
            for (path, file) in zip(properties.paths, files)
            where file?.byteCount == 0 && !source.properties.paths.contains(path) {
                throw TLSConfigurationError(
                    setting: "listener \(source.listener)", reason: "\(path) is empty or not a regular file")
            }
            return try source.make(properties)
        }
    }

    /// How long a change may go unnoticed.
    private static let intervalMilliseconds: Int64 = 2_000

    package init?(_ broker: BrokerLane) {
        let sources = broker.core.configuration.security.tls.sources
        guard broker.index == 0, !sources.isEmpty else { return nil }
        self.sources = sources
        core = broker.core
        workers = broker.workers
        logger = broker.core.logger
        known = sources.map { Origin($0.properties) }
    }

    /// Looks from now on. Called before `begin`: a node may need new certificates to join its cluster.
    package func start() {
        let lane = core.lane
        lane.schedule(afterMilliseconds: Self.intervalMilliseconds) { [self] in
            let isSubmitted = workers.submit(for: .certificates) { [self, settings = core.settings] in
                check(settings)
                _ = lane.submit { [self] in start() }
            }
            // More jobs wait than may: the next turn tries again.
            if !isSubmitted { start() }
        }
    }

    package func begin() { settingsChanged() }

    package func settingsChanged() {
        // If the queue is full, the timer catches up.
        _ = workers.submit(for: .certificates) { [self, settings = core.settings] in check(settings) }
    }

    /// Tries the stores that listeners would have with other settings. From any thread.
    ///
    /// - Parameters:
    ///   - reloads: if they can be used, also rereads the files in use, even those that look unchanged.
    ///   - done: called on any thread with the reason why they cannot be used, or with nil.
    func validate(
        _ settings: SettingValues, listeners: [String], reloads: Bool,
        done: @escaping @Sendable (String?) -> Void
    ) {
        let isSubmitted = workers.submit(for: .certificates) { [self] in
            let numbers = sources.indices.filter { listeners.contains(sources[$0].listener) }
            var unmoved: [(number: Int, origin: Origin)] = []
            for number in numbers {
                let origin = Origin(TLSProperties(settings, listener: sources[number].listener))
                do throws(TLSConfigurationError) {
                    _ = try origin.context(for: sources[number])
                } catch {
                    return done("\(error)")
                }
                // Other files are used only when the controller has committed the settings.
                let current = known[number].properties
                if origin.properties.paths == current.paths { unmoved.append((number, Origin(current))) }
            }
            if reloads { replaceKeys(unmoved) }
            done(nil)
        }
        if !isSubmitted { done("the broker cannot read its stores at the moment; try again") }
    }

    /// Reads the files that have changed. Waits for the disk: not on a lane.
    private func check(_ settings: SettingValues) {
        // Before the files are read, so that a change meanwhile is noticed next time.
        let origins = sources.map { Origin(TLSProperties(settings, listener: $0.listener)) }
        replaceKeys(sources.indices.filter { origins[$0] != known[$0] }.map { ($0, origins[$0]) })
    }

    private func replaceKeys(_ changes: [(number: Int, origin: Origin)]) {
        // A listener has one context for connections that come in, and others for those to other nodes.
        var outcomes: [(listener: String, error: TLSConfigurationError?)] = []
        for (number, origin) in changes {
            let source = sources[number]
            known[number] = origin
            var failure: TLSConfigurationError?
            do throws(TLSConfigurationError) {
                source.keys.current = try origin.context(for: source)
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
