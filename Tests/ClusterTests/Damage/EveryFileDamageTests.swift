import RecordFormat
import SimulationKit
import Testing

@testable import LogStorage

/// Node 1 stands for leaders, node 2 for followers, and node 3 keeps the intact copy.
@Suite("Every kind of file with every kind of damage", .serialized)
struct EveryFileDamageTests {
    /// A file of a partition. Each target gets a partition of its own.
    private struct Target {
        enum Place: CaseIterable { case first, lastSealed, active }

        let kind: StoredFile.Kind
        let place: Place
        let node: Int32

        static func all(isCompacted: Bool) -> [Target] {
            let kinds =
                isCompacted
                ? [.log, .offsetIndex, .purgedOffset]
                : StoredFile.Kind.ofPartitions.filter { $0 != .purgedOffset }
            return kinds.flatMap { kind in
                var places = [Place.first]
                if StoredFile.Kind.ofSegments.contains(kind), !isCompacted {
                    places = [.lastSealed, .active]
                }
                if kind == .log { places = Place.allCases }
                return places.flatMap { place in [1, 2].map { Target(kind: kind, place: place, node: $0) } }
            }
        }

        func file(among files: [StoredFile]) -> StoredFile? {
            let own = files.filter { $0.kind == kind }
            let active = files.last { $0.kind == .log }?.baseOffset ?? .zero
            switch place {
            case .first: return own.first
            case .lastSealed: return own.last { $0.baseOffset ?? .zero < active }
            case .active: return own.last { $0.baseOffset ?? .zero >= active }
            }
        }
    }

    /// A file as the damage has left it.
    private struct DamagedFile {
        let file: StoredFile
        let disk: SimulatedDisk
        let bytes: [UInt8]?
        let damage: FileDamage
        let label: String

        init?(_ file: StoredFile, on id: Int32, _ damage: FileDamage, _ cluster: ScriptedCluster) {
            disk = cluster.simulation.machine(id).disk
            guard let label = cluster.damage(file, on: id, damage) else { return nil }
            (self.file, self.damage, self.label) = (file, damage, label)
            bytes = disk.writtenBytes(file.path)
        }

        var remains: Bool {
            // A running node never reads its journal, and the lock file has no content.
            if file.kind == .journal || file.kind == .lock { return false }
            if damage == .readError { return disk.isUnreadable(file.path) }
            // A running node needs none of these.
            if damage == .missing, [.producerSnapshot, .cleanShutdown].contains(file.kind) { return false }
            return disk.writtenBytes(file.path) == bytes
        }
    }

    private func variant(_ state: ScriptedCluster.State, _ damage: FileDamage) -> Int {
        (ScriptedCluster.State.allCases.firstIndex(of: state) ?? 0) * 10
            + (FileDamage.allCases.firstIndex(of: damage) ?? 0)
    }

    private func fillTwoTopics(_ cluster: ScriptedCluster) throws -> ScriptedWriter {
        _ = try cluster.create("plain") + cluster.create("compacted", isCompacted: true)
        let writer = try ScriptedWriter(cluster)
        try writer.fill()
        return writer
    }

    /// An unreadable journal may have the only copy of records, so only an operator may remove it.
    private func removeAfterRefusal(_ journals: [DamagedFile], on id: Int32, _ cluster: ScriptedCluster) {
        // A journal that the crash has left with its header alone is not read.
        if journals.allSatisfy({ $0.bytes?.count ?? 0 < 2 * JournalFormat.blockByteCount }) { return }
        let server = cluster.simulation.machine(id)
        #expect(throws: (any Error).self) { _ = try SimulatedNode(server, cluster.simulation) }
        server.disk.crash(&cluster.simulation.random)
        for journal in journals {
            #expect(server.disk.isUnreadable(journal.file.path))
            server.disk.erase(journal.file.path)
        }
    }

