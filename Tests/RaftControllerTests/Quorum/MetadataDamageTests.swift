import Base
import ClusterMetadata
import LogStorage
import RaftConsensus
import RecordFormat
import SimulationKit
import SimulationSeeds
import SystemIO
import Testing

@testable import RaftController

@Suite("Damage in the metadata log")
struct MetadataDamageTests {
    enum Role: CaseIterable { case leader, voter, observer }
    enum Moment: CaseIterable { case running, stopped, killed }

    private func node(_ role: Role, _ simulation: QuorumSimulation) throws -> QuorumNode {
        let leader = try #require(simulation.active)
        return role == .leader ? leader : simulation.nodes[role == .voter ? Int(leader.id) % 3 : 3]
    }

    /// Whether a crash or retention can leave the same files, so that the node must raise no alarm.
    private func isInnocent(_ file: MetadataFile, _ damage: FileDamage, _ moment: Moment) -> Bool {
        switch file {
        case .committedOffset: true
        case .electionCopy: moment != .running
        case .producerSnapshot: moment != .running || damage == .missing
        case .olderSnapshot: damage == .missing
        case .newestSnapshot: damage == .missing && moment != .running
        // An index may have fewer entries.
        case .offsetIndex, .timeIndex: damage == .older
        default: false
        }
    }

    @Test(
        "each kind of damage to each kind of file is named and repaired", arguments: MetadataFile.allCases,
        Seeds.range(1))
    func everyKind(file: MetadataFile, seed: UInt64) throws {
        let simulation = try QuorumSimulation.quiet()
        for (row, moment) in Moment.allCases.enumerated() {
            for (column, damage) in FileDamage.allCases.enumerated() {
                // Three seeds in a row give each case to each role.
                let role = Role.allCases[(row + column + file.rawValue + Int(seed % 3)) % 3]
                let context: Comment = "\(damage) while the \(role) is \(moment)"
                let earlier = try simulation.fillFolders()
                let victim = try node(role, simulation)
                let image = try victim.controller.image
                let log = try victim.controller.quorum.log.log
                let offsets = log.logStartOffset.rawValue..<log.logEndOffset.rawValue
                simulation.sink.removeAll()
                if moment != .running { victim.stop(cleanly: moment == .stopped) }
                let path = try file.path(on: victim.disk)
                let before = epochs(of: offsets, in: path, victim.disk)
                try damage.apply(to: path, on: victim.disk, earlier: earlier[victim.id]?[path] ?? [])
                // The epoch file may say anything about offsets before the log start.
                let isHarmless = before != nil && epochs(of: offsets, in: path, victim.disk) == before
                if moment == .running { try victim.scrub() }
                victim.restartAt = 0
                try simulation.awaitAgreement()
                let alarms = simulation.sink.lines(containing: "metadata log damaged")
                let mayBeSilent = isHarmless || isInnocent(file, damage, moment)
                #expect(alarms.count == 1 || alarms.isEmpty && mayBeSilent, context)
                let status = try victim.controller.metadataLogIntegrity
                #expect(try victim.scrub() == status && status.foundCount == status.repairedCount, context)
                #expect(try stored(on: victim) == image, context)
                let unknown = victim.disk.metadataFiles.keys.filter { path in
                    !MetadataFile.allCases.contains { path.hasSuffix($0.suffix) }
                }
                #expect(unknown == [], "add these files to MetadataFile")
            }
        }
    }

