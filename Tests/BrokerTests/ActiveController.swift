import ClusterMetadata
import RaftController
import RecordFormat

@testable import Broker
@testable import BrokerCore

/// The active controller of brokers 1 and 2, on a lane without a node. Broker 2 is at a port of this machine.
final class ActiveController {
    let fixture: LaneFixture
    let quorumMember: LocalQuorumMember

    init(port: UInt16 = 0, _ settings: [(key: String, value: String)] = []) throws {
        fixture = try LaneFixture(settings)
        quorumMember = try LocalQuorumMember(fixture.core, endpoints: [], logger: fixture.sink.logger())
        try quorumMember.controller.start(registering: Self.registration(1, port: port))
        _ = try run(Self.registration(2, port: port))
        fixture.core.begin(quorumMember.controller.image)
    }

    private static func registration(_ id: Int32, port: UInt16) -> RegisterBroker {
        RegisterBroker(
            brokerID: id, incarnationID: UniqueID(high: 1, low: UInt64(id)),
            endpoints: [NodeEndpoint(name: "PLAINTEXT", host: "127.0.0.1", port: port)], directories: [],
            isAlive: true, wasShutDownCleanly: true)
    }

    var image: MetadataImage { quorumMember.controller.image }

    /// Has a command decided and committed.
    func run<Command: ControllerCommand>(_ command: Command) throws -> Command.Outcome {
        var outcome: Result<Command.Outcome, CommandRefusal>?
        quorumMember.controller.submit(command) { outcome = $0 }
        fixture.settle()
        guard let outcome else { throw CommandRefusal(.requestTimedOut, "the command is not committed") }
        return try outcome.get()
    }
}
