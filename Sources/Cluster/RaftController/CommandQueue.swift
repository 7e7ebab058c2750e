internal import Base
internal import ClusterMetadata
internal import KafkaProtocol
internal import RecordFormat

/// Decides and appends commands one after the other, within the budget of each turn. No command begins before
/// the previous one is appended, so the log has the same records as if each had taken one turn.
final class CommandQueue {
    /// A command that is not completely appended.
    struct Entry {
        /// Returns nil if the scan has paused, and no records if the command needs nothing more.
        let decide: (PartitionScan) -> Write?
        let refuse: (CommandRefusal) -> Void
    }

    /// The decided records of a command, and what to call when they are committed or lost.
    struct Write {
        var records: ArraySlice<MetadataRecord> = []
        var isAtomic = true
        var finish: (CommandRefusal?) -> Void = { _ in }
    }

    private enum Progress {
        case deciding(Entry, PartitionScan)
        case appending(Write)
    }

    /// While this many records are uncommitted, waiting commands make no progress.
    private static let uncommittedLimit: Int64 = 20_000

    private unowned let controller: Controller
    private var current: Progress?
    private var waiting = Backlog<Entry>()

    init(_ controller: Controller) { self.controller = controller }

    var count: Int { waiting.count + (current == nil ? 0 : 1) }

    /// Whether `resume` has something to do.
    var canResume: Bool {
        count > 0
            && controller.endOffset.rawValue - controller.committedOffset.rawValue < Self.uncommittedLimit
    }

    /// Begins the command at once if it is the only one and the budget allows.
    func add(_ entry: Entry) {
        if count > 0 || controller.budget.isSpent { return waiting.append(entry) }
        decide(entry, PartitionScan(controller.budget))
    }

    func resume() {
        while canResume, !controller.budget.isSpent {
            switch current.take() {
            case .deciding(let entry, let scan): decide(entry, scan)
            case .appending(let write): append(write)
            case nil:
                guard let entry = waiting.removeFirst() else { return }
                decide(entry, PartitionScan(controller.budget))
                controller.budget.spend(1)
            }
        }
    }

    func refuseAll(_ refusal: CommandRefusal) {
        var lost = exchange(&waiting, with: Backlog())
        switch current.take() {
        case .deciding(let entry, _): entry.refuse(refusal)
        case .appending(let write): write.finish(refusal)
        case nil: break
        }
        while let entry = lost.removeFirst() {
            entry.refuse(refusal)
        }
    }

    private func decide(_ entry: Entry, _ scan: PartitionScan) {
        let countBefore = controller.budget.itemCount
        let wasPaused = scan.isPaused
        scan.resume()
        guard !scan.isPaused, let write = entry.decide(scan) else {
            current = .deciding(entry, scan)
            return
        }
        // A scan has paid for its records already.
        if !wasPaused, controller.budget.itemCount == countBefore {
            controller.budget.spend(write.records.count)
        }
        append(write)
    }

    private func append(_ write: Write) {
        var write = write
        while !write.records.isEmpty {
            if !controller.isActive { return write.finish(controller.refusalOfAll) }
            if controller.budget.isSpent {
                current = .appending(write)
                return
            }
            let batch = Array(
                write.records.prefix(write.isAtomic ? .max : controller.configuration.itemsPerTurn))
            write.records = write.records.dropFirst(batch.count)
            do {
                try controller.append(batch, write.records.isEmpty ? write.finish : { _ in })
            } catch {
                // The batches before this one stay in the log and may commit. A later command or a restart
                // makes the remaining changes.
                return write.finish(CommandRefusal(error))
            }
        }
    }
}