    @Test(
        "under load, crashes and network faults, only the damaged voter raises alarms, and nothing is lost",
        arguments: Seeds.range(debug: 1, release: 4))
    func underFaults(seed: UInt64) throws {
        let simulation = QuorumSimulation(seed: seed)
        simulation.keepsVoters = true
        let victim = simulation.nodes[0]
        var generator = SeededGenerator(seed: seed)
        // An I/O error that a write meets first takes the log directory offline.
        let kinds = FileDamage.allCases.filter { $0 != .readError }
        for round in 1...60 {
            victim.restartAt = 0
            try simulation.run(100)
            if round % 5 == 0, let process = victim.process {
                while process.queue.pendingCount > 0 { process.queue.step() }
                let paths = victim.disk.metadataFiles.filter { !$0.value.isEmpty }.keys.sorted()
                // Earlier damage, or its repair, may have left no file with content.
                if let path = paths.randomElement(using: &generator) {
                    let damage = try #require(kinds.randomElement(using: &generator))
                    try damage.apply(to: path, on: victim.disk)
                }
            }
            for node in simulation.nodes where node.process != nil { try node.scrub() }
        }
        (simulation.isCalm, simulation.clients.isResting) = (true, true)
        // A scrub does nothing during a repair, so damage may be left for a second one.
        try simulation.awaitAgreement()
        try victim.scrub()
        try simulation.awaitAgreement()
        let alarms = simulation.sink.lines(containing: "metadata log damaged")
        #expect(!alarms.isEmpty && alarms == simulation.sink.lines(containing: "[1]", "metadata log damaged"))
        simulation.sink.removeAll()
        simulation.clients.isResting = false
        try simulation.settle()
    }

    /// The epochs that a file gives these offsets; nil if it is no readable epoch file.
    private func epochs(of offsets: Range<Int64>, in path: String, _ disk: SimulatedDisk) -> [LeaderEpoch?]? {
        guard path.hasSuffix(MetadataFile.leaderEpochs.suffix), !disk.isUnreadable(path),
            let bytes = disk.writtenBytes(path), let cache = try? LeaderEpochCache(parsing: bytes, path: path)
        else { return nil }
        return offsets.map { cache.epoch(for: Offset($0)) }
    }

    private func stored(on node: QuorumNode) throws -> MetadataImage {
        let log = try node.controller.quorum.log
        var (loaded, delta) = (try log.load(), MetadataDelta())
        try log.replay(into: &loaded, upTo: log.log.logEndOffset, noting: &delta)
        return loaded.image
    }

    @Test(
        "a voter that has lost committed records helps no node without them to lead",
        arguments: [FileDamage.bodyBit, .cut, .missing], [false, true])
    func withheldVote(damage: FileDamage, cleanly: Bool) throws {
        let simulation = try QuorumSimulation.quiet()
        let (holder, victim) = (try node(.leader, simulation), try node(.voter, simulation))
        let behind = simulation.nodes[Int(victim.id) % 3]
        behind.stop(cleanly: true)
        try simulation.write(3)
        let image = try holder.controller.image
        for node in [holder, victim] { node.stop(cleanly: cleanly) }
        try damage.apply(to: try MetadataFile.activeSegment.path(on: victim.disk), on: victim.disk)
        // The restriction outlasts a restart, and damage to its own record.
        for round in 0..<3 {
            if round == 2 {
                try FileDamage.bodyBit.apply(to: MetadataFile.folder + ".dmq_repair", on: victim.disk)
            }
            for node in [victim, behind] { node.restartAt = 0 }
            try simulation.run(2000)
            #expect(try simulation.active == nil && victim.controller.metadataLogIntegrity.damage != nil)
            victim.stop(cleanly: cleanly)
        }
        #expect(damage == .missing || victim.disk.allPaths.contains { $0.hasSuffix(".damaged") })
        for node in [victim, holder] { node.restartAt = 0 }
        try simulation.awaitAgreement()
        #expect(try stored(on: victim) == image)
    }

