internal import Base
internal import RecordFormat
internal import SystemIO

/// Copies the live entries of a log directory's journals back into their segments, before any log is opened.
///
/// It syncs the segments and then removes the journals, so a crash in between only repeats the work. It never
/// creates a file: a segment's name is durable before its first record is acknowledged, so a missing segment
/// was deleted. Entries that cannot be replayed are set aside, and so is a damaged journal.
struct JournalReplay: Sendable {
    let directory: LogDirectory
    /// The inventory, whose log start offsets show which segments retention has deleted.
    var inventory = SmallFile.missing
    /// See `LogStoreConfiguration.lostJournalNames`.
    var lostNames: [String] = []

    /// For each log with entries, the offset below which its records may have been acknowledged as durable.
    typealias DurableEnds = [TopicPartition: Offset]

    typealias Run = ([@Sendable () -> Void]) -> Void

    /// What a log's segments have where its entries belong. The worst finding counts.
    private enum Finding: Comparable { case complete, incomplete, foreign }

    /// The segments that are read, written and synced side by side.
    private static let jobCount = JournalCheckpoint.largestGroupSize
    /// About this much of a segment is compared at a time.
    private static let runByteCount: Int64 = 64 << 10

    private var fileSystem: any FileSystem { directory.fileSystem }
    private var logger: Logger { directory.logger.named("journal") }

    /// - Parameters:
    ///   - wasShutDownCleanly: dmq removes its journals before it marks a directory as clean. If there is one
    ///     nevertheless, Kafka or an earlier release has used the directory since.
    ///   - run: runs jobs, side by side if it can, and returns when all have ended.
    func run(wasShutDownCleanly: Bool, _ run: Run) throws -> DurableEnds {
        let names = try fileSystem.contents(ofDirectory: directory.path)
        let paths = names.filter { $0.kind == .regular && LogLayout.isJournal($0.name) }
            .map { LogLayout.path(directory.path, $0.name) }.sorted()
        // With a volume, its survey removes these together with their journals.
        for name in JournalLink.unusedNames(among: names) where directory.journalFolder == nil {
            try JournalLink.forget(name, in: directory)
        }
        if paths.isEmpty, !names.contains(where: { $0.name == LogLayout.journalFence }) { return [:] }
        guard !paths.isEmpty else {
            // An earlier release replays the journal, and leaves the fence.
            let stored = inventory.bytes.flatMap { InventoryFile(parsing: $0) }
            let hasEarlierReleaseRun = stored != nil && stored?.stage == nil
            if !wasShutDownCleanly, !hasEarlierReleaseRun { try reportMissingJournal() }
            try remove([], [:])
            return [:]
        }
        return try wasShutDownCleanly ? discard(paths) : replay(paths, run)
    }

    private func discard(_ paths: [String]) throws -> DurableEnds {
        logger.log(
            .warn, "journals discarded: another broker has used the directory since they were written",
            [LogField("path", directory.path)])
        try consume(paths) { path, read in
            if try !setAsideSkipped(try? read()) { try setAsideDamaged(path) }
        }
        return [:]
    }

    private func replay(_ paths: [String], _ run: Run) throws -> DurableEnds {
        var ends = DurableEnds()
        try consume(paths) { path, read in ends.merge(try replay(path, read(), run), uniquingKeysWith: max) }
        logger.log(
            .info, "journals replayed",
            [LogField("path", directory.path), LogField("partitions", ends.count)])
        return ends
    }

    /// Passes each journal to `body`, and then removes them all. Release 0.3.0 has left one for each lane, of
    /// which no two have entries of the same log.
    private func consume(
        _ paths: [String], _ body: (_ path: String, _ read: () throws -> JournalContents) throws -> Void
    ) throws {
        // For each link, the journal that is not needed afterwards.
        var spent: [String: String] = [:]
        for path in paths {
            let linked = try follow(path)
            if let linked, let defect = linked.defect {
                try giveUp(path, linked, because: defect)
            } else if let found = linked?.found {
                try body(path) { found.contents }
            } else {
                // A file that cannot be opened is not damaged, and must stop the start.
                let file = try fileSystem.open(path, .read)
                try body(path) { try JournalContents(reading: file, keepsBytes: false) }
            }
            if linked?.isOfOtherDirectory == false { spent[path] = linked?.found?.path }
        }
        try remove(paths, spent)
    }

    /// - Returns: nil if the file is a journal itself.
    private func follow(_ path: String) throws(IOError) -> LinkedJournal? {
        let name = LogLayout.name(of: path)
        return switch try JournalLink.read(path, fileSystem) {
        case .journal: nil
        case .link(let link): LinkedJournal(link, named: name, of: directory)
        case .damagedLink: LinkedJournal(nil, named: name, of: directory)
        }
    }

