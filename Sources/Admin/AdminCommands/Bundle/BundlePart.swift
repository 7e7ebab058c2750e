import Base
internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
import DMQClient
import SystemIO

/// One file of a bundle, and the work that prints its content.
struct BundlePart: Sendable {
    /// What the work has printed, and why that is not all.
    struct Outcome: Sendable {
        var bytes: [UInt8] = []
        var problems: [String] = []
    }

    /// The archive is made in memory. The topics of the largest clusters stay below this.
    private static let maximumByteCount = 128 << 20
    /// A command may complain about each partition.
    private static let maximumProblemCount = 20

    let path: String
    /// Prints like a command, and returns whether it has succeeded.
    let work: @Sendable () async throws -> Bool

    /// Runs the work, and keeps what it has printed when it ends or the time is over. Work that is late is
    /// left to end with the process, because not all that it may wait for can be cancelled.
    func collect(milliseconds: Int64) async -> Outcome {
        let printed = Locked(Outcome())
        let messages = Locked<[UInt8]>([])
        var host = CommandHost.current
        host.capture = { stream, bytes in
            guard stream == .output else { return messages.withLock { $0 += bytes } }
            printed.withLock { outcome in
                if outcome.bytes.count < Self.maximumByteCount {
                    outcome.bytes += bytes
                } else {
                    outcome.problems = ["it is cut off after \(outcome.bytes.count) bytes"]
                }
            }
        }
        let result = await Self.within(milliseconds: milliseconds) { [host] in
            try await CommandHost.$current.withValue(host) { try await work() }
        }
        var outcome = printed.withLock { $0 }
        switch result {
        case .success(true): return outcome
        // The exit status alone is no gap: health has status 1 after a complete examination.
        case .success(false): break
        case .failure(let error): outcome.problems.append("\(error)")
        }
        outcome.problems += messages.withLock { $0 }.split(separator: 0x0A).prefix(Self.maximumProblemCount)
            // Without the program's name.
            .map { String(decoding: $0.drop { $0 != 0x20 }.dropFirst(), as: UTF8.self) }
        return outcome
    }

    /// The result of `work`, or a failure when the time is over.
    static func within<Value: Sendable>(
        milliseconds: Int64, _ work: @escaping @Sendable () async throws -> Value
    ) async -> Result<Value, any Error> {
        let result = Locked<Result<Value, any Error>?>(nil)
        let pause = Pause()
        Task(executorPreference: CommandHost.current.executor) {
            do {
                let value = try await work()
                result.withLock { $0 = .success(value) }
            } catch {
                result.withLock { $0 = .failure(error) }
            }
            pause.end()
        }
        // A thread waits, since the few threads of the tasks are needed for the work.
        await withCheckedContinuation { (continuation: CheckedContinuation<Void, Never>) in
            do {
                try JoinableThread(name: "dmq-bundle") {
                    pause.wait(nanoseconds: .nanoseconds(milliseconds: milliseconds))
                    continuation.resume()
                }.detach()
            } catch {
                result.withLock { $0 = .failure(error) }
                continuation.resume()
            }
        }
        return result.withLock { $0 } ?? .failure(CommandFailure("no answer within \(milliseconds) ms"))
    }
}

extension BundlePart {
    /// A part that is no command. It has its own connections, since a request that hangs holds up all later
    /// ones on its connection.
    init(path: String, like client: Client, _ body: @escaping @Sendable (Admin, Output) async throws -> Bool)
    {
        self.init(path: path) {
            try await client.withTwin { admin in
                let output = Output()
                defer { try? output.flush() }
                return try await body(admin, output)
            }
        }
    }
}
