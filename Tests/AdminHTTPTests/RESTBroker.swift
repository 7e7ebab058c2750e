import Foundation
import Testing

/// `dmq server` as a process of its own with a data directory of its own, and the scripts of `clients`, which
/// ask it over HTTP. It ends with its owner.
final class RESTBroker {
    /// Of the first listener.
    let address: String
    /// Of all listeners.
    let addresses: [String]
    let process = Process()
    private let directory = FileManager.default.temporaryDirectory
        .appendingPathComponent("dmq-rest-\(UUID())")

    private final class Marker {}

    private static let root = URL(fileURLWithPath: #filePath)
        .deletingLastPathComponent().deletingLastPathComponent().deletingLastPathComponent()

    /// - Parameter settings: each `KEY=VALUE`; without `listeners` there is one that speaks PLAINTEXT.
    init(_ settings: [String] = []) throws {
        process.executableURL = Bundle(for: Marker.self).bundleURL.appendingPathComponent("dmq")
        process.arguments =
            ["server", "--data-dir", directory.path]
            + (settings.contains { $0.hasPrefix("listeners=") } ? [] : ["--listen", "127.0.0.1:0"])
            + settings.flatMap { ["--set", $0] }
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
        addresses = words.prefix { $0 != "data" }.filter { $0.hasPrefix("127.0.0.1:") }.map(String.init)
        address = try #require(addresses.first, "no banner: \(words)")
    }

    /// Runs a check of a script in `clients` against the broker, and expects it to hold.
    func check(_ name: String, _ arguments: [String] = [], script: String = "rest.py") throws {
        let python = Self.root.appendingPathComponent(".build/python/bin/python")
        try #require(
            FileManager.default.isExecutableFile(atPath: python.path),
            "the Python environment is missing: run tools/python-environment, then the tests again")
        let script = Self.root.appendingPathComponent("Tests/AdminHTTPTests/clients/\(script)")
        let client = Process()
        // No check runs longer: one that hangs is to fail.
        client.executableURL = URL(fileURLWithPath: "/usr/bin/timeout")
        client.arguments =
            ["--signal=KILL", "120", python.path, "-B", script.path, name, "--address", address] + arguments
        let pipe = Pipe()
        client.standardOutput = pipe
        client.standardError = pipe
        try client.run()
        let output = String(decoding: pipe.fileHandleForReading.readDataToEndOfFile(), as: UTF8.self)
        client.waitUntilExit()
        #expect(client.terminationStatus == 0, "\(name): \(output)")
    }

    /// Asks the process to end, and waits.
    /// - Returns: its exit status.
    func stop() -> Int32 {
        kill(process.processIdentifier, SIGTERM)
        process.waitUntilExit()
        return process.terminationStatus
    }

    deinit {
        if process.isRunning {
            kill(process.processIdentifier, SIGKILL)
            process.waitUntilExit()
        }
        try? FileManager.default.removeItem(at: directory)
    }
}
