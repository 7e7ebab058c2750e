public import SystemIO

/// Reads the parts of an object in pieces, through one buffer.
public struct PartReader {
    let byteCount: Int64
    private var rest: ArraySlice<ObjectPart>
    /// In the first of `rest`.
    private var position: Int64 = 0
    private let buffer: IOBuffer

    /// Fits the processor's cache between reading and sending.
    private static let pieceByteCount: Int64 = 256 << 10

    public init(_ parts: [ObjectPart]) {
        byteCount = parts.reduce(0) { $0 + $1.byteCount }
        rest = parts.filter { $0.byteCount > 0 }[...]
        buffer = IOBuffer.forJob(byteCount: Int(min(max(byteCount, 1), Self.pieceByteCount)))
    }

    /// The next piece, which is valid until the next call; nil at the end.
    public mutating func next(atMost limit: Int = .max) throws(ObjectStoreError) -> BufferSlice? {
        guard let part = rest.first else { return nil }
        let count = min(limit, buffer.byteCount, Int(part.byteCount - position))
        switch part {
        case .bytes(let bytes):
            let start = Int(position)
            buffer.copy(bytes.span.bytes.extracting(start..<start + count), to: 0)
        case .file(let file, let range):
            let found: Int
            do throws(IOError) {
                found = try file.read(into: buffer, 0..<count, at: range.lowerBound + position)
            } catch {
                throw ObjectStoreError(.unreadableSource, "\(error)")
            }
            if found < count {
                throw ObjectStoreError(.unreadableSource, "\(file.path) ends before byte \(range.upperBound)")
            }
        }
        position += Int64(count)
        if position == part.byteCount {
            rest.removeFirst()
            position = 0
        }
        return BufferSlice(buffer, 0..<count)
    }
}
