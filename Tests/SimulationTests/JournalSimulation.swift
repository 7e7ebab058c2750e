import Base
import RecordFormat
import SimulationKit
import SystemIO

@testable import LogStorage

/// Several logs on two lanes and in two log directories, with journals so small that they fill up every few
/// appends. Random operations come from a seed, and each start compares the logs with their `JournalModel`.
final class JournalSimulation {
    struct Lane {
        let manager: LogManager
        let queue: SimulatedAppendQueue
    }

    let seed: UInt64
    var generator: SeededGenerator
    let disk: SimulatedDisk
    let census: Census
    private(set) var models: [JournalModel] = []
    private(set) var store: LogStore!
    private(set) var lanes: [Lane] = []
    /// Has the jobs of the journals' threads.
    private(set) var journalQueue: SimulatedAppendQueue?
    /// The checkpoint of each lane that other operations interrupt, and its next step.
    var checkpointRounds: [Int: (round: CheckpointRound, step: Int)] = [:]
    /// What the run has covered, by name.
    private(set) var counts: [String: Int] = [:]
    var nextNumber: UInt32 = 0
    /// An operation has thrown, because of a fault of the disk.
    var wasRefused = false
    private(set) var wasKilled = false

    /// Set if most processes keep their journals on a volume of their own.
    let volume: SimulatedJournalVolume?

    private let sink = RecordingLogSink()
    private let options: JournalOptions
    private let recycleByteCount: Int64
    private let bug: PlantedJournalBug?
    private var steps: [String] = []

    private static let directoryPaths = ["/a", "/b"]
    private static let logCount = 6

    init(
        seed: UInt64, place: JournalPlace = .inside, bug: PlantedJournalBug? = nil,
        trace: OperationTrace? = nil
    ) throws {
        self.seed = seed
        volume = place == .apart ? SimulatedJournalVolume() : nil
        self.bug = bug
        var generator = SeededGenerator(seed: seed)
        disk = SimulatedDisk(seed: generator.next(), trace: trace)
        census = Census(disk)
        options = Self.smallOptions(&generator)
        recycleByteCount = generator.chance(2, in: 3) ? 1 << 20 : 0
        self.generator = generator
        for number in 0..<Self.logCount {
            // Most logs share a lane, so that its frames have entries of several logs.
            models.append(
                JournalModel(
                    TopicPartition(topic: "events", partition: Int32(number)), laneIndex: number < 4 ? 0 : 1,
                    settings: drawSettings(), topicID: TopicID(newID())))
        }
        try restart { _ in 0 }
    }

    deinit { abandonLogs() }

    static func smallOptions(_ generator: inout SeededGenerator) -> JournalOptions {
        var options = JournalOptions()
        options.demandCount = generator.chance(1, in: 6) ? 1 : 0
        options.bulkByteCount = 1024 << Int(generator.next() % 4)
        options.frameByteCount = 8 << 10
        options.growthByteCount = 36 << 10
        options.zeroedByteCount = generator.chance(1, in: 2) ? 16 << 10 : 0
        (options.overlapNanoseconds, options.volumeFactor) = (0, 1)
        options.maximumByteCount = options.growthByteCount * Int(1 + generator.next() % 3)
        options.writeBackByteCount = 1024 << Int(generator.next() % 4)
        options.tailByteCount = options.writeBackByteCount / 2
        (options.tailAgeNanoseconds, options.tailPauseNanoseconds) = (20_000_000, 5_000_000)
        return options
    }

    private func drawSettings() -> LogConfiguration {
        var settings = LogConfiguration()
        settings.segmentByteCount = 2000 + draw(4000)
        settings.indexIntervalByteCount = draw(512)
        settings.fileDeleteDelayMilliseconds = 0
        settings.preallocatesSegments = generator.chance(3, in: 4)
        settings.retentionByteCount = 1500
        settings.retentionMilliseconds = -1
        settings.minimumCleanableDirtyRatio = 0
        if generator.chance(1, in: 3) { settings.cleanupPolicy = .compact }
        return settings
    }

    func draw(_ limit: Int) -> Int { Int(generator.next() % UInt64(limit)) }

    func newID() -> UniqueID { UniqueID(high: generator.next(), low: generator.next()) }

    func note(_ step: String) { steps.append(step) }

    func count(_ what: String, _ amount: Int = 1) { counts[what, default: 0] += amount }

    func fail(_ message: String) -> SimulationFailure {
        SimulationFailure(
            description: "seed \(seed): \(message)\nlast steps: \(steps.suffix(60).joined(separator: "; "))\n"
                + "last log lines: \(sink.lines.suffix(8).map(\.text).joined(separator: "\n"))")
    }

