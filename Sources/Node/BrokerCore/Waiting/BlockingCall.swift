internal import Base

/// Lets a thread outside the lanes wait for answers that lanes give later.
package enum BlockingCall {
    /// - Parameter ask: calls the closure that it is given exactly once, from any thread.
    package static func wait<Answer: Sendable>(
        _ ask: (@escaping @Sendable (Answer) -> Void) -> Void
    ) -> Answer {
        let done = WorkersDone(count: 1)
        let found = Locked<Answer?>(nil)
        ask { answer in
            found.withLock { $0 = answer }
            done.finishOne()
        }
        done.wait()
        guard let answer = found.withLock({ $0 }) else { invariantFailed("a call ended without an answer") }
        return answer
    }
}
