public import Base

/// A name under which values are measured, with what they mean. The name ends with the unit if there is one,
/// and that of a counter with `_total`, as Prometheus recommends.
public struct MetricFamily: Sendable {
    /// What a value is.
    public enum Kind: String, Sendable {
        /// Only grows, while the node runs.
        case counter
        case gauge
        case histogram
    }

    public let name: StaticString
    public let kind: Kind
    /// One line without backslashes.
    public let meaning: StaticString

    public init(_ name: StaticString, _ kind: Kind, _ meaning: StaticString) {
        self.name = name
        self.kind = kind
        self.meaning = meaning
    }
}

/// A name and a value that tell samples of one family apart.
public typealias MetricLabel = (name: StaticString, value: String)

/// Takes metrics family by family, and writes them in some format.
public protocol MetricWriter {
    /// Begins a family; its samples follow.
    mutating func begin(_ family: MetricFamily)
    mutating func sample(_ labels: [MetricLabel], _ value: Int)
    mutating func sample(_ labels: [MetricLabel], _ value: Double)
    /// - Parameter scale: how many of the histogram's units are one of the family's, as 1e9 nanoseconds are a
    ///   second.
    mutating func sample(_ labels: [MetricLabel], _ histogram: HistogramTable.Histogram, scale: Double)
}

extension MetricWriter {
    /// A family with a single sample.
    public mutating func write(
        _ name: StaticString, _ kind: MetricFamily.Kind, _ meaning: StaticString, _ value: Int
    ) {
        begin(MetricFamily(name, kind, meaning))
        sample([], value)
    }

    public mutating func write(
        _ name: StaticString, _ kind: MetricFamily.Kind, _ meaning: StaticString, _ value: Double
    ) {
        begin(MetricFamily(name, kind, meaning))
        sample([], value)
    }

    /// A family with a sample for each element that has a value.
    public mutating func write<Element>(
        _ name: StaticString, _ kind: MetricFamily.Kind, _ meaning: StaticString,
        _ elements: some Sequence<Element>, _ labels: (Element) -> [MetricLabel], _ value: (Element) -> Int?
    ) {
        begin(MetricFamily(name, kind, meaning))
        for element in elements {
            if let value = value(element) { sample(labels(element), value) }
        }
    }
}

/// What a service has measured at one moment.
package protocol ServiceMetrics: Sendable {
    func write(to writer: inout some MetricWriter)
}