    func check(_ condition: Bool, _ message: @autoclosure () -> String) throws {
        if !condition { throw fail(message()) }
    }

    func compare(_ model: JournalModel, with log: PartitionLog?, promised: Int64) throws {
        if let difference = try model.compare(with: log, promised: promised) { throw fail(difference) }
    }

    // MARK: Disks that fail

    var offlinePaths: [String] { store.directories.map(\.directory).filter { $0.failure != nil }.map(\.path) }

    var isTroubled: Bool {
        wasRefused || wasKilled || disk.hasLostPower || store.lacksRoom || !offlinePaths.isEmpty
    }

    /// Runs operations until one meets a fault. Appends and completions then go on for a while, because a
    /// wrong acknowledgement would come after the fault.
    func operate(_ stepCount: Int) throws {
        for _ in 0..<stepCount where !isTroubled { try attempt(step) }
        for _ in 0..<20 where isTroubled && !disk.hasLostPower { try attempt(traffic) }
    }

    private func attempt(_ operation: () throws -> Void) throws {
        do {
            try operation()
        } catch let failure as SimulationFailure {
            throw failure
        } catch {
            try check(disk.hasFaults, "refused on a working disk: \(error)")
            note("refused: \(error)")
            wasRefused = true
        }
    }

    /// A full disk has room again: the logs hold what they held, and go on without a restart.
    func resumeWithRoom() throws {
        // A write on another thread may have failed without its log knowing yet.
        for log in models.compactMap(\.log) where !log.writer.executor.mayBlock { try? log.writer.drain() }
        note("room again")
        disk.liftFaults()
        wasRefused = false
        checkpointRounds = [:]
        store.watchDirectories()
        for lane in lanes {
            lane.manager.retryDeletions()
            lane.manager.lane.flush()
        }
        for model in models {
            // A new log that has got no files is given up.
            if model.log?.isClosed == true, model.writtenOffset == 0 { model.detach() }
            lanes[model.laneIndex].manager.cancelMove(of: model.partition)
            guard let log = model.log else { continue }
            try log.syncNow()
            try compare(model, with: log, promised: model.writtenOffset)
            model.noteEnd()
        }
        for model in models where model.log == nil { try create(model) }
    }

    // MARK: Ends of the process

    /// Operations, and one of the ways in which a process ends.
    func live() throws {
        switch draw(8) {
        case 0:
            try operate(20 + draw(100))
            try stopInOrder()
        case 1:
            try operate(20 + draw(100))
            try kill()
        case 2:
            planKill(atChange: 1 + draw(300))
            try operate(20 + draw(100))
            try kill()
        case 3, 4:
            try operate(20 + draw(100))
            try crash(startsLosingPowerAt: generator.chance(1, in: 3) ? 1 + draw(30) : nil)
        default:
            disk.install(.losingPower(atChange: 1 + draw(300)))
            try operate(20 + draw(100))
            close()
            try crash()
        }
    }

    func close() {
        guard !isTroubled else { return }
        note("close")
        for lane in lanes where seed % 2 == 1 { lane.manager.ownSyncLimit = 0 }
        for lane in lanes { lane.manager.close() }
        store.markCleanShutdown()
    }

    private func stopInOrder() throws {
        close()
        // A volume that was given up keeps its files, but no log directory may depend on them.
        let wasGivenUp = !sink.lines(containing: "journal volume cannot be used").isEmpty
        let left = wasGivenUp ? journalPaths : pathsOfJournalFiles
        try check(left.isEmpty, "an orderly stop has left \(left)")
        disk.crash(&generator)
        try leaveProcess()
        try restart { _ in .max }
        try check(store.cleanShutdown != nil, "a clean stop was not recognised")
        count("orderly stops")
    }

    /// Kills the process in the middle of an operation. All that it does afterwards fails.
    func planKill(atChange change: Int) {
        // A plan that never strikes restarts the count of changes, and allows refusals.
        disk.install(.failing(change: .max))
        disk.beforeOperation = { [unowned self] _, _ in
            guard !wasKilled, disk.changeCount >= change else { return }
            wasKilled = true
            disk.killProcesses(&generator)
        }
    }

    func kill() throws {
        note("kill")
        disk.beforeOperation = nil
        // A failed sync loses written records too.
        let keepsWritten = wasKilled || offlinePaths.isEmpty
        disk.liftFaults()
        disk.killProcesses(&generator)
        try leaveProcess()
        try restart { keepsWritten ? $0.offsetAfterKill : $0.syncedOffset }
        count("kills")
    }

