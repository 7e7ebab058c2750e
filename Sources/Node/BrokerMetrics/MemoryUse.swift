internal import Base
internal import BrokerCore
internal import Settings
internal import SystemIO
internal import Transport

/// How much of each part of its memory budget a node uses.
struct MemoryUse: Sendable {
    private let budgetByteCount: Int
    private let parts: [(name: String, used: Int, limit: Int)]
    private let waiting: [(name: String, count: Int)]

    /// Reads only what all lanes share, so any thread may call it.
    init(_ lane: Lane, _ budget: MemoryBudget, tailByteCount: Int) {
        let memory = lane.requestMemory
        var shares: [(name: String, share: BufferShare)] = []
        for peer in PeerKind.allCases {
            for (size, share) in zip(["small", "medium", "large"], memory[peer].all) {
                shares.append(("\(size)_\(peer)_frames", share))
            }
        }
        waiting = shares.map { ($0.name, $0.share.waitingCount) }
        shares.append(("read_ahead", memory.readAhead))
        var parts = shares.map { ($0.name, $0.share.usedByteCount, $0.share.limitByteCount) }
        parts.append(("responses", lane.responseMemory.usedByteCount, lane.responseMemory.limitByteCount))
        parts.append(("tails", tailByteCount, budget.tailByteCount))
        self.parts = parts
        budgetByteCount = budget.byteCount
    }

    func write(to writer: inout some MetricWriter) {
        writer.write(
            "dmq_memory_budget_bytes", .gauge, "the memory from which the node derives its limits",
            budgetByteCount)
        writer.write(
            "dmq_memory_used_bytes", .gauge, "memory in use, by part of the budget", parts,
            { [("part", $0.name)] }
        ) { $0.used }
        writer.write(
            "dmq_memory_limit_bytes", .gauge, "the size of each part of the budget", parts,
            { [("part", $0.name)] }
        ) { $0.limit }
        writer.write(
            "dmq_memory_waiting_connections", .gauge, "connections that wait for a part of the budget",
            waiting,
            { [("part", $0.name)] }
        ) { $0.count }
    }
}
