/// Buffers the records of a metadata transaction until the transaction ends (KIP-868), so that either all of
/// its records are applied to the cluster metadata or none.
public struct MetadataTransaction: Sendable {
    private var held: [MetadataRecord]?

    public init() {}

    /// Whether a metadata transaction has begun and not yet ended.
    public var isOpen: Bool { held != nil }

    /// Processes the next record of the log.
    /// - Returns: the records to apply now; none while a transaction is open.
    public mutating func acceptRecord(_ record: MetadataRecord) -> [MetadataRecord] {
        switch record {
        case .beginTransaction:
            held = []
            return []
        case .endTransaction:
            defer { held = nil }
            return held ?? []
        case .abortTransaction:
            held = nil
            return []
        default:
            guard held != nil else { return [record] }
            held?.append(record)
            return []
        }
    }
}
