package import ClusterMetadata
package import RecordFormat
package import Transport

/// What a lane is told about the cluster.
package enum MetadataChange: Sendable {
    /// Committed records, and the offset after the last of them.
    case records([MetadataRecord], upTo: Offset)
    /// Committed records, and the image that results from them.
    case shared(MetadataUpdate, SharedImages.Offer)
    /// All metadata, which replace those that the lane has.
    case image(MetadataImage, upTo: Offset)
    case quorum(QuorumState)
    case peers(PeerView)
}

/// The metadata at the moment when the lanes begin. Recovery of the logs may have taken long.
package struct CurrentMetadata: Sendable {
    package let image: MetadataImage
    let endOffset: Offset
    /// For how long brokers have been fenced, by node ID.
    let fencedMilliseconds: [Int32: Int64]
}

/// Hands committed metadata from the controller to all lanes, in the order of the log. On the first lane.
package final class MetadataFeed {
    /// Passes a metadata change on to a lane; called on the first lane.
    package typealias Subscriber = (MetadataChange) -> Void

    private let subscribers: [Subscriber]
    private let waiters = MetadataWaiters()
    /// The lanes follow the metadata once they have their logs.
    private var isStarted = false
    /// Nil if each lane keeps its own image.
    private var images: SharedImages?
    /// As the lanes know it.
    package private(set) var quorum = QuorumState()

    package init(_ subscribers: [Subscriber]) { self.subscribers = subscribers }

    private func tell(_ change: MetadataChange) { for subscriber in subscribers { subscriber(change) } }

    /// Begins to hand on metadata.
    /// - Parameter known: the metadata that the lanes have.
    func start(_ image: MetadataImage, upTo offset: Offset, since known: MetadataImage) {
        isStarted = true
        if subscribers.count >= SharedImages.minimumLaneCount { images = SharedImages(image) }
        tell(image == known ? .records([], upTo: offset) : .image(image, upTo: offset))
        waiters.metadataMoved(to: offset)
    }

    func publish(_ update: MetadataUpdate) {
        if let offer = images?.advance(update) {
            tell(.shared(update, offer))
        } else if isStarted {
            tell(.records(update.records, upTo: update.endOffset))
        }
        waiters.metadataMoved(to: update.endOffset)
    }

    func publish(_ image: MetadataImage, upTo offset: Offset) {
        if images != nil { images = SharedImages(image) }
        if isStarted { tell(.image(image, upTo: offset)) }
        waiters.metadataMoved(to: offset)
    }

    /// Records without metadata were committed, such as those about voters.
    func advance(to offset: Offset) { waiters.metadataMoved(to: offset) }

    /// Lanes learn the state of the quorum also before they follow the metadata.
    func publish(_ state: QuorumState) {
        quorum = state
        tell(.quorum(state))
    }

    func publish(_ view: PeerView) { tell(.peers(view)) }

    /// Calls `done` once: when this node has the metadata up to `offset`, or after so many milliseconds.
    package func wait(
        for offset: Offset, atMost milliseconds: Int64, _ lane: Lane, _ done: @escaping () -> Void
    ) {
        waiters.wait(for: offset, atMost: milliseconds, lane, done)
    }

    /// Answers everything that waits.
    func stop() { waiters.end() }
}
