import Base
internal import TextFormats

/// The highest rate that lasts, and the rates that were tried on the way.
struct FoundLimit: Sendable {
    /// One rate that was tried.
    struct Step: Sendable {
        let rate: Int
        let megabytesPerSecond: Double
        /// In nanoseconds, at `percents`.
        let latencies: [UInt64]
        /// Why the rate does not last.
        let fault: String?

        var p99: UInt64 { latencies[1] }
    }

    static let percents: [(name: String, percent: Double)] = [("p50", 50), ("p99", 99), ("p99.9", 99.9)]
    /// The share of the due records that may stay unsent at the end.
    static let toleratedShortfall = 0.01
    /// A latency that rises by more than this share of the passing time shows a growing backlog.
    private static let toleratedGrowth = 0.01
    /// So does a last record that is late by this share of the step.
    private static let toleratedOvertime = 0.2
    /// By this share a p99 varies anyway.
    private static let noise = 0.3

    var p99Nanoseconds: UInt64?
    /// In the order in which they were tried.
    var steps: [Step] = []
    /// Nil if no rate was confirmed.
    var rate: Int?

    /// The last step at each rate, in ascending order.
    var curve: [Step] {
        Dictionary(steps.map { ($0.rate, $0) }) { $1 }.values.sorted { $0.rate < $1.rate }
    }

    var text: String {
        let goal =
            p99Nanoseconds.map { " with a p99 of at most \(DurationText.format(nanoseconds: $0))" } ?? ""
        return rate.map { "\(grouped($0)) records/s last\(goal)" } ?? "no rate was found to last\(goal)"
    }

    /// Judges a phase at a rate.
    /// - Returns: whether that rate lasts.
    mutating func add(_ measurement: Measurement) -> Bool {
        guard let rate = measurement.rate, let flow = measurement.outermost else { return false }
        let latency = flow.latency
        let step = Step(
            rate: rate, megabytesPerSecond: measurement.written?.megabytesPerSecond ?? 0,
            latencies: Self.percents.map { latency.percentile($0.percent) },
            fault: fault(of: measurement, flow))
        steps.append(step)
        return step.fault == nil
    }

    private func fault(of measurement: Measurement, _ flow: Flow) -> String? {
        let fault: String
        if measurement.failureCount + measurement.unreadCount > 0 {
            fault = "records fail or are not read"
        } else if measurement.unsentShare > Self.toleratedShortfall {
            fault = "the producers fall behind"
        } else if Self.grows(flow, within: measurement.offeredNanoseconds) {
            fault = "the backlog grows"
        } else if flow.latency.percentile(99) > p99Nanoseconds ?? .max {
            fault = "p99 is too high"
        } else {
            return nil
        }
        return measurement.bottlenecks.isEmpty ? fault : fault + "; the generator was a limit"
    }

    /// Compares the best p99 of an interval in the second and in the last third; in the first, queues fill up
    /// to their lasting size. A passing stall does not move them, but one slow partition or group does. One
    /// that delivers nothing shows in how late the last record arrives.
    private static func grows(_ flow: Flow, within nanoseconds: UInt64) -> Bool {
        let count = flow.wholePoints(within: nanoseconds).count
        let third = max(1, count / 3)
        let best = { (points: ArraySlice<Flow.Point>) in
            points.filter { !$0.latency.isEmpty }.map { $0.latency.histogram.percentile(99) }.min()
        }
        guard let early = best(flow.points.dropFirst(third).prefix(third)) ?? best(flow.points[...]) else {
            return true
        }
        let overtime = flow.nanoseconds.subtractingSaturated(nanoseconds + early)
        if Double(overtime) > toleratedOvertime * Double(nanoseconds) { return true }
        // At a low rate an interval may have no record. Those after the end have only the stragglers.
        guard let late = best(flow.points.prefix(count).dropFirst(count - third)) else { return false }
        let span = Double(third) * Double(flow.intervalNanoseconds)
        return Double(late) > Double(early) + max(toleratedGrowth * span, noise * Double(early))
    }

    // MARK: JSON

    func write(to json: inout JSONText) {
        json.field("recordsPerSecond", rate)
        json.field("p99Nanoseconds", p99Nanoseconds)
        json.array("steps") { json in
            for step in steps {
                json.object { json in
                    json.field("recordsPerSecond", step.rate)
                    json.field("megabytesPerSecond", step.megabytesPerSecond)
                    for (entry, latency) in zip(Self.percents, step.latencies) {
                        json.field(entry.name + "Nanoseconds", latency)
                    }
                    json.field("fault", step.fault)
                }
            }
        }
    }
}

extension FoundLimit {
    init(_ json: OrderedJSON) {
        (rate, p99Nanoseconds) = (json["recordsPerSecond"]?.count, json["p99Nanoseconds"]?.nanoseconds)
        steps = (json["steps"]?.array ?? []).map { step in
            Step(
                rate: step["recordsPerSecond"]?.count ?? 0,
                megabytesPerSecond: step["megabytesPerSecond"]?.double ?? 0,
                latencies: Self.percents.map { step[$0.name + "Nanoseconds"]?.nanoseconds ?? 0 },
                fault: step["fault"]?.text)
        }
    }
}
