import Base
internal import TextFormats

extension GivenValue {
    /// Each record is looked for among the points.
    private static let maximumPointCount = 100

    /// Reads points such as `30s=20000, 1m=0`.
    func ramp() throws(LoadError) -> [Pace.Point] {
        var points: [Pace.Point] = []
        for entry in word.split(whereSeparator: { $0 == "," || $0.isNewline }) {
            let parts = entry.split(separator: "=").map(trimmingWhitespace)
            guard parts.count == 2, let time = DurationText.parse(parts[0]), time <= .seconds(60_000_000),
                let rate = Int(parts[1].filter { $0 != "_" }), (0...1_000_000_000).contains(rate)
            else { throw wrong("it must list times and their rates, such as 30s=20000, 1m=5000") }
            points.append(Pace.Point(nanoseconds: time.nanoseconds, rate: rate))
        }
        guard points.count <= Self.maximumPointCount else {
            throw wrong("a ramp has at most \(Self.maximumPointCount) points")
        }
        guard Pace.isInOrder(points) else {
            throw wrong("its times count from the start, and cannot go back")
        }
        return points
    }
}
