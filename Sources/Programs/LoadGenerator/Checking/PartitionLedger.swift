import Base

/// Which records of one partition a subscription has read. Its size depends on the producers and on the gaps
/// in their sequences, but not on the number of records.
struct PartitionLedger: Sendable {
    enum Arrival {
        case new
        /// New, and a later record of its producer stands before it in the log.
        case reordered
        /// The log has the record at another offset too.
        case repeated
        /// It has come from this offset before, as after a rebalance or the crash of a queue's leader.
        case redelivered
        /// New, at an offset that had another content. The log has lost that.
        case replacing
    }

    /// The offsets whose content is known, also those of markers and of other writers' records.
    var offsets = NumberSet()
    private var others: [UInt32: NumberSet] = [:]
    /// The records of a batch have one producer, so most need no look-up.
    private var producer: UInt32?
    private var sequences = NumberSet()

    /// Judges a record whose offset is not in `offsets` yet, unless it has come before. In doubt it is new,
    /// so that a ledger which has given up gaps accuses no cluster.
    mutating func note(producer: UInt32, sequence: UInt64, offset: Int64) -> Arrival {
        if producer != self.producer {
            if let previous = self.producer { others[previous] = sequences }
            (self.producer, sequences) = (producer, others.removeValue(forKey: producer) ?? NumberSet())
        }
        let number = Int64(clamping: sequence)
        let place = sequences.place(of: number)
        if place != .present { sequences.insert(number..<number.addingSaturated(1)) }
        switch (place, offsets.place(of: offset)) {
        case (.inGap, .ahead): return .reordered
        case (.present, .ahead), (.present, .inGap): return .repeated
        case (.present, _), (.forgotten, .present): return .redelivered
        case (.ahead, .present), (.inGap, .present): return .replacing
        default: return .new
        }
    }

    /// For a record that is too short to have a sequence number.
    func arrival(at offset: Int64) -> Arrival { offsets.place(of: offset) == .present ? .redelivered : .new }
}
