package import Base
internal import KafkaProtocol
package import RaftController
package import Transport

/// The way to the controller from every lane of a node. This node's own controller runs on the first lane.
///
/// | call | purpose |
/// | --- | --- |
/// | `submit` | a request of a client, which came here because this node's controller decides it |
/// | `send` | a command of this broker's own, decided by the active controller, wherever that is |
/// | `perform` | anything else that needs this node's controller |
package final class ControllerAccess: @unchecked Sendable {
    // @unchecked: `host` and `quorumMember` are touched on the first lane only.

    private let lanes: [Lane]
    package private(set) var host: ControllerHost?
    /// The quorum member of `host`, which each turn of the first lane uses.
    private(set) var quorumMember: LocalQuorumMember?

    /// How long a command of this broker's own looks for an active controller.
    private static let searchMilliseconds: Int64 = 10_000

    package static let stopped = CommandRefusal(.notController, "the node is shutting down")

    /// The state of the metadata log at most a second ago, for any thread.
    package let metadataLogIntegrity = Locked<MetadataLogIntegrity?>(nil)

    /// - Parameter lanes: all lanes of the node.
    package init(_ lanes: [Lane]) { self.lanes = lanes }

    /// On the first lane.
    package func start(_ host: ControllerHost) {
        self.host = host
        quorumMember = host.quorumMember
    }

    /// On the first lane, before its logs are closed.
    func stop() {
        host?.stop()
        host = nil
        quorumMember = nil
    }

    /// Calls `work` on the controller's lane; with nil, and possibly on the calling thread, if the node
    /// stops.
    package func perform(_ work: @escaping @Sendable (ControllerHost?) -> Void) {
        // The controller may wait for a sync of its log, which a visitor cannot do.
        let isSent = lanes[0].performOnOwnThread { [self] in work(host) }
        if !isSent { work(nil) }
    }

    /// Writes a snapshot that Kafka needs to start on this directory, if that has not been done yet. For a
    /// node that stops; not from a lane.
    package func writePortableSnapshot() {
        let job: SnapshotJob? = BlockingCall.wait { done in
            perform { done($0?.controller.beginPortableSnapshot()) }
        }
        guard let job else { return }
        job.write()
        perform { $0?.controller.finish(job) }
    }

    /// Has this node's controller decide a command.
    ///
    /// - Parameters:
    ///   - caller: the client whose quota the command counts against, if `options` says so.
    ///   - lane: the calling lane.
    ///   - completion: called once, on `lane`, when all lanes of this node know what was committed, or
    ///     earlier
    ///     if `options` has a time-out.
    // Not specialized, for the build time: decision 0020.
    @_semantics("optimize.sil.specialize.generic.never")
    func submit<Command: ControllerCommand>(
        _ command: Command, _ options: ControllerCommandOptions<Command> = ControllerCommandOptions(),
        for caller: Caller,
        on lane: Lane,
        completion: @escaping @Sendable (CommandAnswer<Command.Outcome>) -> Void
    ) {
        let timeout = options.timeoutMilliseconds
        let wait = CommandWait(lane, timeoutMilliseconds: timeout, completion)
        // A time-out of 0 asks for an answer before the commit, not for haste.
        let deadline = lane.moment(afterMilliseconds: timeout.flatMap { $0 > 0 ? $0 : nil } ?? .max)
        perform { [lanes] host in
            guard let host else {
                lane.perform { wait.end(.failure(Self.stopped)) }
                return
            }
            host.decide(command, options, for: caller, until: deadline) { result, pause in
                lane.perform { wait.noteDecided(result, pauseMilliseconds: pause) }
            } completion: { result in
                LaneBarrier.wait(for: lanes, then: lane) { wait.end(result) }
            }
        }
    }

    /// Sends a command of this broker's own to the active controller, on this node or another.
    ///
    /// - Parameter client: another node creates topics with the permissions and the quota of this client.
    /// - Parameter completion: called once, on `lane`, when all lanes of this node know what was committed.
    // Not specialized, for the build time: decision 0020.
    @_semantics("optimize.sil.specialize.generic.never")
    package func send<Command: BrokerCommand>(
        _ command: Command, for client: Caller? = nil, on lane: Lane,
        completion: @escaping @Sendable (Result<Command.Outcome, CommandRefusal>) -> Void
    ) {
        perform { [lanes] host in
            guard let host else {
                lane.perform { completion(.failure(Self.stopped)) }
                return
            }
            host.send(command, for: client, milliseconds: Self.searchMilliseconds) { result in
                LaneBarrier.wait(for: lanes, then: lane) { completion(result) }
            }
        }
    }
}