    /// - Parameter change: the power is lost again at this change of the next start.
    /// - Returns: whether that start had so many changes.
    @discardableResult
    func crash(mode: CrashMode? = nil, startsLosingPowerAt change: Int? = nil) throws -> Bool {
        disk.liftFaults()
        note("crash (\(disk.crash(&generator, mode: change == nil ? mode : nil)))")
        try leaveProcess()
        var wasInterrupted = false
        if let change {
            disk.install(.losingPower(atChange: change))
            _ = try? start()
            wasInterrupted = disk.hasLostPower
            disk.liftFaults()
            note("crash at change \(change) of the start (\(disk.crash(&generator, mode: mode)))")
            try leaveProcess()
        }
        try restart { $0.syncedOffset }
        return wasInterrupted
    }

    private func abandonLogs() {
        for lane in lanes {
            for log in lane.manager.all { log.abandon() }
            for move in lane.manager.moves.values { move.future.abandon() }
        }
    }

    /// Releases a dead process's objects, with any I/O in flight, and checks that nothing retains them.
    private func leaveProcess() throws {
        countStatistics()
        count("lost tails", models.count { $0.log?.writer.durability.hasTail == true })
        abandonLogs()
        for model in models { model.detach() }
        checkpointRounds = [:]
        lanes = []
        journalQueue = nil
        volume?.endProcess()
        store = nil
        wasRefused = false
        wasKilled = false
        let held = census.heldOfProcesses
        try check(held.isEmpty, "of a process that has ended, something is still held: \(held)")
        try countJournalContents()
    }

    // MARK: Starts

    /// Opens the directories, which replays their journals, and recovers the logs.
    private func start() throws -> [RecoveredPartition] {
        let fileSystem = disk.mount()
        census.note(fileSystem, "file system")
        var configuration = LogStoreConfiguration(directoryPaths: Self.directoryPaths)
        configuration.recycleByteCount = recycleByteCount
        // The setting comes and goes, also after a crash.
        if volume != nil, nextNumber == 0 || generator.chance(4, in: 5) {
            configuration.journalPath = SimulatedJournalVolume.path
        } else {
            volume?.mayLackRecord = true
        }
        if seed % 5 == 4 { configuration.openSegmentLimit = 12 }
        store = try LogStore(
            configuration, fileSystem: fileSystem, timeSource: disk.clock,
            logger: Logger(component: "test", minimumLevel: .info, sink: sink), newID: { newID() })
        census.note(store, "store")
        let journals = makeJournals(fileSystem)
        lanes = (0..<2).map { _ in makeLane(fileSystem, journals) }
        let known = models.map { ($0.settings, $0.topicID) }
        let strayID = newID()
        return store.recoverLogs(
            choosing: { partition, found in
                let (settings, topicID) = known[Int(partition.partition)]
                return found ?? topicID == topicID
                    ? .open(settings, topicID) : .setAside(reason: "other topic")
            }, newID: { strayID }, run: { jobs in for job in jobs { job() } })
    }

    private func makeJournals(_ fileSystem: SimulatedFileSystem) -> Journals {
        let queue = SimulatedAppendQueue(fileSystem, seed: generator.next())
        journalQueue = queue
        let makeRunner = SimulatedJobRunner.maker(queue) { [unowned self] runner in
            runner.runOthers = { [unowned self] in runAnything() }
            volume?.add(runner)
            runner.perform = { [bug] job in
                if let frame = job as? JournalFrame { try? bug?.plant(in: frame, fileSystem) }
                job.perform()
            }
        }
        return Journals(
            options: options, tailByteCount: seed % 4 == 3 ? 5000 : 1 << 20, makeRunner: makeRunner)
    }

    /// Lets the journals' threads or a lane take a step.
    /// - Returns: false if all are idle.
    @discardableResult
    func runAnything() -> Bool {
        journalQueue?.step() == true || lanes.contains { $0.manager.lane.poll(waitNanoseconds: nil) > 0 }
            || passTimeForHungJob()
    }

    /// Only the watch of each second can end a wait for a volume that hangs.
    private func passTimeForHungJob() -> Bool {
        guard volume?.takeSecondOfPatience() == true else { return false }
        watchAfter(seconds: 1)
        return true
    }

    func watchAfter(seconds: UInt64) {
        disk.clock.advance(nanoseconds: seconds * 1_000_000_000)
        let hadTrouble = store.journalVolume?.status.trouble != nil
        store.watchDirectories()
        if volume?.hangs == false { store.journalVolume?.watch() }
        if !hadTrouble, store.journalVolume?.status.trouble != nil { count("journals given up") }
    }

