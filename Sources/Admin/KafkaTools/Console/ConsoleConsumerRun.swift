import Base
import CommandSupport
@_spi(Commands) import DMQClient
import SystemIO

/// One run of `kafka-console-consumer`. A task reads and prints, while `run` watches for the time-out and for
/// signals, which must also end a reader that waits for a broker.
final class ConsoleConsumerRun: Sendable {
    private enum Stage { case connecting, reading, leaving, ended }

    private struct Progress {
        var stage = Stage.connecting
        var count = 0
        /// When the wait for the next record began; nil while a record is printed to a slow reader.
        var waitingSince: UInt64?
    }

    private static let pollMilliseconds: Int64 = 20
    /// The time for the last commit and for leaving the group; less than a container has to stop.
    private static let leaveMilliseconds: Int64 = 5_000

    private let options: ConsoleConsumerTool
    private let client: Client
    private let clock = SystemClock()
    private let progress: Locked<Progress>

    init(_ options: ConsoleConsumerTool, _ client: Client) {
        self.options = options
        self.client = client
        progress = Locked(Progress(waitingSince: clock.monotonicNanoseconds()))
    }

    private var stage: Stage {
        get { progress.withLock { $0.stage } }
        set { progress.withLock { $0.stage = newValue } }
    }

    private var isIdle: Bool {
        guard let limit = options.idleMilliseconds, let start = progress.withLock({ $0.waitingSince }) else {
            return false
        }
        return clock.monotonicNanoseconds() > start.adding(milliseconds: limit)
    }

    /// Runs on the main thread, so that its pauses hold up no thread of the reader.
    @MainActor
    func run() async throws {
        let member = options.assignment == nil ? try GroupConsumer(client, options.group) : nil
        let stop = try StopRequest {}
        defer {
            stop.end()
            ToolOutput.warn("Processed a total of \(progress.withLock { $0.count }) messages")
        }
        let reader = Task.detached { try await self.read(as: member) }
        wait { stage == .leaving || stop.signal != nil || isIdle }
        if isIdle { Self.reportEnd("org.apache.kafka.common.errors.TimeoutException") }
        if stage != .leaving { reader.cancel() }
        let deadline = clock.monotonicNanoseconds().adding(milliseconds: Self.leaveMilliseconds)
        wait { stage == .connecting || clock.monotonicNanoseconds() > deadline }
        // A reader that has not ended waits for a broker or for the standard output.
        if stage == .ended { try await reader.value }
        if let signal = stop.signal { throw ToolError.stopped(signal: signal) }
    }

    private func wait(until isOver: () -> Bool) {
        let pause = Pause()
        while stage != .ended, !isOver() {
            pause.wait(nanoseconds: .nanoseconds(milliseconds: Self.pollMilliseconds))
        }
    }

    /// Errors of the consumer leave the exit status at 0, as in Kafka.
    private static func reportEnd(_ reason: String) {
        ToolOutput.warn("ERROR Error processing message, terminating consumer process: \(reason)")
    }

    private func read(as member: GroupConsumer?) async throws {
        defer { stage = .ended }
        if options.maximumCount <= 0 { return }
        var failure: (any Error)?
        do {
            try await connect()
            stage = .reading
            if let member {
                try await show(member.records)
                member.noteHandled()
            } else {
                let consumer = try Consumer(client, options.group.fetching)
                defer { consumer.close() }
                consumer.assign(options.assignment ?? [:])
                try await show(consumer.records)
            }
        } catch let error as ClientError {
            if !Task.isCancelled { Self.reportEnd(ToolOutput.explanation(of: error)) }
        } catch {
            failure = error
        }
        stage = .leaving
        do { try await member?.close() } catch { ToolOutput.log(error) }
        if let failure { throw failure }
    }

    /// Waits for a broker, and lets it create the topic.
    private func connect() async throws {
        _ = try await Admin(client).describeCluster()
        guard let topic = options.topic else { return }
        do {
            _ = try await client.topic(topic, mayCreate: options.mayCreateTopic, milliseconds: 500)
        } catch {
            guard error.isRetriable else { throw error }
            ToolOutput.warn("WARN topic \(topic) does not exist yet")
        }
    }

    private func show(_ records: ConsumerRecords) async throws {
        let output = Output()
        for try await record in records {
            let count = progress.withLock { progress in
                progress.waitingSince = nil
                progress.count += 1
                return progress.count
            }
            do {
                try output.write(options.formatter.line(record))
            } catch let error as ToolError where options.skipsBadRecords {
                ToolOutput.log(error)
            }
            // The record may be committed as soon as the loop continues.
            try output.flush()
            if count >= options.maximumCount { return }
            progress.withLock { $0.waitingSince = clock.monotonicNanoseconds() }
        }
    }
}
