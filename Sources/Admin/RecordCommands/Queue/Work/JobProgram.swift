internal import Base
internal import ClusterTools
internal import SystemIO

/// The program of a worker. It is checked before a job is taken, because each delivery uses up an attempt,
/// and a supervisor starts a failing worker again and again.
struct JobProgram {
    let path: String
    /// Its name and its arguments.
    let words: [String]

    /// The kernel reads so much of a script's first line.
    private static let headByteCount = 256

    init(_ words: [String]) throws {
        let name = words[0]
        func failure(_ reason: String) -> CommandFailure {
            CommandFailure("\(name) cannot be run: \(reason)")
        }
        guard let path = Self.find(name) else { throw failure(Self.absence(of: name)) }
        if let fault = Self.scriptFault(Self.head(of: path)) { throw failure(fault) }
        self.path = path
        self.words = words
    }

    private static func find(_ name: String) -> String? {
        if name.contains("/") { return ChildProcess.isExecutable(name) ? name : nil }
        let folders = (ProcessEnvironment.value("PATH") ?? "/bin:/usr/bin")
            .split(separator: ":", omittingEmptySubsequences: false)
        return folders.map { $0.isEmpty ? name : "\($0)/\(name)" }.first(where: ChildProcess.isExecutable)
    }

    private static func absence(of name: String) -> String {
        if (try? PosixFileSystem().attributes(of: name)) != nil {
            return name.contains("/") ? "it is not an executable file" : "it is not in PATH; write ./\(name)"
        }
        let reason = name.contains("/") ? "there is no such file" : "it is not in PATH"
        return name.contains(" ") ? "\(reason); for a line of the shell, write -- sh -c 'LINE'" : reason
    }

    /// Empty if the file may be executed but not read.
    private static func head(of path: String) -> [UInt8] {
        let buffer = IOBuffer(byteCount: headByteCount)
        let count = try? SequentialInput(path: path).read(into: buffer, 0..<headByteCount)
        return (0..<(count ?? 0)).map(buffer.byte)
    }

    private static func scriptFault(_ head: [UInt8]) -> String? {
        let marks: [[UInt8]] = [[0xEF, 0xBB, 0xBF], [0xFF, 0xFE], [0xFE, 0xFF]]
        if marks.contains(where: { head.starts(with: $0) }) {
            return "it begins with a byte order mark; save it as UTF-8 without one"
        }
        guard head.starts(with: "#!".utf8) else {
            return head.isEmpty || head.contains(0) ? nil : "a script needs a first line such as #!/bin/sh"
        }
        let line = head.dropFirst(2).prefix { $0 != UInt8(ascii: "\n") }
        if line.last == UInt8(ascii: "\r") { return "its lines end with CRLF; save it with LF" }
        let words = String(decoding: line, as: UTF8.self).split(whereSeparator: \.isWhitespace).map(
            String.init)
        guard let interpreter = words.first else { return "its first line names no interpreter" }
        if !ChildProcess.isExecutable(interpreter) { return "its interpreter \(interpreter) is missing" }
        if interpreter.hasSuffix("/env"), words.count == 2, !words[1].hasPrefix("-"), find(words[1]) == nil {
            return "its interpreter \(words[1]) is not in PATH"
        }
        return nil
    }
}
