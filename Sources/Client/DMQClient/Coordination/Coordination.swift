internal import KafkaProtocol

/// Sessions, leases and keys: locks, shared settings and service discovery. Only dmq serves them.
///
///     let coordination = Coordination(client)
///     try await coordination.withLease("nightly-report") { lease in
///         try await writeReport(fencingToken: lease.token)
///     }
///
/// Results are linearizable. Calls are repeated at other brokers for `ClientConfiguration.apiMilliseconds`,
/// and throw `cancelled` when their task is cancelled.
public struct Coordination: Sendable {
    let client: Client

    public init(_ client: Client) { self.client = client }

    @discardableResult
    func ask(
        _ operation: CoordinateOperation, _ request: CoordinateRequest, limits: CallLimits = CallLimits()
    ) async throws(ClientError) -> CoordinateResponse {
        try await client.performCancellably { core, result in
            var request = request
            request.operation = operation.rawValue
            let call = CoordinationCall(core, request, limits, result)
            call.start()
            return call.end
        }
    }

    /// As `ask`, for requests whose effect has to be known also when the task is cancelled.
    @discardableResult
    func askIgnoringCancellation(
        _ operation: CoordinateOperation, _ request: CoordinateRequest, limits: CallLimits = CallLimits()
    ) async throws(ClientError) -> CoordinateResponse {
        try await Task { () -> Result<CoordinateResponse, ClientError> in
            do throws(ClientError) {
                return .success(try await ask(operation, request, limits: limits))
            } catch {
                return .failure(error)
            }
        }.value.get()
    }

    /// Reads all pages of a list. Only the request for the first one waits for a change.
    /// - Parameter last: the name of the last entry of a page.
    func pages(
        _ operation: CoordinateOperation, _ request: CoordinateRequest, last: (CoordinateResponse) -> String?
    ) async throws(ClientError) -> [CoordinateResponse] {
        var pages = [try await ask(operation, request)]
        while let page = pages.last, !page.isComplete, let name = last(page) {
            pages.append(try await ask(operation, CoordinateRequest(name: request.name, startAfter: name)))
        }
        return pages
    }

    /// The entry that a successful response must have.
    func first<Entry>(of entries: [Entry]) throws(ClientError) -> Entry {
        if let entry = entries.first { return entry }
        throw .malformed(node: "of the controller", api: .coordinate, reason: "the response is empty")
    }

    var nowMilliseconds: Int64 { Int64(client.core.lane.timeSource.monotonicNanoseconds() / 1_000_000) }
}
