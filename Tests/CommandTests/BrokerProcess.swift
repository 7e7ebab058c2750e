import Foundation
import Testing

/// What a program did.
struct Finished {
    let status: Int32
    let output: Data
    let errors: String

    var text: String { String(decoding: output, as: UTF8.self) }
    var lines: [String] { text.split(separator: "\n").map(String.init) }

    /// The lines as JSON objects.
    func objects() throws -> [NSDictionary] {
        try lines.map {
            try #require(try JSONSerialization.jsonObject(with: Data($0.utf8)) as? NSDictionary)
        }
    }
}

/// Programs as they were built, run as a person runs them.
enum Programs {
    private final class Marker {}

    /// A program that was built beside the tests.
    static func built(_ name: String) -> URL {
        Bundle(for: Marker.self).bundleURL.appendingPathComponent(name)
    }

    /// A program is killed after this time, so that a test that hangs fails. It is no limit on speed: a
    /// broker under valgrind needs minutes on a busy machine.
    private static let lifetimeSeconds = 900

    static func process(_ program: URL, _ arguments: [String]) -> Process {
        let process = Process()
        process.executableURL = URL(fileURLWithPath: "/usr/bin/timeout")
        process.arguments = ["--signal=KILL", "\(lifetimeSeconds)", program.path] + arguments
        process.standardInput = FileHandle.nullDevice
        return process
    }

    /// Runs a program to its end.
    /// - Parameter environment: variables that are set beside those of the tests.
    static func run(
        _ program: URL, _ arguments: [String], input: Data = Data(), environment: [String: String] = [:]
    ) throws -> Finished {
        let directory = TemporaryDirectory()
        let (inputPath, outputPath, errorPath) = (directory / "in", directory / "out", directory / "err")
        try input.write(to: URL(fileURLWithPath: inputPath))
        for path in [outputPath, errorPath] { try Data().write(to: URL(fileURLWithPath: path)) }
        let process = process(program, arguments)
        // The developer's profiles may name a real cluster.
        let own = ["XDG_CONFIG_HOME": "/dev/null"].merging(environment) { _, new in new }
        process.environment = ProcessInfo.processInfo.environment.merging(own) { _, new in new }
        process.environment?["DMQ_PROFILE"] = nil
        process.standardInput = try FileHandle(forReadingFrom: URL(fileURLWithPath: inputPath))
        process.standardOutput = try FileHandle(forWritingTo: URL(fileURLWithPath: outputPath))
        process.standardError = try FileHandle(forWritingTo: URL(fileURLWithPath: errorPath))
        try process.run()
        process.waitUntilExit()
        return Finished(
            status: process.terminationStatus, output: try Data(contentsOf: URL(fileURLWithPath: outputPath)),
            errors: String(decoding: try Data(contentsOf: URL(fileURLWithPath: errorPath)), as: UTF8.self))
    }
}

/// A directory that goes with its owner.
final class TemporaryDirectory {
    let path = FileManager.default.temporaryDirectory.appendingPathComponent("dmq-command-\(UUID())").path

    init() { try? FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: true) }

    deinit { try? FileManager.default.removeItem(atPath: path) }

    static func / (directory: TemporaryDirectory, name: String) -> String { "\(directory.path)/\(name)" }
}

/// A running `dmq server` on a port of its own, which ends with its owner.
final class BrokerProcess {
    let address: String
    let directory = TemporaryDirectory()
    private let settings: [String]
    private let logDirectories: String
    private var process: Process

    /// - Parameter directories: names of the log directories.
    init(_ settings: [String] = [], directories: [String] = ["data"]) throws {
        self.settings = settings
        let directory = self.directory
        logDirectories = directories.map { directory / $0 }.joined(separator: ",")
        (process, address) = try Self.start(logDirectories, "127.0.0.1:0", settings)
    }

    /// - Returns: the broker, and the address that it prints.
    private static func start(
        _ directories: String, _ address: String, _ settings: [String]
    ) throws -> (Process, String) {
        let process = Programs.process(
            Programs.built("dmq"),
            ["server", "--data-dir", directories]
                + (settings.contains { $0.hasPrefix("listeners=") } ? [] : ["--listen", address])
                + settings.flatMap { ["--set", $0] })
        let output = Pipe()
        process.standardOutput = output
        process.standardError = FileHandle.nullDevice
        try process.run()
        var banner = Data()
        while !String(decoding: banner, as: UTF8.self).contains("data in") {
            let more = output.fileHandleForReading.availableData
            if more.isEmpty { break }
            banner += more
        }
        let words = String(decoding: banner, as: UTF8.self).split(whereSeparator: \.isWhitespace)
        let found = try #require(words.first { $0.hasPrefix("127.0.0.1:") }, "no banner: \(words)")
        return (process, String(found))
    }

    /// Ends the broker without a warning, and starts it again at the same address.
    func killAndRestart() throws {
        killGroup()
        (process, _) = try Self.start(logDirectories, address, settings)
    }

    deinit { killGroup() }

    private func killGroup() {
        // Both the broker and the program that bounds its life, which makes them a group. A child begins with
        // the signals blocked that the thread which started it had blocked: a polite one might not arrive.
        kill(-process.processIdentifier, SIGKILL)
        process.waitUntilExit()
    }

    /// Runs `dmq` against the broker.
    @discardableResult
    func dmq(_ arguments: String..., input: String = "") throws -> Finished {
        try dmq(arguments, input: Data(input.utf8))
    }

    @discardableResult
    func dmq(_ arguments: [String], input: Data = Data()) throws -> Finished {
        try Programs.run(
            Programs.built("dmq"), arguments, input: input, environment: ["DMQ_BOOTSTRAP": address])
    }

    @discardableResult
    func kcat(_ arguments: [String], input: Data = Data()) throws -> Finished {
        try Programs.run(URL(fileURLWithPath: "/usr/bin/kcat"), ["-b", address] + arguments, input: input)
    }
}