    /// Goes on without a linked journal, but only on an operator's word: its volume may only be unmounted,
    /// and new records would take the offsets of those in the journal.
    ///
    /// An older state is not replayed, because a later revocation or checkpoint may have voided its entries.
    private func giveUp(_ path: String, _ linked: LinkedJournal, because defect: String) throws {
        let name = LogLayout.name(of: path)
        guard lostNames.contains(name) else { throw LinkedJournal.Missing(name: name, reason: defect) }
        try reportDamage(path, defect)
        _ = try setAsideSkipped(linked.found?.contents)
        try setAsideDamaged(path)
    }

    /// Removes the fence, and then the journals and links that are not set aside. Durable on return.
    /// - Parameter spent: the journals on another volume that go too, by the paths of their links.
    private func remove(_ paths: [String], _ spent: [String: String]) throws(IOError) {
        try JournalFence(in: directory).remove(fileSystem.openDirectory(directory.path))
        var unused: [String] = []
        for path in paths {
            if let journal = spent[path], try fileSystem.attributes(of: path) != nil {
                try JournalLink.markUnused(path, in: directory)
                unused.append(journal)
            } else {
                try RecordRemoval(.otherCopy, from: path, in: directory).removeFile(path)
            }
        }
        try fileSystem.syncDirectory(directory.path)
        // The logs no longer need the volume, which may be read-only after a fault.
        for journal in unused { try? JournalLink.discard(journal, of: directory) }
    }

    private func reportMissingJournal() throws(IOError) {
        let path = LogLayout.path(directory.path, LogLayout.journalName(0))
        try reportDamage(path, "the file is missing")
        try RecordRemoval(.damagedJournal, from: path, in: directory).recordLoss()
    }

    /// Makes the folder that reports the loss. It gets the journal, or the link to one that is kept.
    private func setAsideDamaged(_ path: String) throws(IOError) {
        let removal = RecordRemoval(.damagedJournal, from: path, in: directory)
        try removal.recordLoss()
        try removal.removeFile(path)
    }

    /// Sets aside what the logs lack of a journal. Changes no segment, because other records may have got the
    /// offsets.
    /// - Returns: false if the journal is damaged.
    private func setAsideSkipped(_ contents: JournalContents?) throws -> Bool {
        guard let contents, let plan = try? ReplayPlan(contents) else { return false }
        let skipped = try plan.logs.values.sorted { $0.firstEntry < $1.firstEntry }.filter(exists)
        try setAsideRest(
            of: plan, contents, replayed: [], accepted: [], skipped: Set(skipped.map(\.partition)),
            expectsFolders: false)
        return plan.damage == nil
    }

    /// Transforms the items side by side. The results are in any order.
    private func map<Item: Sendable, Value: Sendable>(
        _ items: [Item], _ run: Run,
        _ transform: @escaping @Sendable (Item) throws -> Value
    ) throws -> [Value] {
        let work = SharedWork<Item, Result<Value, any Error>>(items)
        let job = { @Sendable in
            while let item = work.claimNext() { work.finish(Result { try transform(item) }) }
        }
        run(Array(repeating: job, count: min(items.count, Self.jobCount)))
        return try work.results.map { try $0.get() }
    }

    /// Compares all entries with their segments before it writes any: one foreign batch voids a log's
    /// entries.
    private func replay(_ path: String, _ contents: JournalContents, _ run: Run) throws -> DurableEnds {
        let plan = try ReplayPlan(contents)
        if let damage = plan.damage { try reportDamage(path, damage) }
        let logs = try map(plan.logs.values.sorted { $0.firstEntry < $1.firstEntry }, run) {
            try prepare($0) ? $0 : nil
        }.compactMap(\.self)
        var findings = Dictionary(uniqueKeysWithValues: logs.map { ($0.partition, Finding.complete) })
        try plan.forEachPart { part in
            let open = part.filter { findings[$0[0].partition] ?? .foreign < .foreign }
            for (partition, found) in try map(open, run, { ($0[0].partition, try compare($0)) }) {
                findings[partition] = max(findings[partition] ?? found, found)
            }
        }
        if findings.values.contains(.incomplete) {
            try plan.forEachPart { part in
                _ = try map(part.filter { findings[$0[0].partition] == .incomplete }, run) { try restore($0) }
            }
        }
        let restored = logs.filter { findings[$0.partition] != .foreign }
        let whole = try map(restored, run) { log in
            let synced: [Void] = try log.segments.keys.sorted().compactMap {
                try open(log.partition, $0)?.sync(.data)
            }
            return synced.count == log.segments.count ? log.partition : nil
        }
        try setAsideRest(
            of: plan, contents, replayed: Set(whole.compactMap(\.self)),
            accepted: Set(restored.map(\.partition)),
            skipped: Set(findings.filter { $0.value == .foreign }.keys), expectsFolders: true)
        if plan.damage != nil { try setAsideDamaged(path) }
        return restored.reduce(into: [:]) { $0[$1.partition] = $1.durableEndOffset }
    }

