import Base
internal import TextFormats

/// The offsets of one partition whose content one subscription knows on one machine.
struct KnownOffsets: Sendable {
    struct Key: Hashable {
        let subscription: Int
        let partition: Int
    }

    let key: Key
    let ranges: [Range<Int64>]
    /// So many offsets within `ranges` may be unknown all the same.
    let doubtfulCount: Int

    /// - Parameter hasGaps: false where only the highest offset matters.
    init(_ key: Key, _ offsets: NumberSet, hasGaps: Bool) {
        (self.key, doubtfulCount) = (key, offsets.forgottenCount)
        ranges = hasGaps ? offsets.ranges : [0..<offsets.end]
    }

    // MARK: Messages between machines

    init(_ json: OrderedJSON) {
        key = Key(subscription: json["subscription"]?.count ?? 0, partition: json["partition"]?.count ?? 0)
        let bounds = (json["bounds"]?.array ?? []).compactMap(\.integer)
        ranges = stride(from: 1, to: bounds.count, by: 2).map { min(bounds[$0 - 1], bounds[$0])..<bounds[$0] }
        doubtfulCount = json["doubtful"]?.count ?? 0
    }

    func write(to json: inout JSONText) {
        json.field("subscription", key.subscription)
        json.field("partition", key.partition)
        json.field("doubtful", doubtfulCount)
        json.array("bounds") { json in
            for range in ranges {
                json.value(range.lowerBound)
                json.value(range.upperBound)
            }
        }
    }
}
