internal import Base
internal import ClusterTools
internal import CommandLineKit
internal import SystemIO
public import TextFormats

/// The standard output with a buffer.
public final class Output {
    private static let blockByteCount = 64 << 10

    private let buffer = IOBuffer(byteCount: 2 * blockByteCount)
    private var filled = 0
    private let stream: StandardStream
    /// Whether nothing has been written yet.
    private(set) var isUnused = true

    public init() { stream = .output }

    init(to stream: StandardStream) { self.stream = stream }

    /// Writes one line. Control characters are escaped, since names in it may come from any client.
    public func line(_ text: String) throws { try write(Array((escapingControls(text) + "\n").utf8)) }

    /// Writes bytes as they are: records, and tables, which have escaped their cells.
    public func write(_ bytes: [UInt8]) throws {
        isUnused = false
        var written = 0
        while written < bytes.count {
            let count = min(bytes.count - written, buffer.byteCount - filled)
            buffer.copy(bytes.span.bytes.extracting(written..<(written + count)), to: filled)
            filled += count
            written += count
            if filled >= Self.blockByteCount { try flush() }
        }
    }

    /// Writes the buffered bytes.
    public func flush() throws {
        let count = filled
        filled = 0
        if count > 0 { try CommandHost.current.write(buffer, byteCount: count, to: stream) }
    }

    /// Writes one JSON object as a line.
    public func json(_ body: (inout JSONText) -> Void) throws {
        var json = JSONText()
        json.object(body)
        try line(json)
    }

    package func line(_ json: JSONText) throws {
        // Printable ASCII needs no escapes. A loop without an exit can compare many bytes at once.
        var highest: UInt8 = 0
        for byte in json.bytes { highest = max(highest, byte &- 0x20) }
        guard highest < 0x7F - 0x20 else { return try line(json.text) }
        try write(json.bytes)
        try write([0x0A])
    }
}

extension TextTable {
    /// The lines of the table, with a bold title on a terminal.
    package var shown: String {
        var lines = self.lines
        if StandardStream.output.isTerminal, let title = lines.first {
            lines[0] = "\u{1B}[1m\(title)\u{1B}[0m"
        }
        return lines.joined(separator: "\n") + "\n"
    }
}