    @Test("a voter remembers what it has lost if the power fails at any step of the salvage")
    func interruptedSalvage() throws {
        let simulation = try QuorumSimulation.quiet()
        for change in 1... {
            try simulation.fillFolders()
            let victim = try node(.voter, simulation)
            let (image, end) = (try victim.controller.image, try victim.controller.endOffset)
            victim.stop(cleanly: change % 2 == 0)
            try FileDamage.bodyBit.apply(
                to: try MetadataFile.sealedSegment.path(on: victim.disk), on: victim.disk)
            victim.disk.install(.losingPower(atChange: change))
            try? victim.start()
            let wasInterrupted = victim.disk.hasLostPower
            victim.crash()
            victim.disk.liftFaults()
            victim.restartAt = 0
            try victim.start()
            let former = try #require(try victim.controller.quorum.log.formerEnd, "at change \(change)")
            #expect(Offset(raft: former.offset) >= end, "at change \(change)")
            try simulation.awaitAgreement()
            #expect(try stored(on: victim) == image && victim.scrub().foundCount == 1, "at change \(change)")
            if !wasInterrupted { return #expect(change > 20) }
        }
    }

    @Test("a verification on another thread is repeated if the node changes its files meanwhile")
    func overtakenVerification() throws {
        let simulation = try QuorumSimulation.quiet()
        try simulation.fillFolders()
        let controller = try node(.voter, simulation).controller
        let jobs = Box<[(work: () -> Void, then: () -> Void)]>([])
        var results: [MetadataLogIntegrity] = []
        let submit: FileWorker.Submit = { _, work, then in jobs.value.append((work, then)) }
        controller.verifyMetadataLog(on: submit) { results.append($0) }
        try simulation.fillFolders()
        for _ in 0..<2 {
            try #require(jobs.value.count == 1)
            let job = jobs.value.removeLast()
            job.work()
            job.then()
        }
        #expect(results == [MetadataLogIntegrity()])
    }

    @Test(
        "one intact voter repairs two stopped ones, and running nodes repair themselves",
        arguments: [false, true])
    func several(areRunning: Bool) throws {
        let simulation = try QuorumSimulation.quiet()
        try simulation.fillFolders()
        let image = try simulation.nodes[0].controller.image
        if !areRunning { for node in simulation.nodes { node.stop(cleanly: true) } }
        for node in simulation.nodes.dropFirst(areRunning ? 0 : 1) {
            let file: MetadataFile = node.id == 2 ? .activeSegment : .sealedSegment
            try FileDamage.cut.apply(to: try file.path(on: node.disk), on: node.disk)
            if areRunning { try node.scrub() }
        }
        for node in simulation.nodes { node.restartAt = 0 }
        try simulation.awaitAgreement()
        for node in simulation.nodes { #expect(try stored(on: node) == image) }
    }

    @Test(
        "a leader finds damage in what it is about to send",
        arguments: [MetadataFile.sealedSegment, .newestSnapshot],
        [FileDamage.offsetBit, .epochBit, .bodyBit, .readError])
    func serving(file: MetadataFile, damage: FileDamage) throws {
        let simulation = try QuorumSimulation.quiet()
        let observer = try node(.observer, simulation)
        observer.stop(cleanly: true)
        try simulation.fillFolders()
        let leader = try node(.leader, simulation)
        try damage.apply(to: try file.path(on: leader.disk), on: leader.disk)
        observer.restartAt = 0
        try simulation.awaitAgreement()
        #expect(try leader.controller.metadataLogIntegrity.repairedCount == 1)
        #expect(try observer.scrub().foundCount == 0)
    }

    @Test("a replay that meets damage continues after the repair")
    func replaying() throws {
        let simulation = try QuorumSimulation.quiet()
        try simulation.fillFolders()
        let victim = try node(.voter, simulation)
        victim.kill()
        try victim.start()
        try FileDamage.bodyBit.apply(
            to: try MetadataFile.sealedSegment.path(on: victim.disk), on: victim.disk)
        try simulation.awaitAgreement()
        #expect(try victim.controller.metadataLogIntegrity.repairedCount == 1)
    }

    @Test(
        "a node returns without its whole folder, or without both election files", arguments: Role.allCases,
        ["", "state"])
    func manyMissing(role: Role, suffix: String) throws {
        let simulation = try QuorumSimulation.quiet()
        let victim = try node(role, simulation)
        let image = try victim.controller.image
        victim.stop(cleanly: true)
        for path in victim.disk.metadataFiles.keys where path.hasSuffix(suffix) {
            try victim.disk.mount().remove(path)
        }
        victim.restartAt = 0
        try simulation.awaitAgreement()
        #expect(try stored(on: victim) == image)
    }

    // MARK: The only voter

    private func loneVoter(snapshots: Bool) throws -> (ControllerFixture, ControllerFixture.Process) {
        let fixture = ControllerFixture()
        fixture.settings.segmentByteCount = 1000
        let process = try fixture.start()
        for number in 0..<12 {
            _ = try process.run(CreateTopics(topics: [.init(name: "t\(number)")]))
            if snapshots, number == 1 || number == 10 { process.controller.writeSnapshot() }
        }
        return (fixture, process)
    }

    @Test(
        "the only voter refuses to start without records, and changes no file",
        arguments: [MetadataFile.sealedSegment, .activeSegment], FileDamage.allCases)
    func refusal(file: MetadataFile, damage: FileDamage) throws {
        let (fixture, _) = try loneVoter(snapshots: false)
        try damage.apply(to: try file.path(on: fixture.disk), on: fixture.disk)
        let files = fixture.disk.metadataFiles
        let error = #expect(throws: MetadataLogError.self) { try fixture.restart() }
        #expect(error?.description.contains("is damaged, and no other voter") == true)
        #expect(fixture.disk.metadataFiles == files)
    }

    @Test("the only voter repairs its log from memory, also if the power fails after the snapshot")
    func fromMemory() throws {
        for change in 1... {
            let (fixture, process) = try loneVoter(snapshots: false)
            try process.manager.checkpoint()
            try FileDamage.bodyBit.apply(
                to: try MetadataFile.sealedSegment.path(on: fixture.disk), on: fixture.disk)
            fixture.disk.install(.losingPower(atChange: change))
            process.controller.verifyMetadataLog { _ in }
            process.settle()
            guard fixture.disk.hasLostPower else {
                #expect(process.controller.isActive && change > 20)
                return #expect(process.controller.metadataLogIntegrity.repairedCount == 1)
            }
            var generator = SeededGenerator(seed: UInt64(change))
            fixture.crash(&generator)
            fixture.disk.liftFaults()
            guard fixture.disk.allPaths.contains(where: { $0.hasSuffix(".checkpoint") }) else {
                #expect(throws: MetadataLogError.self, "at change \(change)") { try fixture.start() }
                continue
            }
            #expect(try fixture.start().controller.image.topics.count == 12, "at change \(change)")
        }
    }

    @Test("a scrub keeps one entry for many batches, and still finds a wrong epoch between them")
    func extents() throws {
        let fixture = ControllerFixture()
        let process = try fixture.start()
        for number in 0..<50 { _ = try process.run(CreateTopics(topics: [.init(name: "t\(number)")])) }
        try process.manager.checkpoint()
        let (folder, end) = (process.log.folder, process.log.log.logEndOffset)
        let expected = MetadataExpectation(process.log, upTo: end, snapshot: nil)
        let intact = try MetadataInspection.confirmed(folder, expected)
        #expect(intact.faults == [])
        #expect(intact.scan.extents.map(\.offsets) == [Offset.zero..<end])

        var epochs = try #require(try DerivedFiles.leaderEpochs(in: folder))
        epochs.assign(LeaderEpoch(9), Offset(end.rawValue / 2))
        try epochs.write(to: folder.path(LogLayout.leaderEpochCheckpoint), folder.fileSystem)
        let cause = try MetadataInspection.confirmed(folder, expected).cause
        #expect(cause == "leader-epoch-checkpoint is missing or does not match the log")
    }

    @Test("nothing is deleted behind a damaged snapshot")
    func prefix() throws {
        let (fixture, process) = try loneVoter(snapshots: true)
        let (start, older) = (
            process.log.log.logStartOffset, try MetadataFile.olderSnapshot.path(on: fixture.disk)
        )
        try FileDamage.bodyBit.apply(
            to: try MetadataFile.newestSnapshot.path(on: fixture.disk), on: fixture.disk)
        process.controller.writeSnapshot()
        process.controller.maintain()
        #expect(process.log.log.logStartOffset == start && fixture.disk.writtenBytes(older) != nil)
        #expect(process.controller.metadataLogIntegrity.repairedCount == 1)
    }

    @Test("the only voter starts from an older copy of its folder")
    func restoredCopy() throws {
        let (fixture, process) = try loneVoter(snapshots: false)
        let copy = fixture.disk.metadataFiles
        _ = try process.run(CreateTopics(topics: [.init(name: "later")]))
        try process.manager.checkpoint()
        for path in fixture.disk.metadataFiles.keys { try process.fileSystem.remove(path) }
        for (path, bytes) in copy { fixture.disk.plant(path, bytes) }
        #expect(try fixture.restart().controller.image.topics.count == 12)
    }
}
