/// The registry's decision about a call.
public enum RegistryOutcome: Sendable {
    case response(RegistryResponse)
    case refusal(RegistryError)
    /// The call would change something, so the writer has to decide it.
    case needsWriter
    case change(RegistryChange)
}

/// Records that must directly follow those that the decision was based on.
public struct RegistryChange: Sendable {
    public let records: [(key: [UInt8], value: [UInt8]?)]
    /// The cluster's metadata must have this ID, or a higher one, before the records are appended.
    public let highestID: Int32
    /// The caller gets it when the records are committed.
    public let response: RegistryResponse
}

/// What a node knows about the registry beside its records.
public struct RegistrySite: Sendable {
    let clusterID: String
    /// A sentence that says why this cluster may not change `_schemas`.
    let readOnlyReason: String?
    /// Only the writer has it.
    public var ids: IDSource?

    public init(clusterID: String, readOnlyReason: String? = nil, ids: IDSource? = nil) {
        self.clusterID = clusterID
        self.readOnlyReason = readOnlyReason
        self.ids = ids
    }
}

/// Keeps IDs unique even if the newest records of `_schemas` are missing.
public struct IDSource: Sendable {
    /// Names the cluster and the topic's ID, so that a restored or mirrored copy is recognized.
    let writer: String
    private let reservedID: Int32
    private let wasMirrored: Bool

    /// The origin of a copy may have given out IDs that the copy lacks, and records may carry them. They are
    /// assumed to be fewer than this.
    public static let gap: Int32 = 100_000

    /// - Parameter reservedID: the highest that this cluster has given out, according to its metadata.
    public init(writer: String, reservedID: Int32, wasMirrored: Bool) {
        self.writer = writer
        self.reservedID = reservedID
        self.wasMirrored = wasMirrored
    }

    /// The highest ID that may be in use anywhere.
    func highestID(_ state: RegistryState) -> Int32 {
        let isCopy = state.lastWriter.map { $0 != writer } ?? wasMirrored
        return max(reservedID, Int32(clamping: Int(state.highestID) + Int(isCopy ? Self.gap : 0)))
    }
}
