internal import KafkaProtocol

/// The current state of one or several keys, and then each newer state.
///
/// Nothing is buffered: a slow reader skips to the latest state. The sequence ends when its task is cancelled
/// or the client is closed.
public struct KeyWatch<Element: Sendable>: AsyncSequence, Sendable {
    /// An error that retries have not solved.
    public typealias Failure = ClientError

    let coordination: Coordination
    let operation: CoordinateOperation
    let name: String
    let element: @Sendable ([CoordinationKey]) -> Element

    /// Bounds the time for which a broker that is cut off from the controller can hide a change.
    private static var waitMilliseconds: Int32 { 10_000 }

    /// Begins with the current state.
    public func makeAsyncIterator() -> AsyncIterator { AsyncIterator(watch: self) }

    /// The iterator of one loop.
    public struct AsyncIterator: AsyncIteratorProtocol {
        let watch: KeyWatch
        /// The greatest version and the number of keys. Every change alters one of them.
        var known: (version: Int64, count: Int32) = (-1, 0)

        /// Waits for a state that differs from the previous one.
        public mutating func next(
            isolation actor: isolated (any Actor)? = #isolation
        ) async throws(ClientError) -> Element? {
            let request = CoordinateRequest(
                name: watch.name, maxWaitMilliseconds: KeyWatch.waitMilliseconds, knownVersion: known.version,
                knownCount: known.count)
            do throws(ClientError) {
                while true {
                    let pages = try await watch.coordination.pages(watch.operation, request) { @Sendable in
                        $0.keys.last?.name
                    }
                    // The first page counts, so that a change between two pages is returned next.
                    guard let page = pages.first, (page.lastVersion, page.count) != known else { continue }
                    known = (page.lastVersion, page.count)
                    return .some(watch.element(pages.flatMap(\.keys).map(CoordinationKey.init)))
                }
            } catch {
                switch error {
                case .cancelled, .closed: return nil
                default: throw error
                }
            }
        }
    }
}