    private func makeLane(_ fileSystem: SimulatedFileSystem, _ journals: Journals) -> Lane {
        let queue = SimulatedAppendQueue(fileSystem, seed: generator.next())
        queue.threadUse = bug == nil ? DiskThreadUse.allCases[Int(seed % 3)] : .none
        var used: any AppendQueue = queue
        if bug == .earlyReuse { used = BuggyAppendQueue(queue) }
        let lane = LogLane(queue: used, timeSource: disk.clock, journals: journals)
        census.note(queue, "queue")
        census.note(lane, "lane")
        return Lane(manager: LogManager(store: store, lane: lane), queue: queue)
    }

    /// Starts a new process and compares what it finds with the models.
    /// - Parameter promised: the offset below which a log must have its records.
    private func restart(promised: (JournalModel) -> Int64) throws {
        let recovered = try start()
        try check(store.onlineDirectories.count == 2, "a directory was not opened")
        for model in models {
            let found = recovered.first { $0.opening.partition == model.partition }
            let log = try found.map { try lanes[model.laneIndex].manager.adopt($0) }
            try check(log == nil || !model.isDeleted, "the deleted log \(model.partition) has returned")
            try compare(model, with: log, promised: promised(model))
            if let log { attach(log, to: model) } else { try create(model) }
        }
        for text in ["damaged", "discarded"] {
            let lines = sink.lines(containing: text)
            try check(lines.isEmpty, "false damage: \(lines)")
        }
        try checkVolumeIsClear()
        try check(pathsOfJournalFiles.isEmpty, "a start has left \(pathsOfJournalFiles)")
        sink.removeAll()
    }

    /// No crash may leave a journal that health would report.
    private func checkVolumeIsClear() throws {
        guard let volume else { return }
        store.journalVolume?.watch()
        let status = store.journalVolume?.status ?? .init()
        try check(status.trouble == nil, "the volume has trouble: \(status)")
        try check(status.leftOverPaths.isEmpty || volume.mayLackRecord, "journals are left over: \(status)")
        guard exchange(&volume.mayLackRecord, with: false) else { return }
        for path in pathsOfJournalFiles where path.hasPrefix(SimulatedJournalVolume.path) { disk.erase(path) }
    }

    func attach(_ log: PartitionLog, to model: JournalModel) {
        model.attach(log)
        census.note(log, "log")
        census.note(log.writer, "writer")
        census.note(log.writer.durability, "durability")
        census.note(log.writer.executor, "executor")
        if let journaled = log.writer.durability.journaled {
            census.note(journaled.journal.shared, "journal")
        }
    }

    // MARK: Coverage

    private var pathsOfJournalFiles: [String] { disk.allPaths.filter { $0.contains("dmq-journal") } }

    /// The journals and links that a start would replay.
    private var journalPaths: [String] {
        pathsOfJournalFiles.filter {
            LogLayout.isJournal(LogLayout.name(of: $0)) && !$0.hasPrefix(SimulatedJournalVolume.path)
        }
    }

    private func countStatistics() {
        count("returns to the volume", sink.lines(containing: "journal volume works again").count)
        count("evictions", store?.fileBudget.evictionCount ?? 0)
        for (_, statistics) in lanes.flatMap(\.manager.lane.journalStatistics) {
            count("entries", statistics.entryCount)
            count("overflows", statistics.overflowCount)
            count("journal checkpoints", statistics.checkpointCount)
            if statistics.fileByteCount > options.growthByteCount { count("grown journals") }
        }
    }

    /// Notes what the next replay will meet.
    private func countJournalContents() throws {
        for path in journalPaths {
            let contents = try JournalContents(at: path, disk.mount())
            if case .link(let link) = try JournalLink.read(path, disk.mount()), link.mark.syncedSequence > 0 {
                count("marked links")
            }
            if contents.tornSequence != nil { count("overtaken frames") }
            let positions = contents.liveFrames.map(\.position)
            if positions != positions.sorted() { count("replays around the end") }
            for entry in try contents.liveFrames.flatMap({ try contents.entries(of: $0) }) {
                count("replayed \(entry.kind)")
                let log = LogLayout.path(LogLayout.parent(of: path), LogLayout.directoryName(entry.partition))
                let name = LogLayout.fileName(.log, entry.segmentBaseOffset)
                guard let segment = disk.writtenBytes(LogLayout.path(log, name)) else { continue }
                let batches = entry.batches.bytes.withUnsafeBytes { Array($0) }
                if !segment.dropFirst(Int(entry.position)).starts(with: batches) { count("restored entries") }
            }
        }
    }
}
