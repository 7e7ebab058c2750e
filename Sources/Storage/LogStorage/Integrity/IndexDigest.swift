internal import RecordFormat
internal import SystemIO

/// The size and CRC-32C of the beginning of an index. It is extended as the index grows, without reading the
/// earlier entries again, so damage to those stays detectable.
struct IndexDigest: Sendable, Equatable {
    var byteCount = 0
    var checksum: UInt32 = 0

    /// Includes the bytes that follow those so far.
    mutating func append(_ bytes: RawSpan) {
        checksum = CRC32C.extended(checksum, with: bytes)
        byteCount += bytes.byteCount
    }
}

extension IndexDigest {
    init(of bytes: [UInt8]) {
        self.init()
        if !bytes.isEmpty { append(bytes.span.bytes) }
    }
}

/// The digests of a segment's three indexes.
struct IndexDigests: Sendable, Equatable {
    var offsets = IndexDigest()
    var times = IndexDigest()
    var transactions = IndexDigest()

    subscript(kind: LogFileKind) -> IndexDigest {
        kind == .offsetIndex ? offsets : kind == .timeIndex ? times : transactions
    }
}

/// An index whose entries can be checksummed.
protocol DigestibleIndex: AnyObject {
    var path: String { get }
    /// Returns `digest` with the later entries, up to the file position `limit`.
    func extending(_ digest: IndexDigest, upTo limit: Int) -> IndexDigest
}

extension DigestibleIndex {
    /// Whether the index begins with the entries of `digest`.
    func begins(with digest: IndexDigest) -> Bool {
        extending(IndexDigest(), upTo: digest.byteCount) == digest
    }
}

extension MappedIndex {
    func extending(_ digest: IndexDigest, upTo limit: Int) -> IndexDigest {
        let end = min(limit, byteCount)
        guard end > digest.byteCount, isReadable else { return digest }
        var extended = digest
        let mapping = self.mapping
        extended.append(mapping.bytes.extracting(digest.byteCount..<end))
        return extended
    }
}

extension LogSegment {
    /// Includes the new entries of the open indexes in their digests.
    func extendDigests() {
        files.indexes?.extend(&health.digests)
        guard let index = files.openedTransactions, let known = health.digests?.transactions else { return }
        health.digests?.transactions = index.extending(known, upTo: .max)
    }

    /// Begins new digests, because entries of the open indexes are about to be removed. If the old ones do
    /// not match, the segment has none until it is checked.
    func restartDigests() throws(IOError) {
        health.revision += 1
        guard let digests = health.digests else { return }
        _ = try files.transactions.entryCount()
        let isIntact =
            files.indexes?.offsets.begins(with: digests.offsets) == true
            && files.indexes?.times.begins(with: digests.times) == true
            && files.transactions.begins(with: digests.transactions)
        health.digests = isIntact ? IndexDigests() : nil
        if !isIntact { suspect() }
    }

    /// Compares an index with its digest before the first use since it was opened or loaded.
    @inline(__always)
    func verify(_ index: some DigestibleIndex, _ kind: LogFileKind) throws(LogError) {
        if files.verifiedIndexes & kind.indexBit == 0 { try compare(index, kind) }
    }

    private func compare(_ index: any DigestibleIndex, _ kind: LogFileKind) throws(LogError) {
        if let digests = health.digests, !index.begins(with: digests[kind]) {
            throw .corrupt(path: index.path, position: 0, reason: "the index does not match its checksum")
        }
        files.verifiedIndexes |= kind.indexBit
    }
}

extension LogFileKind {
    static let indexes: [LogFileKind] = [.offsetIndex, .timeIndex, .transactionIndex]

    /// The kind's bit in `SegmentFiles.verifiedIndexes`.
    var indexBit: UInt8 {
        switch self {
        case .offsetIndex: 1
        case .timeIndex: 2
        default: 4
        }
    }
}
