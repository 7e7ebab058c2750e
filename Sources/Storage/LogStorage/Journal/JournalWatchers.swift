/// The operations that wait for a journal without blocking the lane: checkpoints and truncations.
final class JournalWatchers {
    private var waiting: [(isDone: () -> Bool, then: () -> Void)] = []
    private var isChecking = false

    var isEmpty: Bool { waiting.isEmpty }

    func add(_ isDone: @escaping () -> Bool, _ then: @escaping () -> Void) { waiting.append((isDone, then)) }

    /// Continues the operations whose conditions hold. A condition may start work and so call this again.
    func check(hasFailed: Bool) {
        if waiting.isEmpty || isChecking { return }
        isChecking = true
        defer { isChecking = false }
        var index = 0
        while index < waiting.count {
            let watcher = waiting[index]
            guard hasFailed || watcher.isDone() else {
                index += 1
                continue
            }
            waiting.remove(at: index)
            watcher.then()
        }
    }

    /// Forgets all operations when the lane ends. They hold logs, which hold the journal.
    func removeAll() { waiting = [] }
}
