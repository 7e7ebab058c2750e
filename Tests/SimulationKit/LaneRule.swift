internal import Base
internal import SystemIO

/// The rule that no lane waits in the file system. A disk with this rule fails the test at any call of a lane
/// that changes or syncs something, lists a directory or measures the volume. The exception is a buffered
/// write into allocated blocks, unless the node has several disks.
///
/// Opening, mapping and reading are left to `SimulatedPageCache`, which knows whether they wait.
public final class LaneRule {
    /// Whether the code that runs now is that of a lane which serves requests.
    public private(set) var isOnLane = false
    /// False on a node with several disks.
    public var allowsWrites = true
    /// Files for which the lane may wait.
    public var isExempt: (_ path: String) -> Bool = { _ in false }
    private let report: (String) -> Void

    /// - Parameter report: gets each call that breaks the rule.
    public init(report: @escaping (String) -> Void) { self.report = report }

    /// Runs `work` as a lane, or as another thread.
    public func run<Value>(onLane: Bool, _ work: () throws -> Value) rethrows -> Value {
        let before = exchange(&isOnLane, with: onLane)
        defer { isOnLane = before }
        return try work()
    }

    func check(
        _ operation: IOOperation, _ path: String, changes: Bool, at position: Int64, _ byteCount: Int64,
        _ disk: SimulatedDisk
    ) {
        guard isOnLane, changes || Self.waitingQueries.contains(operation), !isExempt(path) else { return }
        if operation == .write, allowsWrites, disk.isAllocated(position..<position + byteCount, of: path) {
            return
        }
        report("a lane waits for \(operation.rawValue) of \(path)")
    }

    private static let waitingQueries: Set<IOOperation> = [.list, .space]
}

extension SimulatedDisk {
    /// True also if the file has lost that name, because nothing is known then.
    fileprivate func isAllocated(_ range: Range<Int64>, of path: String) -> Bool {
        lock.withLock {
            guard case .file(let inode) = node(path) else { return true }
            let pages = DiskGeometry.pages(Int(range.lowerBound)..<Int(range.upperBound))
            return inode.allocated.missingCount(pages) == 0
        }
    }
}
