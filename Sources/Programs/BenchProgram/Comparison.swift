import Base
import CBaseline

/// What a benchmark depends on, for the report.
typealias Setting = (name: String, value: String)

/// A piece of work that is measured beside its baseline.
struct Benchmark {
    /// Stands above the figures.
    let title: String
    /// What the baseline is, in a word for the report.
    var baselineName = "C"
    let settings: [Setting]
    let metrics: [Metric]
    var targets: [Target] = []
    /// Makes what the runs need, which lasts as long as the result. Not timed.
    let prepare: () throws -> Sides

    func expecting(_ targets: [Target]) -> Benchmark {
        var benchmark = self
        benchmark.targets = targets
        return benchmark
    }
}

/// The runs of one round.
struct Sides {
    var ours: () throws -> Sample
    var baseline: () throws -> Sample
    /// Further work whose figures are shown for orientation, without targets.
    var references: [Reference] = []
}

extension Sides {
    /// The same measurement of two things.
    init<Subject>(_ ours: Subject, beside baseline: Subject, measure: @escaping (Subject) throws -> Sample) {
        self.init(ours: { try measure(ours) }, baseline: { try measure(baseline) })
    }
}

/// Work that gets a column of its own in a benchmark's report.
struct Reference {
    let name: String
    let run: () throws -> Sample
}

/// What a figure is to be.
struct Target {
    enum Bound {
        case ratioAtLeast(Double)
        case ratioAtMost(Double)
        case atLeast(Double)
        case atMost(Double)
    }

    let metricName: String
    let bound: Bound

    init(_ metric: Metric, _ bound: Bound) {
        metricName = metric.name
        self.bound = bound
    }

    /// As it stands in the report.
    func text(baseline: String) -> String {
        switch bound {
        case .ratioAtLeast(let limit): ">= \(limit) x \(baseline)"
        case .ratioAtMost(let limit): "<= \(limit) x \(baseline)"
        case .atLeast(let limit): ">= \(limit)"
        case .atMost(let limit): "<= \(limit)"
        }
    }

    /// Nil when the figure is not there.
    func isMet(by figure: Figure) -> Bool? {
        switch bound {
        case .ratioAtLeast(let limit): figure.ratio.map { $0 >= limit }
        case .ratioAtMost(let limit): figure.ratio.map { $0 <= limit }
        case .atLeast(let limit): figure.median >= limit
        case .atMost(let limit): figure.median <= limit
        }
    }
}

/// The median and the range of one value over several runs.
struct Spread {
    let median: Double
    let range: ClosedRange<Double>

    /// - Returns: nil without values.
    init?(_ values: [Double]) {
        guard let middle = BenchProgram.median(of: values), let lowest = values.min(),
            let highest = values.max()
        else { return nil }
        median = middle
        range = lowest...highest
    }
}

/// One metric over all runs.
struct Figure {
    /// The baseline or a reference. Its fields are nil if it has no such figure.
    struct Side {
        let values: Spread?
        /// Each run of ours divided by this side's run in the same round, so that what slows the machine for
        /// a while slows both.
        let ratios: Spread?
    }

    let metric: Metric
    let ours: Spread
    let baseline: Side
    let references: [Side]

    /// - Parameter references: the samples of each reference.
    /// - Returns: nil where the samples say nothing about the metric.
    init?(_ metric: Metric, ours: [Sample], baseline: [Sample], references: [[Sample]] = []) {
        guard let values = Spread(ours.compactMap(metric.value)) else { return nil }
        func side(_ samples: [Sample]) -> Side {
            let ratios = zip(ours, samples).compactMap { ours, theirs -> Double? in
                guard let value = metric.value(ours), let other = metric.value(theirs), other > 0 else {
                    return nil
                }
                return value / other
            }
            return Side(values: Spread(samples.compactMap(metric.value)), ratios: Spread(ratios))
        }
        self.metric = metric
        self.ours = values
        self.baseline = side(baseline)
        self.references = references.map(side)
    }

    var median: Double { ours.median }
    var best: Double { metric.best(of: ours) }
    var baselineMedian: Double? { baseline.values?.median }
    var baselineBest: Double? { baseline.values.map(metric.best) }
    var ratio: Double? { baseline.ratios?.median }
}

extension Metric {
    fileprivate func best(of values: Spread) -> Double {
        isBetterHigh ? values.range.upperBound : values.range.lowerBound
    }
}

/// The middle value, the mean of the two in the middle of an even number; nil of none.
func median(of values: [Double]) -> Double? {
    if values.isEmpty { return nil }
    let sorted = values.sorted()
    let middle = sorted.count / 2
    return sorted.count % 2 == 1 ? sorted[middle] : (sorted[middle - 1] + sorted[middle]) / 2
}

/// All runs of one benchmark.
struct Comparison {
    let title: String
    var baselineName = "C"
    var referenceNames: [String] = []
    let settings: [Setting]
    let figures: [Figure]
    let targets: [Target]
    let runCount: Int
    /// At the end: what else the machine had to do shows in the figures.
    var loadAverage = 0.0
    /// Of the last run of ours.
    let hash: UInt64

    /// Runs the baseline, ours and the references in turn, `count` times.
    /// - Parameter showsTargets: false where the sizes are too small to say anything.
    static func run(
        _ benchmark: Benchmark, count: Int, showsTargets: Bool, progress: Progress
    ) throws -> Comparison {
        progress.show(benchmark.title, done: 0)
        defer { progress.end() }
        let sides = try benchmark.prepare()
        let references = sides.references
        let runs = [sides.baseline, sides.ours] + references.map(\.run)
        var samples: [[Sample]] = runs.map { _ in [] }
        for step in 0..<count * runs.count {
            progress.show(benchmark.title, done: Double(step) / Double(count * runs.count))
            samples[step % runs.count].append(try runs[step % runs.count]())
        }
        let (baseline, ours, others) = (samples[0], samples[1], Array(samples[2...]))
        return Comparison(
            title: benchmark.title, baselineName: benchmark.baselineName,
            referenceNames: references.map(\.name), settings: benchmark.settings,
            figures: benchmark.metrics.compactMap {
                Figure($0, ours: ours, baseline: baseline, references: others)
            },
            targets: showsTargets ? benchmark.targets : [], runCount: count,
            loadAverage: dmq_load_average(), hash: ours.last?.hash ?? 0)
    }

    func target(of figure: Figure) -> Target? { targets.first { $0.metricName == figure.metric.name } }
}