    @Test("a log directory has exactly the kinds of files that are damaged here")
    func kinds() throws {
        try ScriptedCluster.run { cluster in
            _ = try fillTwoTopics(cluster)
            var files: [StoredFile] = []
            let unknown = { files.filter { $0.kind == nil }.map(\.path) }
            // Temporary files go away.
            try cluster.wait("\(unknown()) get a case in StoredFile.Kind") {
                files = cluster.files(on: 1)
                return unknown().isEmpty
            }
            try cluster.enter(.stopped)
            files += cluster.files(on: 1)
            #expect(unknown().isEmpty)
            #expect(
                Set(files.filter { $0.partition != nil }.compactMap(\.kind))
                    == Set(StoredFile.Kind.ofPartitions))
            #expect(
                Set(files.filter { $0.partition == nil }.compactMap(\.kind))
                    == Set(StoredFile.Kind.ofDirectories))
        }
    }

    @Test(
        "the files of a partition become whole", arguments: ScriptedCluster.State.allCases,
        FileDamage.allCases)
    func partitionFiles(_ state: ScriptedCluster.State, _ damage: FileDamage) throws {
        try damagePartitionFiles(state, damage)
    }

    @Test("the offset index of a compacted segment becomes whole after a cut between two entries")
    func indexCutBetweenEntries() throws { try damagePartitionFiles(.stopped, .cut, seed: 26_122_900_000) }

    private func damagePartitionFiles(
        _ state: ScriptedCluster.State, _ damage: FileDamage, seed: UInt64? = nil
    ) throws {
        try ScriptedCluster.run(variant: variant(state, damage), seed: seed) { cluster in
            let (plain, compacted) = (Target.all(isCompacted: false), Target.all(isCompacted: true))
            _ = try cluster.create("plain", count: plain.count)
            _ = try cluster.create("compacted", count: compacted.count, isCompacted: true)
            let targets = Array(zip(cluster.partitions, plain + compacted))
            let writer = try ScriptedWriter(cluster)
            var reader = ScriptedReader(writer)
            try writer.fill()
            try cluster.enter(state)
            let files = [1, 2].map { Dictionary(grouping: cluster.files(on: $0), by: \.partition) }
            var damaged: [DamagedFile] = []
            for (partition, target) in targets {
                guard let file = target.file(among: files[Int(target.node) - 1][partition] ?? []),
                    let made = DamagedFile(file, on: target.node, damage, cluster)
                else {
                    cluster.problems.append("\(partition) has nothing to damage for \(target)")
                    continue
                }
                damaged.append(made)
                reader.labels[partition] = made.label
            }
            try cluster.startAll()
            try cluster.awaitReplicas()
            // Consumers meet the damage on one node, and the scrubber has to find it on the other.
            let first = Int32(1 + (cluster.simulation.seed + cluster.simulation.seed / 10) % 2)
            try reader.read(cluster.partitions, on: first)
            try cluster.repair()
            // The older version of a compacted segment may only need another compaction.
            if damaged.contains(where: \.remains) { cluster.simulation.run(milliseconds: 1000) }
            cluster.problems += damaged.filter(\.remains).map { "not repaired: \($0.label)" }
            try reader.expectWhole()
            try writer.repeatLastBatch()
            try writer.write(["after the repair"])
            try cluster.expectNoMoreFindings()
            try reader.expectWhole()
        }
    }

    @Test(
        "the files of a log directory become whole", arguments: ScriptedCluster.State.allCases,
        FileDamage.allCases)
    func directoryFiles(_ state: ScriptedCluster.State, _ damage: FileDamage) throws {
        try ScriptedCluster.run(variant: variant(state, damage)) { cluster in
            let writer = try fillTwoTopics(cluster)
            var reader = ScriptedReader(writer)
            for kind in StoredFile.Kind.ofDirectories {
                if kind == (state == .stopped ? .journal : .cleanShutdown) { continue }
                if kind == .lock, damage != .missing { continue }
                // Damage to a journal can look like a torn write, and an election compares only two logs.
                for nodes: [Int32] in kind == .journal ? [[1], [2]] : [[1, 2]] {
                    try writer.write(["before \(kind)"])
                    try cluster.enter(state)
                    let damaged = nodes.flatMap { id in
                        cluster.files(on: id).filter { $0.kind == kind }.compactMap {
                            DamagedFile($0, on: id, damage, cluster)
                        }
                    }
                    if damaged.count < nodes.count { cluster.problems.append("no \(kind) to damage") }
                    for partition in cluster.partitions {
                        reader.labels[partition] = "\(damaged.map(\.label))"
                    }
                    if (kind, state, damage) == (.journal, .crashed, .readError) {
                        removeAfterRefusal(damaged, on: nodes[0], cluster)
                    }
                    try cluster.startAll()
                    for id in nodes { try reader.read(cluster.partitions, on: id) }
                    try cluster.repair()
                    cluster.problems += damaged.filter(\.remains).map { "not repaired: \($0.label)" }
                    try writer.repeatLastBatch()
                    try reader.expectWhole()
                }
            }
            try cluster.expectNoMoreFindings()
        }
    }
}
