/// The threads of a pool. The pool decides when one starts and what it does, and serializes all calls.
struct PoolThreads {
    let name: String
    private var threads: [Int: JoinableThread] = [:]
    private var nextKey = 0

    /// - Parameter name: what ps shows, at most 15 bytes.
    init(name: String) { self.name = name }

    var count: Int { threads.count }
    var isEmpty: Bool { threads.isEmpty }

    /// Starts a thread that runs `body` with its key for `detach`.
    /// - Returns: false if the process may have no more threads. The present ones then do the work.
    /// - Throws: when there is no thread and none can be started.
    @discardableResult
    mutating func start(_ body: @escaping @Sendable (_ key: Int) -> Void) throws(IOError) -> Bool {
        let key = nextKey
        nextKey += 1
        do throws(IOError) {
            threads[key] = try JoinableThread(name: name) { body(key) }
            return true
        } catch {
            if threads.isEmpty { throw error }
            return false
        }
    }

    /// Removes a thread that is about to end by itself.
    mutating func detach(_ key: Int) { threads.removeValue(forKey: key)?.detach() }

    /// Removes all threads, so that the caller can end them after it has released the pool's lock.
    mutating func takeAll() -> PoolThreads {
        defer { threads = [:] }
        return self
    }

    /// Joins or detaches the threads that `takeAll` has returned. The pool must have told them to stop.
    func end(waits: Bool) {
        for thread in threads.values { if waits { thread.join() } else { thread.detach() } }
    }
}
