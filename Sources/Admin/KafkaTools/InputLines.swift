import RecordFormat
import SystemIO

/// The lines of the standard input as Java reads them: LF, CR and CR LF each end a line.
struct InputLines {
    /// No broker accepts a longer request by default, and the input may be endless.
    private static let maximumLineByteCount = 100 << 20

    private let buffer = IOBuffer(byteCount: 64 << 10)
    private var unread: ArraySlice<UInt8> = []
    private var followsCarriageReturn = false
    private var hasEnded = false
    /// The number of the line that `next` has returned, from 1.
    private(set) var number = 0

    /// Waits for the next line; nil at the end of the input.
    mutating func next() throws -> [UInt8]? {
        number += 1
        var line: [UInt8] = []
        while try fillBuffer() {
            if followsCarriageReturn, unread.first == 0x0A { unread.removeFirst() }
            let text = unread.prefix { $0 != 0x0A && $0 != 0x0D }
            line += text
            unread.removeFirst(text.count)
            let end = unread.popFirst()
            followsCarriageReturn = end == 0x0D
            if end != nil { return line }
            if line.count > Self.maximumLineByteCount {
                throw ToolError.failed("line \(number) is longer than \(Self.maximumLineByteCount) bytes")
            }
        }
        return line.isEmpty ? nil : line
    }

    private mutating func fillBuffer() throws -> Bool {
        if unread.isEmpty, !hasEnded {
            let buffer = buffer
            let count = try SequentialInput.standard.read(into: buffer, 0..<buffer.byteCount)
            unread = [UInt8](copying: buffer.bytes(0..<count))[...]
            hasEnded = count == 0
        }
        return !hasEnded
    }
}
