import Base
import LogStorage
internal import ObjectStore
import RecordFormat
internal import RemoteLog
import SystemIO

/// Looks into everything that the arguments name, one thing after the other.
struct DumpRun {
    private let options: DumpOptions
    private let fileSystem: any FileSystem
    private let output: DumpOutput
    private let patience = SegmentWatch.Patience()

    init(_ options: DumpOptions, _ fileSystem: any FileSystem, _ output: DumpOutput) {
        self.options = options
        self.fileSystem = fileSystem
        self.output = output
    }

    /// Throws only when the output cannot be written.
    func run() throws(IOError) {
        let items = seekable(options.paths.flatMap(findItems))
        var progress = DumpProgress(
            isWanted: options.showsProgress && (options.verifies || !StandardStream.output.isTerminal),
            total: items.reduce(0) { $0 + byteCount($1) })
        let counts = VerifiedCounts()
        for item in items {
            do throws(DumpFailure) {
                try look(into: item, &progress, counts)
            } catch {
                switch error {
                case .output(let cause): throw cause
                case .input(let cause):
                    if let path = vanishedPath(of: item, cause) {
                        output.skip(path)
                    } else {
                        output.unreadable("\(cause)")
                    }
                }
            }
        }
        progress.end()
        if options.verifies { try summarise(counts, itemCount: items.count) }
        try output.flush()
    }

    /// The path of an item that could not be read because it was deleted after it had been found.
    private func vanishedPath(of item: DumpItem, _ cause: IOError) -> String? {
        switch item {
        case .file(let path, _): cause.errno == .noSuchFile ? path : nil
        case .remote(let dump): dump.isDeleted ? dump.path : nil
        // `look` has asked the segment's watch.
        case .segment: nil
        }
    }

    private func findItems(at path: String) -> [DumpItem] {
        guard ObjectStores.isURL(path) else { return DumpFiles.items([path], fileSystem, output) }
        do {
            return try RemoteDump.all(at: path, options).map { .remote($0) }
        } catch {
            output.unreadable("\(error)")
            return []
        }
    }

    private func look(
        into item: DumpItem, _ progress: inout DumpProgress, _ counts: VerifiedCounts
    ) throws(DumpFailure) {
        switch item {
        case .segment(let listed): try look(into: listed, &progress, counts)
        case .file(let path, .metadataSnapshot):
            let extent = LogExtent(baseOffset: .zero, isLast: true)
            if options.verifies {
                let check = BatchFileCheck(path, extent, fileSystem, output, counts)
                try check.run(&progress)
            }
            if !options.verifies || options.printsRecords {
                let dump = LogDump(options, fileSystem, output, reportsDamage: !options.verifies)
                try dump.show(path, extent: extent, indexes: nil, &progress)
            }
        case .remote(let dump): try dump.run(options, fileSystem, output, counts, &progress)
        case .file(let path, .journal):
            var dump = JournalDump(path, options, fileSystem, output)
            try dump.run(counts)
        case .file(let path, let kind):
            counts.fileCount += 1
            try StateFileDump(path, kind, fileSystem, output, isSilent: options.verifies).show()
        }
    }

    private func look(
        into listed: SegmentFiles, _ progress: inout DumpProgress, _ counts: VerifiedCounts
    ) throws(DumpFailure) {
        let watch = SegmentWatch(listed, fileSystem, patience)
        var isObsolete = false
        output.isObsolete = {
            isObsolete = isObsolete || watch.isObsolete
            return isObsolete
        }
        defer { output.isObsolete = { false } }
        var remaining = listed.asked
        do throws(DumpFailure) {
            let segment = try DumpFailure.reading(watch.begin)
            remaining = segment.asked
            if !remaining.isEmpty {
                try options.verifies ? verify(segment, &progress, counts) : show(segment, &progress)
            } else if segment.present.contains(.log), listed.suffix == nil,
                listed.asked != [.transactionIndex]
            {
                // A broker does not remove an index and keep its log.
                throw .input(IOError(.open, listed.path(listed.asked[0]), .noSuchFile))
            }
        } catch {
            guard case .input(let cause) = error else { throw error }
            // The files that a broker has renamed disappear in any order.
            if listed.suffix != nil, cause.errno == .noSuchFile { isObsolete = true }
            if !output.isObsolete() { throw error }
        }
        for kind in listed.asked where isObsolete || !remaining.contains(kind) {
            output.skip(listed.path(kind))
        }
    }

