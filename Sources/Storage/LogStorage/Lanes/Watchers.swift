/// Operations that wait for a condition without blocking the lane. Its owner checks the conditions whenever
/// they may have changed.
final class Watchers {
    private var waiting: [(isDone: () -> Bool, then: () -> Void)] = []
    private var isChecking = false

    var isEmpty: Bool { waiting.isEmpty }

    func add(_ isDone: @escaping () -> Bool, _ then: @escaping () -> Void) { waiting.append((isDone, then)) }

    /// Continues the operations whose conditions hold. A condition may start work and so call this again.
    func check(hasFailed: Bool = false) {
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

    /// Forgets all operations when the lane ends. They hold logs, which hold the owner.
    func removeAll() { waiting = [] }
}
