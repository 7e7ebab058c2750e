internal import SystemIO

/// Tells the bytes that were written to a file from the zeros of its preallocated space.
struct WrittenBytes {
    private let file: any File
    private let buffer = IOBuffer(byteCount: Self.pieceByteCount)
    private let zeros = IOBuffer(byteCount: Self.pieceByteCount)

    private static let pieceByteCount = 16 << 10
    /// After this many zeros only one piece in each such stretch is read. Thousands of logs have up to 16 MiB
    /// of zeros each, and reading them all would delay a start by many seconds.
    private static let probeDistance: Int64 = 256 << 10

    init(_ file: any File) { self.file = file }

    /// Whether the file has anything but zeros from `position` on.
    func hasData(from position: Int64) throws(IOError) -> Bool {
        let (end, piece) = (try file.byteCount(), Int64(Self.pieceByteCount))
        var start = position
        while start < end {
            if try !isBlank(start..<min(start + piece, end)) { return true }
            start += start - position < Self.probeDistance ? piece : Self.probeDistance
        }
        return false
    }

    /// Whether the range has only zeros. An unreadable page may have anything.
    func isBlank(_ range: Range<Int64>) throws(IOError) -> Bool {
        for start in stride(from: range.lowerBound, to: range.upperBound, by: Self.pieceByteCount) {
            let wanted = min(Self.pieceByteCount, Int(range.upperBound - start))
            do throws(IOError) {
                let count = try file.read(into: buffer, 0..<wanted, at: start)
                if !zeros.holds(BufferSlice(buffer, 0..<count), at: 0) { return false }
            } catch {
                guard error.meansUnreadable else { throw error }
                return false
            }
        }
        return true
    }
}