    private func verify(
        _ segment: SegmentFiles, _ progress: inout DumpProgress, _ counts: VerifiedCounts
    ) throws(DumpFailure) {
        try SegmentFilesCheck(segment, fileSystem, output, counts).run(&progress)
        guard options.printsRecords, segment.asked.contains(.log) else { return }
        var silent = DumpProgress(isWanted: false, total: 0)
        try LogDump(options, fileSystem, output, reportsDamage: false).show(
            segment.path(.log), segment, &silent)
    }

    private func show(_ segment: SegmentFiles, _ progress: inout DumpProgress) throws(DumpFailure) {
        for kind in segment.asked {
            if kind == .log {
                try LogDump(options, fileSystem, output, reportsDamage: true)
                    .show(segment.path(.log), segment, &progress)
            } else if options.start == .beginning {
                try IndexDump(segment, fileSystem, output).show(kind)
            }
        }
    }

    private func byteCount(_ item: DumpItem) -> Int64 {
        switch item {
        case .segment(let segment):
            return (try? fileSystem.attributes(of: segment.path(.log))?.byteCount) ?? 0
        case .file(let path, .metadataSnapshot): return (try? fileSystem.attributes(of: path)?.byteCount) ?? 0
        case .remote(let dump): return dump.segment.byteCount
        case .file: return 0
        }
    }

    /// With a place to begin at, only logs are shown, and of those only what reaches beyond it.
    private func seekable(_ items: [DumpItem]) -> [DumpItem] {
        guard options.start != .beginning else { return items }
        return items.filter { item in
            if case .remote(let dump) = item { return dump.reaches(options.start) }
            guard case .segment(let segment) = item, segment.asked.contains(.log) else { return false }
            if case .offset(let offset) = options.start, let next = segment.nextBaseOffset {
                return next > offset
            }
            return true
        }
    }

    private func summarise(_ counts: VerifiedCounts, itemCount: Int) throws(IOError) {
        let journals = [
            DumpField("journals", counts.journalCount),
            DumpField("recordsOnlyInJournals", counts.recordsOnlyInJournals),
        ]
        try output.write(
            DumpLine(
                "summary", "",
                [
                    DumpField("files", counts.fileCount), DumpField("byteCount", counts.byteCount),
                    DumpField("batches", counts.batchCount), DumpField("records", counts.recordCount),
                    DumpField("indexEntries", counts.entryCount),
                    DumpField("damagedPlaces", output.damageCount),
                    DumpField("damagedByteCount", output.damagedByteCount),
                    DumpField("unreadable", output.unreadableCount),
                    DumpField("skipped", output.skippedCount),
                    DumpField("clean", output.exitStatus == 0),
                ] + (counts.journalCount > 0 ? journals : [])))
    }
}

/// What ended the look at one file: the file could not be read, which leaves the others, or nothing can be
/// said any more.
enum DumpFailure: Error {
    case input(IOError)
    case output(IOError)

    /// Runs what reads.
    static func reading<Result>(_ body: () throws(IOError) -> Result) throws(DumpFailure) -> Result {
        do throws(IOError) { return try body() } catch { throw .input(error) }
    }

    /// Runs what writes lines.
    static func writing(_ body: () throws(IOError) -> Void) throws(DumpFailure) {
        do throws(IOError) { try body() } catch { throw .output(error) }
    }
}

/// What `--verify` has looked at.
final class VerifiedCounts {
    var fileCount = 0
    var byteCount: Int64 = 0
    var batchCount = 0
    var recordCount: Int64 = 0
    var entryCount = 0
    var journalCount = 0
    var recordsOnlyInJournals: Int64 = 0
}
