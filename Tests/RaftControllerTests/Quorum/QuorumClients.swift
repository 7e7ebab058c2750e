import Base
import ClusterMetadata
import RecordFormat
import Testing

@testable import RaftController

/// Simulated clients that submit commands to the active controller and record the outcomes.
final class QuorumClients {
    private var generator: SeededGenerator
    private var nextName = 0
    /// They ask for nothing.
    var isResting = false

    static let brokerID: Int32 = 100

    init(seed: UInt64) { generator = SeededGenerator(seed: seed ^ 0xc11e) }

    func use(_ process: QuorumNode.Process, checker promises: Box<QuorumPromises>) {
        if isResting || !generator.chance(1, in: 10) { return }
        let controller = process.controller
        guard let broker = controller.image.brokers[Self.brokerID] else { return register(controller) }
        // Like a real broker of a quorum, this one is unfenced only after its registration is committed.
        if broker.isFenced {
            return controller.submit(BrokerHeartbeat(brokerID: broker.id, brokerEpoch: broker.epoch)) { _ in }
        }
        switch generator.next() % 6 {
        case 0: delete(controller, promises)
        case 1:
            controller.submit(AllocateProducerIDs(brokerID: broker.id, brokerEpoch: broker.epoch)) {
                guard case .success(let block) = $0 else { return }
                promises.value.answeredCount += 1
                let before = promises.value.producerBlocks.updateValue(
                    controller.committedOffset, forKey: block.first)
                #expect(before == nil, "producer IDs from \(block.first) on were given before")
            }
        default: create(controller, promises)
        }
    }

    private func register(_ controller: Controller) {
        controller.submit(
            RegisterBroker(
                brokerID: Self.brokerID, incarnationID: UniqueID(high: 1, low: 99),
                endpoints: [NodeEndpoint(name: "PLAINTEXT", host: "localhost", port: 9092)],
                directories: [DirectoryID(UniqueID(high: 1000, low: 1))], isAlive: false,
                wasShutDownCleanly: false)
        ) { _ in }
    }

    private func create(_ controller: Controller, _ promises: Box<QuorumPromises>) {
        nextName += 1
        let name = "t\(nextName)"
        controller.submit(CreateTopics(topics: [.init(name: name, partitionCount: 2)])) {
            guard case .success(let outcomes) = $0, case .success(let made) = outcomes[0].result
            else { return }
            promises.value.topics[name] = (made.id, controller.committedOffset)
            promises.value.answeredCount += 1
        }
    }

    /// From here on the topic may be there or not; when it was answered, it may not.
    private func delete(_ controller: Controller, _ promises: Box<QuorumPromises>) {
        guard let name = promises.value.topics.keys.min() else { return }
        promises.value.topics[name] = nil
        controller.submit(DeleteTopics(topics: [.name(name)])) {
            guard case .success(let outcomes) = $0, case .success = outcomes[0].result else { return }
            promises.value.deleted[name] = controller.committedOffset
            promises.value.answeredCount += 1
        }
    }
}
