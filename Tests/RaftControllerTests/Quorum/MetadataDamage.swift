import Base
import ClusterMetadata
import LogStorage
import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import RaftController

/// The kinds of files in the folder of the metadata log.
enum MetadataFile: Int, CaseIterable {
    case sealedSegment, activeSegment, offsetIndex, timeIndex, producerSnapshot, olderSnapshot, newestSnapshot
    case leaderEpochs, identity, electionState, electionCopy, committedOffset

    static let folder = "/data/__cluster_metadata-0/"

    var suffix: String {
        switch self {
        case .sealedSegment, .activeSegment: ".log"
        case .offsetIndex: ".index"
        case .timeIndex: ".timeindex"
        case .producerSnapshot: ".snapshot"
        case .olderSnapshot, .newestSnapshot: ".checkpoint"
        case .leaderEpochs: "/leader-epoch-checkpoint"
        case .identity: "/partition.metadata"
        case .electionState: "/quorum-state"
        case .electionCopy: "/.dmq_quorumstate"
        case .committedOffset: "/.dmq_committed"
        }
    }

    func path(on disk: SimulatedDisk) throws -> String {
        let isOlder = [.sealedSegment, .offsetIndex, .timeIndex, .olderSnapshot].contains(self)
        let paths = disk.metadataFiles.keys.filter { $0.hasSuffix(suffix) }.sorted()
        return try #require(paths.dropLast(isOlder ? 1 : 0).last, "no file for \(self)")
    }
}

enum FileDamage: CaseIterable {
    case offsetBit, lengthBit, epochBit, bodyBit, zeroedBlock, cut, missing, older, readError

    /// - Parameter earlier: the file's content some time ago.
    func apply(to path: String, on disk: SimulatedDisk, earlier: [UInt8] = []) throws {
        let bytes = try #require(disk.writtenBytes(path))
        let used = max((bytes.lastIndex { $0 != 0 } ?? 0) + 1, min(bytes.count, 8))
        func replace(with new: [UInt8]) throws {
            // The simulated disk traps where the kernel would send SIGBUS.
            if path.hasSuffix("index") { return disk.plant(path, new) }
            let file = try disk.mount().open(path, .readWrite)
            try file.truncate(to: Int64(new.count))
            if !new.isEmpty { try file.write([BufferSlice(IOBuffer(copying: new))], at: 0) }
            try file.sync(.full)
        }
        switch self {
        case .offsetBit: disk.flipBits(of: path, at: 7 % used, mask: [1])
        case .lengthBit: disk.flipBits(of: path, at: 10 % used, mask: [0x40])
        case .epochBit: disk.flipBits(of: path, at: 15 % used, mask: [0x20])
        case .bodyBit: disk.flipBits(of: path, at: used * 2 / 3, mask: [0x10])
        case .zeroedBlock:
            let start = used / 1024 * 512
            disk.flipBits(of: path, at: start, mask: Array(bytes[start..<min(start + 512, used)]))
        case .cut: try replace(with: Array(bytes.prefix(used / 2 + 1)))
        case .missing: try disk.mount().remove(path)
        case .older: try replace(with: earlier == bytes ? [] : earlier)
        case .readError: disk.makeUnreadable(path, used / 2..<used / 2 + 1)
        }
    }
}

extension SimulatedDisk {
    /// The files of the metadata log by their paths, without deleted segments.
    var metadataFiles: [String: [UInt8]] {
        let paths = allPaths.filter { $0.hasPrefix(MetadataFile.folder) && !$0.hasSuffix(".deleted") }
        return Dictionary(uniqueKeysWithValues: paths.map { ($0, writtenBytes($0) ?? []) })
    }
}

extension QuorumNode {
    var controller: Controller { get throws { try #require(process).controller } }

    /// Ends the process until `restartAt` is lowered.
    func stop(cleanly: Bool) {
        if cleanly, let process {
            process.controller.stop()
            process.manager.close()
            process.manager.store.markCleanShutdown()
        }
        kill()
        restartAt = .max
    }

    @discardableResult
    func scrub() throws -> MetadataLogIntegrity {
        var result: MetadataLogIntegrity?
        try controller.verifyMetadataLog { result = $0 }
        return try #require(result)
    }
}

extension QuorumSimulation {
    /// Three voters and an observer with some topics, no faults, no clients and no automatic snapshots.
    static func quiet() throws -> QuorumSimulation {
        let simulation = QuorumSimulation(seed: 1, observerCount: 1, snapshotByteCount: .max)
        simulation.isCalm = true
        try simulation.run(atMost: 5000) { simulation.checker.promises.value.topics.count > 2 }
        simulation.clients.isResting = true
        try simulation.awaitAgreement()
        return simulation
    }

    /// Runs until all nodes that are up are whole, and have synced and applied the leader's log.
    func awaitAgreement() throws {
        try run(atMost: 20_000) {
            guard let end = active?.process?.controller.endOffset else { return false }
            return nodes.filter { $0.restartAt != .max }.allSatisfy { node in
                guard let process = node.process, process.queue.pendingCount == 0 else { return false }
                let controller = process.controller
                return controller.committedOffset == end && controller.quorum.log.stableEndOffset == end
                    && controller.metadataLogIntegrity.damage == nil
            }
        }
    }

    /// Commits batches of which five fill a segment.
    func write(_ count: Int) throws {
        let controller = try #require(active).controller
        for _ in 0..<count {
            let value = "\(controller.endOffset)" + String(repeating: "x", count: 1400)
            let change = IncrementalAlterConfigurations([
                .init(.allBrokers, [.init(name: "filler", operation: .set, value: value)])
            ])
            controller.submit(change) { _ in }
            clock.advance(milliseconds: 2)
        }
        try awaitAgreement()
    }

    /// Gives all nodes two snapshots, and a sealed segment and an election after the newer one.
    /// - Returns: each node's files before that election.
    @discardableResult
    func fillFolders() throws -> [Int32: [String: [UInt8]]] {
        for _ in 0..<2 {
            try write(1)
            for node in nodes { node.process?.controller.writeSnapshot() }
        }
        try write(9)
        let earlier = Dictionary(uniqueKeysWithValues: nodes.map { ($0.id, $0.disk.metadataFiles) })
        try #require(active).controller.resign()
        try awaitAgreement()
        try write(2)
        for node in nodes { try node.process?.manager.checkpoint() }
        return earlier
    }
}
