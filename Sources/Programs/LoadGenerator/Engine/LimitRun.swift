import Base

/// Finds the highest rate that a cluster keeps up: in short steps, and then for the whole duration.
struct LimitRun {
    /// A rate that lasts for a step may have used up a burst allowance, or a cache.
    private static let confirmationCount = 5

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
        for number in 0..<Self.confirmationCount {
            guard let rate = candidate, rate > 0, !run.isStopping else { break }
            last = try await measure(
                "confirming \(grouped(rate))/s", rate: rate, run.workload.durationNanoseconds)
            if run.isStopping { break }
            if limit.add(last) {
                limit.rate = rate
                break
            }
            let retreat = RateSearch.precision * Double(1 << number)
            (candidate, limits) = (Int(Double(rate) * (1 - retreat)), last.bottlenecks)
        }
        // What matters is whether the generator has spoiled the next higher rate.
        last.bottlenecks = limits
        var result = await run.result(last)
        result.limit = limit
        return result
    }

    private func measure(_ title: String, rate: Int?, _ nanoseconds: UInt64) async throws -> Measurement {
        var plan = Phase.Plan(title: title, rate: rate, nanoseconds: nanoseconds)
        plan.intervalNanoseconds = max(1, min(plan.intervalNanoseconds, nanoseconds / Self.intervalCount))
        return try await run.measure(plan)
    }
}
