internal import CommandLineKit
import SystemIO
internal import TextFormats

/// Writes lines as text or as JSON, and counts damaged places.
final class DumpOutput {
    /// Takes whole lines.
    typealias Sink = (String) throws(IOError) -> Void

    /// Size of the buffer for lines.
    private static let blockByteCount = 64 << 10

    let writesJSON: Bool
    /// Without it only problems and the summary are written.
    private let showsInformation: Bool
    private(set) var damageCount = 0
    private(set) var damagedByteCount: Int64 = 0
    /// Files or directories that could not be read.
    private(set) var unreadableCount = 0
    /// Files or directories that were deleted or replaced after they had been found.
    private(set) var skippedCount = 0
    /// Is asked at each damaged place. True: a broker has taken the file away, so nothing is reported.
    var isObsolete: () -> Bool = { false }
    private let sink: Sink
    private let errorSink: (String) -> Void
    private var waiting = ""
    private var json = JSONText()
    private var headedPath = ""

    init(
        writesJSON: Bool, showsInformation: Bool = true, errorSink: @escaping (String) -> Void,
        sink: @escaping Sink
    ) {
        self.writesJSON = writesJSON
        self.showsInformation = showsInformation
        self.sink = sink
        self.errorSink = errorSink
    }

    func write(_ line: DumpLine) throws(IOError) {
        if writesJSON {
            json.removeAll()
            line.appendJSON(to: &json)
            waiting += json.text
        } else {
            if line.path != headedPath && !line.path.isEmpty {
                waiting += "== \(line.path)\n"
                headedPath = line.path
            }
            waiting += line.text
        }
        waiting += "\n"
        if waiting.utf8.count >= Self.blockByteCount { try flush() }
    }

    /// Writes the buffered lines.
    func flush() throws(IOError) {
        if waiting.isEmpty { return }
        let block = waiting
        waiting = ""
        try sink(block)
    }

    /// Writes a damaged range of a file.
    func damage(_ path: String, position: Int64, byteCount: Int64, _ reason: String) throws(IOError) {
        if isObsolete() { return }
        damageCount += 1
        damagedByteCount += byteCount
        try write(
            DumpLine(
                "damage", path,
                [
                    DumpField("position", position), DumpField("byteCount", byteCount),
                    DumpField("reason", reason),
                ]))
    }

    /// Writes a remark that is no problem.
    func information(_ path: String, position: Int64, byteCount: Int64, _ text: String) throws(IOError) {
        if !showsInformation { return }
        try write(
            DumpLine(
                "information", path,
                [
                    DumpField("position", position), DumpField("byteCount", byteCount),
                    DumpField("text", text),
                ]))
    }

    /// Reports a path that cannot be read on the standard error.
    func unreadable(_ reason: String) {
        unreadableCount += 1
        errorSink("dmq-dump-log: \(reason)\n")
    }

    /// Counts a path that was deleted or replaced meanwhile, and names it on the standard error unless only
    /// problems are shown.
    func skip(_ path: String) {
        skippedCount += 1
        if showsInformation { errorSink("dmq-dump-log: skipped \(path), which has changed or is gone\n") }
    }

    /// 0 no damage, 1 damage, 2 unreadable paths.
    var exitStatus: Int32 { unreadableCount > 0 ? CommandLineError.exitStatus : damageCount > 0 ? 1 : 0 }
}
