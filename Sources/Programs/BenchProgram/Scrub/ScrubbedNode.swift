import CBaseline
import KafkaProtocol

/// Steers the scrubber of one node.
struct ScrubbedNode {
    private static let pauseNanoseconds: UInt64 = 20_000_000
    private static let timeoutNanoseconds: UInt64 = 600_000_000_000
    private static let brokerResourceType: Int8 = 4

    private let connection: BlockingConnection

    init(port: Int32) throws { connection = try BlockingConnection(port: port) }

    func ask(_ operation: ScrubOperation) throws -> ScrubResponse.Node {
        try connection.send(ScrubRequest(operation: operation.rawValue), version: 0)
        let response = try connection.receive(ScrubRequest.self, version: 0)
        guard let node = response.nodes.first else {
            throw BenchmarkError.broker("no scrub: \(response.errorCode)")
        }
        return node
    }

    /// Runs a pass at full speed, and returns when it and its repairs have ended.
    func scrub() throws -> ScrubResponse.Node {
        _ = try ask(.start)
        return try wait(for: "the end of the scrub") { !$0.isRunning && $0.damage.isEmpty }
    }

    /// Makes a pass due, and restores the default interval as soon as it has begun.
    func beginScheduledPass() throws {
        let before = try ask(.describe).finishedTimeMilliseconds
        try setInterval("1000")
        _ = try wait(for: "a scheduled scrub") { $0.isRunning || $0.finishedTimeMilliseconds != before }
        try setInterval(nil)
    }

    private func setInterval(_ milliseconds: String?) throws {
        let request = IncrementalAlterConfigsRequest(resources: [
            .init(
                resourceType: Self.brokerResourceType, resourceName: "",
                configs: [
                    .init(
                        name: "dmq.scrub.interval.ms", configOperation: milliseconds == nil ? 1 : 0,
                        value: milliseconds)
                ])
        ])
        try connection.send(request, version: 1)
        let answer = try connection.receive(IncrementalAlterConfigsRequest.self, version: 1).responses.first
        guard let answer, answer.errorCode == .none else {
            throw BenchmarkError.broker("scrub interval not set: \(answer?.errorMessage ?? "")")
        }
    }

    private func wait(for what: String, until isTrue: (ScrubResponse.Node) -> Bool) throws
        -> ScrubResponse.Node
    {
        let deadline = dmq_nanoseconds() + Self.timeoutNanoseconds
        while dmq_nanoseconds() < deadline {
            let status = try ask(.describe)
            if isTrue(status) { return status }
            dmq_nap(Self.pauseNanoseconds)
        }
        throw BenchmarkError.broker("waited in vain for \(what)")
    }
}
