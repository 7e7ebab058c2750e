internal import Base
internal import ClusterTools
internal import DMQClient
internal import KafkaProtocol
internal import SystemIO

/// Repeats what a controller has refused because of the quota `controller_mutation_rate` (KIP-599).
enum MutationQuota {
    /// The connection also waits for the throttle time in the response.
    private static let pauseMilliseconds: Int64 = 100

    /// Gives up when no topic has passed for the client's time-out, so the size of a plan does not matter.
    /// - Parameter send: sends one request for some of the items.
    /// - Returns: the last result for each topic.
    static func waiting<Item, Value>(
        _ items: [Item], topic: (Item) -> String, _ client: Client,
        _ send: ([Item]) async throws -> [String: Result<Value, ClientError>]
    ) async throws -> [String: Result<Value, ClientError>] {
        let clock = CommandHost.current.clock
        var results: [String: Result<Value, ClientError>] = [:]
        var (rest, progress) = (items, clock.monotonicNanoseconds())
        while true {
            results.merge(try await send(rest)) { _, new in new }
            let throttled = rest.filter { item in
                guard case .failure(let error)? = results[topic(item)] else { return false }
                return error.code == .throttlingQuotaExceeded
            }
            let now = clock.monotonicNanoseconds()
            if throttled.count < rest.count { progress = now }
            let isLate = Int64((now - progress) / 1_000_000) >= client.configuration.apiMilliseconds
            if throttled.isEmpty || isLate { return results }
            rest = throttled
            await CommandHost.pause(milliseconds: pauseMilliseconds)
        }
    }
}
