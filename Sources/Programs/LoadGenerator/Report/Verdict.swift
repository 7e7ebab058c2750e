/// Whether a run has passed, and how far its figures can be trusted.
struct Verdict {
    enum Grade: String {
        case passed, doubtful, failed
    }

    /// Each of these gives the run an exit status other than 0.
    private(set) var failures: [String] = []
    /// Why the figures may not be those of the cluster, or of the workload.
    private(set) var doubts: [String] = []
    /// The details, and what else a reader must know.
    private(set) var notes: [String]

    init(_ result: LoadResult) {
        let measurement = result.measurement
        if let check = result.check, !check.isClean { failures.append(check.text) }
        if let fault = result.fault, !failures.contains(fault) {
            let count = measurement.failureCount
            failures.append(count == 1 ? fault : "\(grouped(count)) failures, first: \(fault)")
        }
        if let limit = result.limit, limit.rate == nil {
            let lowest = limit.curve.first.flatMap { step in
                step.fault.map { "; at \(grouped(step.rate)) records/s \($0)" }
            }
            failures.append(limit.text + (lowest ?? ""))
        }
        if result.isInterrupted { failures.append(LoadResult.interruptionNote) }

        if !measurement.bottlenecks.isEmpty {
            doubts.append("the load generator was a limit, so the cluster may be faster than these figures")
        }
        if measurement.unsentShare > FoundLimit.toleratedShortfall, let rate = measurement.rate {
            let pace = measurement.ramp.isEmpty ? "\(grouped(rate)) records/s" : "the ramp"
            doubts.append("the figures are not those of \(pace), which was the workload's rate")
        }
        if let check = result.check, case let count = check.unreadCount + check.deletedCount, count > 0 {
            doubts.append("\(grouped(count)) records were never read, so they are neither checked nor timed")
        }
        notes = result.allNotes.filter { $0 != LoadResult.interruptionNote }
    }

    var grade: Grade { !failures.isEmpty ? .failed : doubts.isEmpty ? .passed : .doubtful }

    /// The sign and the words tell the grades apart without colour.
    var headline: String {
        switch grade {
        case .passed: "✓ Passed"
        case .doubtful: "? Passed, with doubts"
        case .failed: "✗ FAILED"
        }
    }
}
