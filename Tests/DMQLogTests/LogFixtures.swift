import Base
import Foundation
import SimulationKit
import SystemIO

@testable import DMQLog

extension SimulatedDisk {
    static let logFolder = "/data/events"
    static let partitionFolder = "/data/events/log-0"

    static func segmentPath(_ baseOffset: Int64) -> String {
        "\(partitionFolder)/\(String(format: "%020ld", baseOffset)).log"
    }

    /// Opens the log in a new simulated process.
    func openLog(_ options: LogOptions = LogOptions(), seed: UInt64 = 1) async throws(DurableLogError)
        -> DurableLog
    {
        try await DurableLog(folder: Self.logFolder, options: options, on: platform(seed: seed))
    }

    func acceptLoss() async throws(DurableLogError) -> [String] {
        try await DurableLog.acceptLoss(in: Self.logFolder, on: platform(seed: 1))
    }

    func platform(seed: UInt64) -> LogPlatform {
        let process = mount()
        return LogPlatform(fileSystem: process, clock: clock) { SimulatedAppendQueue(process, seed: seed) }
    }

    func openPartition() async throws(DurableLogError) -> PartitionFolder {
        try await PartitionFolder(path: Self.partitionFolder, mount())
    }
}

extension LogOptions {
    /// Three records of `numbered`, each in a batch of its own, fill a segment.
    static let smallSegments = LogOptions(segmentByteCount: 1024)
}

/// The size of a batch with one record of `numbered`.
let numberedBatchByteCount = 270

/// A record whose value follows from its number.
func numbered(_ number: Int64, timestamp: Int64? = nil) -> NewRecord {
    var generator = SeededGenerator(seed: UInt64(number))
    return NewRecord(
        value: (0..<200).map { _ in UInt8(truncatingIfNeeded: generator.next()) }, timestamp: timestamp)
}

extension DurableLog {
    func appendNumbered(_ numbers: Range<Int64>) async throws {
        for number in numbers { try await append(numbered(number)) }
    }

    /// Keeps the log's thread busy until the returned pause is ended, so that requests collect.
    func holdThread() async -> Pause {
        let pause = Pause()
        await withCheckedContinuation { isHeld in
            Task {
                try await perform { _ in
                    isHeld.resume()
                    pause.wait(nanoseconds: .max)
                }
            }
        }
        return pause
    }
}

extension LogRecords {
    func all() async throws(DurableLogError) -> [LogRecord] {
        let (records, failure) = await allUntilFailure()
        if let failure { throw failure }
        return records
    }

    func offsets() async throws(DurableLogError) -> [Int64] { try await all().map(\.offset) }

    func allUntilFailure() async -> (records: [LogRecord], failure: DurableLogError?) {
        var records: [LogRecord] = []
        do {
            for try await record in self { records.append(record) }
            return (records, nil)
        } catch {
            return (records, error)
        }
    }
}

extension DurableLogError {
    /// The file and the position of damage, as `path@position`.
    var place: String? {
        if case .damaged(let path, let position, _) = self { "\(path)@\(position)" } else { nil }
    }
}

/// Lets other tasks run until they have brought about the condition.
func yield(until isMet: () -> Bool) async {
    while !isMet(), !Task.isCancelled { await Task.yield() }
}

/// A folder on the real disk, which is removed with this object.
final class TemporaryFolder: Sendable {
    let path = FileManager.default.temporaryDirectory.appendingPathComponent("dmq-log-\(UUID())").path

    deinit { try? FileManager.default.removeItem(atPath: path) }

    /// The bytes of all files, by their names.
    func contents() throws -> [String: Data?] {
        let names = try FileManager.default.subpathsOfDirectory(atPath: path)
        return Dictionary(
            uniqueKeysWithValues: names.map { ($0, FileManager.default.contents(atPath: "\(path)/\($0)")) })
    }
}
