internal import Base
internal import CommandSupport
@_spi(Commands) internal import DMQClient

/// The calls of a worker to the brokers. They may take long, so they run beside its `JobLoop`.
struct JobSource: Sendable {
    /// What the loop asks for.
    enum Demand {
        case upTo(Int)
        /// The jobs that brokers have handed out already.
        case remaining
    }

    let options: WorkOptions
    let client: Client
    let consumer: ShareConsumer

    /// A fetch cannot be taken back, so it is short: jobs may arrive for this time after the last demand.
    static let waitMilliseconds: Int64 = 100
    private static let commitMilliseconds: Int64 = 1000
    private static let probeMilliseconds: Int64 = 10_000

    /// Answers each demand with one event `taken`.
    func serve(_ demands: AsyncStream<Demand>, _ events: AsyncStream<JobLoop.Event>.Continuation) async {
        let input = JobInput(options, client)
        var lastWarning = ""
        for await demand in demands {
            var jobs: [Job] = []
            do {
                for record in try await take(demand) {
                    jobs.append(Job(record: record, input: try await input.bytes(of: record)))
                    lastWarning = ""
                }
            } catch let error as ClientError where !Self.isLasting(error) {
                let warning = "\(error); the worker goes on"
                if exchange(&lastWarning, with: warning) != warning { Terminal.complain(warning) }
            } catch {
                events.yield(.failed("\(error)"))
            }
            events.yield(.taken(jobs))
        }
    }

    private func take(_ demand: Demand) async throws(ClientError) -> [ShareRecord] {
        switch demand {
        case .upTo(let count):
            try await consumer.poll(milliseconds: Self.waitMilliseconds, recordCount: count)
        case .remaining: try await consumer.remainingRecords()
        }
    }

    /// A worker outlasts brokers that are away, but not a refusal such as that of a password.
    private static func isLasting(_ error: ClientError) -> Bool {
        switch error {
        case .refused, .link, .closed: error.recovery == .giveUp
        default: false
        }
    }

    /// False also while that cannot be found out.
    func isDrained() async -> Bool {
        guard let found = try? await Admin(client).describeTopics(consumer.configuration.topics) else {
            return false
        }
        var topics: [TopicDescription] = []
        for result in found.values {
            do { topics.append(try result.get()) } catch {
                if error.code != .unknownTopicOrPartition { return false }
            }
        }
        return (try? await client.isDrained(options.queue, topics, countsDelayed: options.awaitsDelayed))
            == true
    }

    /// Reports acknowledgements that brokers have not stored, until the task is cancelled.
    func watchAcknowledgements() async {
        while (try? await client.pause(milliseconds: Self.commitMilliseconds)) != nil {
            do { try await consumer.commit() } catch { Self.reportUnstored(error) }
        }
    }

    /// Reports an outage and its end, until the task is cancelled. The consumer just keeps trying, which
    /// looks like an empty queue.
    func watchCluster() async {
        var wasAway = false
        while (try? await client.pause(milliseconds: Self.probeMilliseconds)) != nil {
            let isAway = (try? await Admin(client).describeCluster()) == nil
            if Task.isCancelled || exchange(&wasAway, with: isAway) == isAway { continue }
            Terminal.complain(
                isAway ? "no broker responds; the worker keeps trying" : "a broker responds again")
        }
    }

    /// - Returns: whether the last acknowledgements are stored.
    func close() async -> Bool {
        do {
            try await consumer.close()
            return true
        } catch {
            Self.reportUnstored(error)
            return false
        }
    }

    private static func reportUnstored(_ error: ClientError) {
        Terminal.complain("finished jobs may run again: \(error)")
    }
}
