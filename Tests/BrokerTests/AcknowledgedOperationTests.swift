import Base
import Foundation
import KafkaProtocol
import SimulationKit
import SystemIO
import Testing

@testable import Broker
@testable import BrokerCore

/// What a response acknowledges survives a power loss from that moment on.
struct AcknowledgedOperationTests {
    private static let settings = [
        (key: "group.initial.rebalance.delay.ms", value: "0"), ("controlled.shutdown.enable", "false"),
        ("offsets.topic.num.partitions", "1"), ("transaction.state.log.num.partitions", "1"),
        ("share.coordinator.state.topic.num.partitions", "1"),
    ]

    /// Carries out the operation on a new node whose power goes at a change of the disk, and checks the rest.
    /// - Parameter change: counted from the operation's request; nil: the power goes after the response.
    /// - Returns: the changes of the disk up to the response; nil if the power went before it.
    private func run(_ operation: AcknowledgedOperation, losingPowerAt change: Int?) throws -> Int? {
        let disk = SimulatedDisk(seed: 1)
        let directories = ["/first", "/second"]
        let node = try TestNode(Self.settings, directories: directories, disk: disk)
        try operation.prepare(OperationContext(node))
        // What is under way is no part of the operation.
        for _ in 0..<3 { node.node.lanes.performAndWait { _ in } }
        disk.install(change.map { .losingPower(atChange: $0) } ?? .none)
        let check = try perform(operation, on: node, disk)
        let changeCount = disk.changeCount
        disk.losePower()
        node.stop()
        var generator = SeededGenerator(seed: 1)
        disk.crash(&generator, mode: .loseAll)
        disk.liftFaults()
        guard let check else { return nil }
        let next = try TestNode(Self.settings, directories: directories, disk: disk)
        try check(OperationContext(next))
        next.stop()
        return changeCount
    }

    /// - Returns: nil if there was no response.
    private func perform(
        _ operation: AcknowledgedOperation, on node: TestNode, _ disk: SimulatedDisk
    ) throws -> AcknowledgedOperation.Check? {
        nonisolated(unsafe) let context = try OperationContext(node)
        let outcome = Locked<Result<AcknowledgedOperation.Check, any Error>?>(nil)
        let isOver = DispatchSemaphore(value: 0)
        let thread = Thread {
            let result = Result { try operation.perform(context) }
            outcome.withLock { $0 = result }
            isOver.signal()
        }
        thread.start()
        var turnsWithoutPower = 0
        while true {
            if let result = outcome.withLock({ $0 }) {
                if disk.hasLostPower, case .failure = result { return nil }
                return try result.get()
            }
            // What was acknowledged before the power went is on its way to the client.
            if disk.hasLostPower { turnsWithoutPower += 1 }
            if turnsWithoutPower > 50 { break }
            node.node.lanes.performAndWait { _ in }
        }
        node.stop()
        isOver.wait()
        return try? outcome.withLock { $0 }?.get()
    }

    @Test("what a response acknowledges survives a power loss", arguments: AcknowledgedOperation.all)
    func powerLoss(_ operation: AcknowledgedOperation) throws {
        var change = try #require(try run(operation, losingPowerAt: nil))
        // The earliest change at which the response still comes is the critical one.
        while change > 0, try run(operation, losingPowerAt: change) != nil { change -= 1 }
    }

    @Test("a record that is acknowledged from the page cache is lost with the power")
    func pageCache() throws {
        let operation = AcknowledgedOperation.produce(
            settings: ["dmq.ack.durability": "page-cache"], survivors: 0)
        #expect(try run(operation, losingPowerAt: nil) != nil)
    }

    @Test("every API is tested, or changes nothing of its own on the disk")
    func completeness() {
        let tested = Set(AcknowledgedOperation.all.map(\.api))
        let others = AcknowledgedOperation.changesNothing.union(AcknowledgedOperation.metadataCommands)
        #expect(tested.isDisjoint(with: others))
        #expect(tested.union(others) == Set(APITable.served.map(\.key)))
    }
}
