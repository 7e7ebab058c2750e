internal import ClusterTools
internal import CommandSupport
import DMQClient
import RecordFormat

/// The records that exist when `dmq consume --exit` starts: for each partition the first offset to print and
/// the offset after the last one.
struct ReadingRange {
    /// Partitions with records to print.
    private(set) var starts: [TopicPartition: StartPosition] = [:]
    private(set) var ends: [TopicPartition: Offset] = [:]
    /// The resolved start of each available partition, also of those without records.
    private(set) var positions: [TopicPartition: Offset] = [:]
    /// The end of each available partition, also of those without records.
    private var limits: [TopicPartition: Offset] = [:]
    private(set) var unavailable = Unavailable()

    /// - Parameter positions: where to begin in each partition.
    init(
        _ positions: [TopicPartition: StartPosition], _ client: Client, isolation: IsolationLevel
    ) async throws {
        let partitions = Array(positions.keys)
        async let lasts = client.availableOffsets(partitions, .latest, isolation: isolation)
        async let firsts = client.availableOffsets(partitions, .earliest)
        let times = Set(
            positions.values.compactMap { if case .timestamp(let time) = $0 { time } else { nil } })
        var timed: [TopicPartition: FoundOffset] = [:]
        for time in times {
            let wanted = partitions.filter { positions[$0] == .timestamp(time) }
            let found = try await client.availableOffsets(wanted, .timestamp(time), isolation: isolation)
            timed.merge(unavailable.separateErrors(found)) { _, new in new }
        }
        let last = unavailable.separateErrors(try await lasts)
        let first = unavailable.separateErrors(try await firsts)
        for (partition, position) in positions {
            guard let end = last[partition]?.offset, let begin = first[partition]?.offset,
                unavailable.errors[partition] == nil
            else { continue }
            let start: Offset
            switch position {
            case .earliest: start = begin
            case .latest: start = end
            case .offset(let offset): start = offset
            case .last(let count): start = max(begin, Offset(max(0, end.rawValue - count)))
            case .timestamp:
                let found = timed[partition]?.offset ?? Offset(-1)
                start = found.rawValue < 0 ? end : found
            }
            self.positions[partition] = start
            limits[partition] = end
            if start < end {
                // Retention may move the log's start before the first fetch.
                starts[partition] = start == begin && position != .offset(start) ? .earliest : .offset(start)
                ends[partition] = end
            }
        }
    }

    /// Warns of the partitions in which an open transaction ends a range of committed records early.
    func reportOpenTransactions(_ client: Client) async throws {
        if limits.isEmpty { return }
        let written = try await client.availableOffsets(Array(limits.keys), .latest)
            .compactMapValues { try? $0.get().offset }
        let longer = limits.filter { written[$0.key] ?? .zero > $0.value }
        if longer.isEmpty { return }
        // Records that have only arrived meanwhile have moved the last stable offset too.
        let stable = try await client.availableOffsets(Array(longer.keys), .latest, isolation: .readCommitted)
        for partition in longer.keys.inOrder() {
            guard let end = longer[partition], (try? stable[partition]?.get().offset) == end else { continue }
            Terminal.complain(
                "warning: \(partition): an open transaction holds back the records from offset \(end) on; "
                    + "dmq transactions list shows it")
        }
    }

    /// Notes that a partition was read up to an offset.
    mutating func advance(_ partition: TopicPartition, to position: Offset) {
        if let end = ends[partition], position >= end { ends[partition] = nil }
    }

    /// After a wait without records, ends the partitions that are unavailable, or whose records were deleted.
    mutating func review(_ consumer: Consumer, outageMilliseconds: Int64) async throws {
        for (partition, error) in try await consumer.outages(ofMilliseconds: outageMilliseconds) {
            leave(partition, error)
        }
        let fetched = try await consumer.positions()
        for (partition, lag) in try await consumer.lag() where lag == 0 {
            if let position = fetched[partition] { advance(partition, to: position) }
        }
    }

    /// Gives up a partition.
    mutating func leave(_ partition: TopicPartition, _ error: ClientError) {
        if ends.removeValue(forKey: partition) != nil { unavailable.add(partition, error) }
    }

    var isDone: Bool { ends.isEmpty }
}
