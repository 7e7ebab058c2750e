import ClusterMetadata
import LogStorage
import RecordFormat
import Testing

@testable import RaftController

/// What clients were told, each with the offset up to which the image was then.
struct QuorumPromises {
    var topics: [String: (id: TopicID, offset: Offset)] = [:]
    var deleted: [String: Offset] = [:]
    /// First IDs of blocks, each given once.
    var producerBlocks: [ProducerID: Offset] = [:]
    var answeredCount = 0

    /// Everything that was answered by then is in the image of `offset`.
    func check(_ image: MetadataImage, at offset: Offset, _ context: String) {
        for (name, made) in topics where made.offset <= offset && image.topics[name]?.id != made.id {
            Issue.record("\(context) at \(offset): topic \(name) of \(made.offset) is lost")
        }
        for (name, gone) in deleted where gone <= offset && image.topics[name] != nil {
            Issue.record("\(context) at \(offset): topic \(name) is back, deleted at \(gone)")
        }
        for (first, given) in producerBlocks where given <= offset {
            let isPassed = image.nextProducerID.rawValue >= first.rawValue + 1000
            #expect(isPassed, "\(context) at \(offset): the producer IDs from \(first) on are given again")
        }
    }
}

/// Holds what must be so at any time:
///
/// - one node at most decides in an epoch, over all of time;
/// - all images that ever were at an offset are equal, and so is what observers made of it;
/// - an image beyond all others has everything that was answered, and nothing that was deleted;
/// - what is committed for a process does not go back;
/// - no controller gives up.
struct QuorumChecker {
    let promises = Box(QuorumPromises())
    /// The node ID of the active controller in each epoch.
    private(set) var deciders: [LeaderEpoch: Int32] = [:]
    /// The metadata image of the first node that reached each offset.
    private var images: [Offset: MetadataImage] = [:]
    private var lastOffset = Offset.zero
    /// How often a node's image was compared with an earlier image at the same offset.
    private(set) var comparedCount = 0
    /// Nodes that have another history, and may halt.
    var exemptNodes: Set<Int32> = []

    mutating func check(_ simulation: QuorumSimulation) throws {
        for node in simulation.nodes where !exemptNodes.contains(node.id) {
            guard let process = node.process else { continue }
            let controller = process.controller
            let context = "seed \(simulation.seed), node \(node.id)"
            if let failure = controller.failure {
                Issue.record("\(context) gave up: \(failure)")
                throw FixtureError.noAnswer
            }
            if controller.isActive {
                let decider = deciders[controller.epoch, default: node.id]
                deciders[controller.epoch] = decider
                try #require(decider == node.id, "\(context): \(decider) decides epoch \(controller.epoch)")
            }
            let offset = controller.committedOffset
            if offset == process.checkedOffset { continue }
            try #require(
                offset > process.checkedOffset ?? .zero || process.checkedOffset == nil, "\(context)")
            process.checkedOffset = offset
            if simulation.isLarge { continue }
            try compare(controller.image, process.observer.image, at: offset, context)
        }
    }

    private mutating func compare(
        _ image: MetadataImage, _ observed: MetadataImage, at offset: Offset, _ context: String
    ) throws {
        try #require(observed == image, "\(context): observers were told something else, at \(offset)")
        if let known = images[offset] {
            comparedCount += 1
            try #require(known == image, "\(context): another image at \(offset)")
        } else {
            images[offset] = image
        }
        if offset > lastOffset {
            lastOffset = offset
            promises.value.check(image, at: offset, context)
        }
    }
}
