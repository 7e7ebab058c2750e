internal import Base
internal import ClusterMetadata
package import KafkaProtocol

/// Keeps the list of all topics encoded, for each version of Metadata that clients use. For any thread.
package final class TopicListings: Sendable {
    /// Names the state of a lane's topics. All lanes apply the same changes in the same order, so those with
    /// the same edition would list the same.
    package struct Edition: Sendable {
        private var changeCount = 0
        /// The number of the last change that a listing shows.
        fileprivate private(set) var number = 0

        mutating func noteChange(_ delta: MetadataDelta) {
            changeCount += 1
            // The state of brokers decides which replicas are offline.
            let isSame =
                delta.topics.isEmpty && delta.deletedTopics.isEmpty && delta.gracePeriods.isEmpty
                && delta.changedBrokers.isEmpty
            if !isSame { number = changeCount }
        }
    }

    private struct Kept {
        var edition = 0
        var byVersion: [Int16: EncodedMetadataResponse.Topics] = [:]
    }

    private let kept = Locked(Kept())

    package func listing(_ edition: Edition, version: Int16) -> EncodedMetadataResponse.Topics? {
        kept.withLock { $0.edition == edition.number ? $0.byVersion[version] : nil }
    }

    /// Returns the kept listing, or makes one and keeps it unless a later edition is there.
    package func listing(
        _ edition: Edition, version: Int16, orMake make: () -> EncodedMetadataResponse.Topics
    ) -> EncodedMetadataResponse.Topics {
        if let known = listing(edition, version: version) { return known }
        let made = make()
        // The replaced listings are returned, so that they are freed outside of the lock.
        _ = kept.withLock { kept -> Kept in
            let replaced = kept
            if kept.edition < edition.number { kept = Kept(edition: edition.number) }
            if kept.edition == edition.number { kept.byVersion[version] = made }
            return replaced
        }
        return made
    }
}