    /// Sets aside the entries that no segment has after the replay.
    /// - Parameters:
    ///   - replayed: the logs that have got all their entries.
    ///   - accepted: these, and the logs that only lack segments.
    ///   - skipped: the logs that another broker has used since.
    ///   - expectsFolders: false if that broker may have deleted logs.
    private func setAsideRest(
        of plan: ReplayPlan, _ contents: JournalContents, replayed: Set<TopicPartition>,
        accepted: Set<TopicPartition>, skipped: Set<TopicPartition>, expectsFolders: Bool
    ) throws {
        let salvaged = Dictionary(grouping: try contents.salvagedEntries(), by: \.partition)
        if salvaged.isEmpty, replayed.count == plan.logs.count { return }
        let known = inventory.bytes.flatMap { InventoryFile(parsing: $0) }?.logs ?? [:]
        func missing(_ entries: [JournalEntry]) throws -> [JournalEntry] {
            try entries.filter { entry in
                guard entry.endOffset > known[entry.partition]?.logStartOffset ?? .zero else { return false }
                guard let file = try open(entry.partition, entry.segmentBaseOffset) else { return true }
                return !Self.matches([entry], read([entry], of: file))
            }
        }
        let folders = try fileSystem.contents(ofDirectory: directory.path).compactMap {
            LogLayout.parse(directoryName: $0.name)
        }
        let (present, deleted) = (Set(folders), Set(folders.filter { $0.suffix == .delete }.map(\.partition)))
        func isLost(_ entry: JournalEntry) throws -> Bool {
            let partition = entry.partition
            guard entry.endOffset <= plan.logs[partition]?.durableEndOffset ?? .zero else { return false }
            // The other broker's retention may have deleted the segment.
            if skipped.contains(partition) { return try open(partition, entry.segmentBaseOffset) != nil }
            guard accepted.contains(partition) else {
                return expectsFolders && !present.contains(PartitionDirectoryName(partition: partition))
                    && !deleted.contains(partition)
            }
            // See `DeletedFiles` for retention on a full disk.
            let trace = LogLayout.fileName(.timeIndex, entry.segmentBaseOffset, suffix: .deleted)
            return try fileSystem.attributes(of: LogLayout.path(path(of: partition), trace)) == nil
        }
        var (lost, void) = (
            UnreplayedEntries(.missingSegment, in: directory), UnreplayedEntries(.unreplayed, in: directory)
        )
        var passed = UnreplayedEntries(.skippedJournal, in: directory)
        try plan.forEachPart { part in
            for entries in part where !replayed.contains(entries[0].partition) {
                let rest = try missing(entries)
                if try !rest.contains(where: isLost) {
                    try void.keep(rest)
                } else if skipped.contains(entries[0].partition) {
                    try passed.keep(rest)
                } else {
                    try lost.keep(rest)
                }
            }
        }
        var invalid = UnreplayedEntries(plan.damage == nil ? .tornWrite : .damagedJournal, in: directory)
        for (_, entries) in salvaged.sorted(by: { $0.key.precedes($1.key) }) {
            try invalid.keep(try missing(entries))
        }
    }

    /// It is unknown which logs the missing frames belonged to. Without its stored epoch, the broker counts
    /// as one that has lost records, and the controller prefers other replicas.
    private func reportDamage(_ path: String, _ reason: String) throws(IOError) {
        logger.log(
            .error, "journal is damaged, acknowledged records may be missing",
            [LogField("path", path), LogField("reason", reason)])
        try SegmentSwap.removeIfPresent(LogLayout.path(directory.path, LogLayout.brokerEpochFile), fileSystem)
        try fileSystem.syncDirectory(directory.path)
    }

    // MARK: One log

    private func path(of partition: TopicPartition) -> String {
        LogLayout.path(directory.path, LogLayout.directoryName(partition))
    }

    private func exists(_ log: ReplayPlan.Log) throws -> Bool {
        let path = path(of: log.partition)
        return try fileSystem.attributes(of: path) != nil && belongs(path, to: log.topicID)
    }

    /// - Returns: false if the log is gone.
    private func prepare(_ log: ReplayPlan.Log) throws -> Bool {
        guard try exists(log) else { return false }
        for (baseOffset, position) in log.segments.sorted(by: { $0.key < $1.key }) {
            // After a failed write-back, the page cache shows bytes that the disk does not have.
            guard let file = try open(log.partition, baseOffset) else { continue }
            directory.discardCache(of: file, from: position)
        }
        return true
    }

