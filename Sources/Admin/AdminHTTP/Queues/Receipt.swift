internal import RecordFormat

/// Names one delivery of a record, so that any node can acknowledge it.
///
/// Each receive call has a random member ID of its own. A receipt whose lock has expired therefore cannot
/// settle a later delivery.
struct Receipt: Hashable, CustomStringConvertible {
    /// What the records of one call and one partition have in common.
    struct Delivery: Hashable {
        let member: UniqueID
        let partition: TopicPartition
    }

    let delivery: Delivery
    let offset: Offset

    var description: String {
        "\(delivery.partition.topic):\(delivery.partition.partition):\(offset):\(delivery.member)"
    }
}

extension Receipt {
    /// Nil if the text is not a receipt.
    init?(_ text: String) {
        let parts = text.split(separator: ":", maxSplits: 3, omittingEmptySubsequences: false)
        guard parts.count == 4, let index = Int32(parts[1]), let offset = Int64(parts[2]),
            let member = UniqueID(parts[3]), index >= 0, offset >= 0
        else { return nil }
        let partition = TopicPartition(topic: String(parts[0]), partition: index)
        self.init(delivery: Delivery(member: member, partition: partition), offset: Offset(offset))
    }
}
