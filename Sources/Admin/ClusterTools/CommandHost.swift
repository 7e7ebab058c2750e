public import Base
internal import RecordFormat
public import SystemIO

/// The machine on which a command runs: its clock, its pauses, its output and its files.
///
/// The cluster simulation replaces it, and so runs the real commands on one thread in virtual time (decision
/// 0127). It replaces the network with `ClientThreads.borrowed`.
public struct CommandHost: Sendable {
    @TaskLocal public static var current = CommandHost()

    public var clock: any TimeSource = SystemClock()
    /// Has the log directories of a stopped node.
    public var fileSystem: any FileSystem = PosixFileSystem()
    /// For unstructured tasks, which do not inherit the executor of the command.
    public var executor: (any TaskExecutor)?
    var wait: @Sendable (_ milliseconds: Int64) async -> Void = {
        Pause().wait(nanoseconds: .nanoseconds(milliseconds: $0))
    }
    /// Takes the place of the standard output and the standard error.
    public var capture: (@Sendable (StandardStream, [UInt8]) -> Void)?

    /// Whether the terminal and the signals of the process are meant for the command.
    public var ownsProcess: Bool { capture == nil }

    /// Waits between two looks at the cluster.
    public static func pause(milliseconds: some BinaryInteger) async {
        await current.wait(Int64(clamping: milliseconds))
    }

    public func write(_ text: String, to stream: StandardStream) throws(IOError) {
        guard let capture else { return try stream.write(text) }
        capture(stream, Array(text.utf8))
    }

    public func write(_ buffer: IOBuffer, byteCount: Int, to stream: StandardStream) throws(IOError) {
        guard let capture else { return try stream.write(buffer, byteCount: byteCount) }
        capture(stream, [UInt8](copying: buffer.bytes.extracting(0..<byteCount)))
    }
}