    private func compare(_ entries: [JournalEntry]) throws -> Finding {
        var finding = Finding.complete
        try forEachDifference(entries) { file, run, stored in
            guard finding != .foreign else { return }
            finding = try holdsOtherBatches(file, run, stored) ? .foreign : .incomplete
            guard finding == .foreign else { return }
            logger.log(
                .warn,
                "journal entries discarded: another broker has changed the log since they were written",
                [LogField("path", file.path)])
        }
        return finding
    }

    /// Writing only what differs lets a killed broker start on a full copy-on-write file system.
    private func restore(_ entries: [JournalEntry]) throws {
        try forEachDifference(entries) { file, run, _ in
            try file.write(run.map(\.batches), at: run[run.startIndex].position)
        }
    }

    private func forEachDifference(
        _ entries: [JournalEntry],
        _ body: (any File, _ run: ArraySlice<JournalEntry>, _ stored: BufferSlice) throws -> Void
    ) throws {
        let segments = Dictionary(grouping: entries, by: \.segmentBaseOffset)
        for (baseOffset, inSegment) in segments.sorted(by: { $0.key < $1.key }) {
            guard let file = try open(entries[0].partition, baseOffset) else { continue }
            for run in Self.contiguousRuns(inSegment) {
                let stored = read(run, of: file)
                if !Self.matches(run, stored) { try body(file, run, stored) }
            }
        }
    }

    /// Whether the directory at `path` is a log of that topic. If its ID is missing or damaged, it gets the
    /// entries: recovery repairs the ID, and needs them then.
    private func belongs(_ path: String, to topicID: TopicID) throws -> Bool {
        try PartitionMetadata.salvage(ofLog: path, fileSystem).topicID?.mayBeDamaged(topicID) ?? true
    }

    private func open(_ partition: TopicPartition, _ baseOffset: Offset) throws(IOError) -> (any File)? {
        let path = LogLayout.path(path(of: partition), LogLayout.fileName(.log, baseOffset))
        do {
            return try fileSystem.open(path, .readWrite)
        } catch {
            guard error.errno == .noSuchFile else { throw error }
            return nil
        }
    }

    /// Splits the entries of a segment where a direct sync has covered the bytes between them, and where a
    /// run gets long.
    private static func contiguousRuns(_ entries: [JournalEntry]) -> [ArraySlice<JournalEntry>] {
        var runs: [ArraySlice<JournalEntry>] = []
        var start = 0
        for (index, entry) in entries.enumerated() {
            let end = entry.position + Int64(entry.batches.byteCount)
            let continues = index + 1 < entries.count && entries[index + 1].position == end
            if continues, end - entries[start].position < runByteCount { continue }
            runs.append(entries[start...index])
            start = index + 1
        }
        return runs
    }

    /// What the segment has where the entries belong. Unreadable sectors are damage, which the entries
    /// repair.
    private func read(_ run: ArraySlice<JournalEntry>, of file: any File) -> BufferSlice {
        let buffer = IOBuffer(byteCount: run.reduce(0) { $0 + $1.batches.byteCount })
        let byteCount = try? file.read(into: buffer, 0..<buffer.byteCount, at: run[run.startIndex].position)
        return BufferSlice(buffer, 0..<(byteCount ?? 0))
    }

    private static func matches(_ run: ArraySlice<JournalEntry>, _ stored: BufferSlice) -> Bool {
        guard stored.byteCount == stored.buffer.byteCount else { return false }
        let start = run[run.startIndex].position
        return run.allSatisfy { stored.buffer.holds($0.batches, at: Int($0.position - start)) }
    }

    /// Whether an intact batch with another checksum stands where an entry begins. No crash leaves that, only
    /// a broker that has appended to the log without knowing the journal.
    private func holdsOtherBatches(
        _ file: any File, _ run: ArraySlice<JournalEntry>, _ stored: BufferSlice
    ) throws -> Bool {
        let (start, buffer, byteCount) = (run[run.startIndex].position, stored.buffer, stored.byteCount)
        let fileByteCount = try file.byteCount()
        for entry in run where entry.position - start < byteCount {
            guard
                let found = try? RecordBatchHeader(
                    parsing: buffer.bytes(Int(entry.position - start)..<byteCount)),
                found.crc != (try? RecordBatchHeader(parsing: entry.batches.bytes))?.crc,
                Int64(found.byteCount) <= fileByteCount - entry.position
            else { continue }
            let batch = IOBuffer(byteCount: found.byteCount)
            _ = try? file.read(into: batch, 0..<found.byteCount, at: entry.position)
            if (try? RecordBatch.validate(batch.bytes, header: found)) != nil { return true }
        }
        return false
    }
}
