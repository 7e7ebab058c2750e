internal import ClusterTools
internal import CommandSupport
import DMQClient
import RecordFormat

/// One run of `dmq consume` without a group.
final class ConsumeRun {
    private let options: ConsumeOptions
    private let client: Client
    private let printer: RecordPrinter

    /// How long one wait for records lasts; between waits the run looks for changes of the cluster.
    static let waitMilliseconds: Int64 = 1_000

    init(_ options: ConsumeOptions, _ client: Client, _ printer: RecordPrinter) {
        self.options = options
        self.client = client
        self.printer = printer
    }

    /// - Returns: whether all partitions could be read.
    func run() async throws -> Bool {
        let topics = try await options.topics.find(client)
        let partitions = topics.flatMap { topic in
            (options.partitions.isEmpty ? topic.partitions.map(\.partition) : options.partitions).map {
                TopicPartition(topic: topic.name, partition: $0)
            }
        }
        let starts = Dictionary(
            partitions.map { ($0, options.start) }, uniquingKeysWith: { first, _ in first })
        let consumer = try Consumer(client, options.configuration)
        defer { consumer.close() }
        if options.exits { return try await readExisting(starts, consumer) }
        consumer.assign(starts)
        try await follow(consumer, Set(partitions))
        return true
    }

    /// Prints the records that exist now.
    private func readExisting(
        _ starts: [TopicPartition: StartPosition], _ consumer: Consumer
    ) async throws -> Bool {
        var range = try await ReadingRange(starts, client, isolation: options.configuration.isolation)
        if options.configuration.isolation == .readCommitted {
            try await range.reportOpenTransactions(client)
        }
        consumer.assign(range.starts)
        while !range.isDone && !printer.isDone {
            do {
                guard let records = try await consumer.fetch(milliseconds: Self.waitMilliseconds) else {
                    try await range.review(consumer, outageMilliseconds: options.timeoutMilliseconds)
                    continue
                }
                range = try await show(records, range)
            } catch let error as ClientError {
                // The other partitions can still be read.
                guard let partition = error.partition else { throw error }
                range.leave(partition, error)
            }
        }
        range.unavailable.complain()
        return range.unavailable.isEmpty
    }

    private func show(_ records: FetchedRecords, _ range: ReadingRange) async throws -> ReadingRange {
        var range = range
        guard let end = range.ends[records.partition] else { return range }
        range.advance(records.partition, to: try await printer.show(records, before: end))
        return range
    }

    /// Prints records as they come, also those of new partitions and topics.
    private func follow(_ consumer: Consumer, _ partitions: Set<TopicPartition>) async throws {
        var watch = TopicWatch(options.topics, client, partitions)
        var reporter = OutageReporter()
        while true {
            if let records = try await consumer.fetch(milliseconds: Self.waitMilliseconds) {
                _ = try await printer.show(records, before: Offset(.max))
                if printer.isDone { return }
            } else {
                try await reporter.look(at: consumer)
            }
            if options.partitions.isEmpty {
                let added = await watch.newPartitions()
                consumer.add(
                    Dictionary(added.map { ($0, .earliest) }, uniquingKeysWith: { first, _ in first }))
            }
        }
    }
}

/// Tells on the standard error which partitions cannot be read for a longer time.
struct OutageReporter {
    private var told: Set<TopicPartition> = []

    private static let outageMilliseconds: Int64 = 3_000

    mutating func look(at consumer: Consumer) async throws {
        let outages = try await consumer.outages(ofMilliseconds: Self.outageMilliseconds)
        var newOutages = Unavailable()
        for (partition, error) in outages where !told.contains(partition) { newOutages.add(partition, error) }
        newOutages.complain()
        told = Set(outages.keys)
    }
}
