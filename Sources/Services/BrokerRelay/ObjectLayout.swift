internal import Base
internal import LogStorage
internal import ObjectStore
internal import RecordFormat
internal import Replication
internal import SystemIO

/// The batches of one `RelayedRange`, where the leader's log has them.
struct ObjectPiece: Sendable {
    let followers: [Int32]
    private(set) var parts: [ObjectPart] = []
    private(set) var byteCount = 0

    init(for followers: [Int32]) { self.followers = followers }

    mutating func append(_ batches: LogSlice) {
        let end = batches.position + Int64(batches.byteCount)
        byteCount += batches.byteCount
        if case .file(let file, let last)? = parts.last, file === batches.file,
            last.upperBound == batches.position
        {
            parts[parts.count - 1] = .file(file, last.lowerBound..<end)
        } else {
            parts.append(.file(batches.file, batches.position..<end))
        }
    }
}

/// The order of the pieces in an object, which has nothing but their batches. Pieces for the same followers
/// stand together, so that in a large cluster each follower downloads its share with few requests.
struct ObjectLayout {
    private let pieces: [ObjectPiece]
    /// The index of each piece with its positions, in the order of the object.
    private var places: [(piece: Int, range: Range<Int>)] = []
    /// What each follower downloads.
    private var spans: [Int32: [Range<Int>]] = [:]

    /// A follower rather downloads so many bytes of others than pay for another request.
    private static let gapByteCount = 256 << 10

    init(_ pieces: [ObjectPiece]) {
        self.pieces = pieces
        let groups: [[Int32]] = pieces.map { $0.followers.sorted() }
        for index in pieces.indices.sorted(by: { groups[$0].lexicographicallyPrecedes(groups[$1]) }) {
            let start = places.last?.range.upperBound ?? 0
            let range = start..<start + pieces[index].byteCount
            places.append((index, range))
            for follower in groups[index] { Self.add(range, to: &spans[follower, default: []]) }
        }
    }

    private static func add(_ range: Range<Int>, to spans: inout [Range<Int>]) {
        guard let last = spans.last, range.lowerBound - last.upperBound <= gapByteCount else {
            return spans.append(range)
        }
        spans[spans.count - 1] = last.lowerBound..<range.upperBound
    }

    var parts: [ObjectPart] { places.flatMap { pieces[$0.piece].parts } }

    /// Reads all batches for their checksums, so it belongs on a worker.
    /// - Returns: for each piece, a reference for each of its followers.
    func references(to object: RecordReference.Object) throws(ObjectStoreError) -> [[RecordReference]] {
        var result = [[RecordReference]](repeating: [], count: pieces.count)
        var reader = PartReader(parts)
        for (index, range) in places {
            var (checksum, rest): (UInt32, Int) = (0, range.count)
            while rest > 0, let next = try reader.next(atMost: rest) {
                checksum = CRC32C.extended(checksum, with: next.bytes)
                rest -= next.byteCount
            }
            result[index] = pieces[index].followers.map { follower in
                let span = spans[follower]?.first { $0.contains(range.lowerBound) } ?? range
                invariant(range.upperBound <= span.upperBound, "the span \(span) cuts the piece \(range)")
                return RecordReference(object: object, span: span, batches: range, checksum: checksum)
            }
        }
        return result
    }
}
