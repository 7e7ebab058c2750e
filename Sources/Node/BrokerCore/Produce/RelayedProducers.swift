internal import Base
internal import ClusterRules
internal import RecordFormat
internal import Settings
internal import SystemIO
internal import Transport

/// The producers of one lane whose records are replicated through a bucket. Their responses take a hundred
/// times as long as others, so they may have more requests in flight. Health names those that still fall
/// behind (decision 0084).
final class RelayedProducers {
    /// What the lanes of a node share.
    final class Shared: Sendable {
        fileprivate let allowance: RequestAllowance
        /// The producers that were held back last, the latest at the end.
        fileprivate let heldBack = Locked<[(name: String, time: UInt64)]>([])

        init(_ memory: MemoryBudget) {
            allowance = RequestAllowance(limitByteCount: memory.waitingRequestByteCount)
        }
    }

    let shared: Shared
    private let core: LaneCore
    /// Afterwards no connection of the lane has relayed records, so requests need not be looked at.
    private var activeUntil: UInt64 = 0

    /// About the memory of a waiting request with its response, and of each of its partitions.
    private static let requestByteCount = 1024
    private static let partByteCount = 256
    /// Health names at most so many producers of a node, each for so long after its last stall.
    private static let namedCount = 5
    private static let reportMilliseconds: Int64 = 30_000

    init(_ core: LaneCore, _ shared: Shared) {
        self.core = core
        self.shared = shared
    }

    var isActive: Bool { core.lane.now < activeUntil }

    /// A request for a relayed topic is answered.
    /// - Parameter storeTime: since when it has waited for followers.
    func noteResponse(_ context: RequestContext, storeTime: UInt64) {
        let now = core.lane.now
        // Such a topic is replicated directly within a rack, and while the bucket fails.
        guard now >= storeTime.adding(milliseconds: ProducerStalls.pauseMilliseconds) else { return }
        (context.connection.context as? ConnectionState)?.stalls.noteRelayedResponse(now: now)
        activeUntil = now.adding(milliseconds: ProducerStalls.memoryMilliseconds)
    }

    /// A request has arrived. It may be for any topic, because responses wait for earlier ones.
    /// - Parameter records: those of its first partition.
    func noteRequest(_ context: RequestContext, partCount: Int, records: BufferSlice?) {
        let now = core.lane.now
        guard let state = context.connection.context as? ConnectionState, state.stalls.isRelayed(now: now)
        else { return }
        context.ticket.exceedRequestLimit(
            byteCount: Self.requestByteCount + partCount * Self.partByteCount, from: shared.allowance)
        guard state.stalls.noteRequest(now: now, ageMilliseconds: { age(of: records) }) else { return }
        let name = "\(quotedText(context.caller.clientID)) at \(context.caller.host)"
        shared.heldBack.withLock { list in
            list = list.filter { $0.name != name }.suffix(Self.namedCount - 1) + [(name, now)]
        }
    }

    private func age(of records: BufferSlice?) -> Int64 {
        guard let records, let header = try? RecordBatchHeader(parsing: records.bytes),
            header.maxTimestamp != .none
        else { return 0 }
        return core.lane.timeSource.wallClockMilliseconds().subtractingSaturated(header.maxTimestamp.rawValue)
    }

    /// For the whole node.
    var finding: Finding? {
        let recent = shared.heldBack.withLock { $0 }.filter {
            core.lane.now < $0.time.adding(milliseconds: Self.reportMilliseconds)
        }
        return recent.isEmpty ? nil : .ofHeldBackProducers(recent.map(\.name).sorted())
    }
}
