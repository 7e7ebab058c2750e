internal import Glibc

/// An input that is read from its beginning to its end, once: the standard input, a pipe, a file.
public final class SequentialInput {
    private let number: Int32
    /// Nil for the standard input, which is the process's.
    private let owned: OwnedDescriptor?
    private let name: String

    private init(standard name: String) {
        number = 0
        owned = nil
        self.name = name
    }

    public static var standard: SequentialInput { SequentialInput(standard: "standard input") }

    /// Opens what is at `path`, a named pipe or a descriptor's (`/dev/fd/3`) too.
    public init(path: String) throws(IOError) {
        let descriptor = try PosixFileSystem.openDescriptor(.open, path, O_RDONLY)
        number = descriptor.rawValue
        owned = consume descriptor
        name = path
    }

    /// Reads the available bytes, blocking until at least one has arrived.
    /// - Returns: the number of bytes stored at the start of `range`; 0 at the end of the input.
    public func read(into buffer: IOBuffer, _ range: Range<Int>) throws(IOError) -> Int {
        try SystemCall.run(.read, name) {
            Glibc.read(number, buffer.base + range.lowerBound, range.count)
        }
    }

    /// Reads everything that is left.
    /// - Throws: `fileTooLarge` at the first byte beyond the maximum, without reading on.
    public func readToEnd(maximumByteCount: Int) throws(IOError) -> [UInt8] {
        let chunk = IOBuffer(byteCount: 64 << 10)
        var bytes: [UInt8] = []
        while true {
            let room = min(maximumByteCount - bytes.count, chunk.byteCount - 1) + 1
            let count = try read(into: chunk, 0..<room)
            if count == 0 { return bytes }
            bytes.append(contentsOf: UnsafeRawBufferPointer(start: chunk.base, count: count))
            if bytes.count > maximumByteCount { throw IOError(.read, name, .fileTooLarge) }
        }
    }

    /// Runs `body` while the terminal does not show what is typed: a password.
    public func withoutEcho<Value, Failure: Error>(
        _ body: () throws(Failure) -> Value
    ) throws(Failure) -> Value {
        var before = termios()
        guard tcgetattr(number, &before) == 0 else { return try body() }
        var hidden = before
        hidden.c_lflag &= ~tcflag_t(ECHO)
        tcsetattr(number, TCSAFLUSH, &hidden)
        defer { tcsetattr(number, TCSAFLUSH, &before) }
        return try body()
    }

    /// Whether a person types it.
    public var isTerminal: Bool { isatty(number) == 1 }
}
