import Base

/// Finds the highest rate that a cluster keeps up: in short steps, and then for the whole duration.
struct LimitRun {
    /// By these shares the rate goes back after each failed confirmation. A rate that lasts for a step may
    /// have used up a burst allowance or a cache, but the first failure may as well be a passing pause.
    private static let retreats = [0, 1, 2, 4, 8, 16].map { RateSearch.precision * $0 }

    /// A step has at least so many intervals, in which a growing latency can show.
    private static let intervalCount: UInt64 = 12

    let run: LoadRun
    let p99Nanoseconds: UInt64?
    let stepNanoseconds: UInt64

    func result() async throws -> LoadResult {
        try await run.open()
        try await run.warmUp(rate: nil)
        var limit = FoundLimit(p99Nanoseconds: p99Nanoseconds)
        var last = try await measure("finding the throughput", rate: nil, stepNanoseconds)
        let throughput = Double(last.written?.recordCount ?? 0) / max(last.seconds, 1e-9)
        var search = RateSearch(throughput: throughput)
        var limits: [String] = []
        while !run.isStopping, throughput > 0, let rate = search.next {
            last = try await measure("trying \(grouped(rate))/s", rate: rate, stepNanoseconds)
            if run.isStopping { break }
            let lasts = limit.add(last)
            search.note(rate, lasts: lasts)
            if !lasts { limits = last.bottlenecks }
        }
        var candidate = search.lasting
        for retreat in Self.retreats {
            guard let rate = candidate, rate > 0, !run.isStopping else { break }
            last = try await measure(
                "confirming \(grouped(rate))/s", rate: rate, run.workload.durationNanoseconds)
            if run.isStopping { break }
            if limit.add(last) {
                limit.rate = rate
                break
            }
            (candidate, limits) = (Int(Double(rate) * (1 - retreat)), last.bottlenecks)
        }
        // What matters is whether the generator has spoiled the next higher rate.
        last.bottlenecks = limits
        var result = await run.result(last)
        result.limit = limit
        return result
    }

    private func measure(_ title: String, rate: Int?, _ nanoseconds: UInt64) async throws -> Measurement {
        var plan = Phase.Plan(title: title, pace: rate.map { Pace(rate: $0) }, nanoseconds: nanoseconds)
        plan.outwaitsQuota = true
        plan.intervalNanoseconds = max(1, min(plan.intervalNanoseconds, nanoseconds / Self.intervalCount))
        return try await run.measure(plan)
    }
}
