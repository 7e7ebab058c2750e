import Base
internal import TextFormats

extension Flow {
    /// A bucket of a file may have so many values that the sum of all its buckets cannot overflow.
    private static let bucketCounts = 1...1 << 36

    /// - Parameter isWhole: adds the time series. The latencies of each interval are pairs of a bucket's
    ///   highest value, in nanoseconds, and its count.
    func write(to json: inout JSONText, isWhole: Bool) {
        json.field("records", recordCount)
        json.field("bytes", byteCount)
        json.field("seconds", seconds)
        json.field("recordsPerSecond", recordsPerSecond)
        json.field("megabytesPerSecond", megabytesPerSecond)
        if batchCount > 0 {
            json.field("batches", batchCount)
            json.field("batchBytes", batchByteCount)
        }
        guard isWhole else { return }
        json.field("nanoseconds", nanoseconds)
        json.field("intervalNanoseconds", intervalNanoseconds)
        json.array("series") { json in
            for point in points { json.object { Self.write(point, to: &$0) } }
        }
    }

    private static func write(_ point: Point, to json: inout JSONText) {
        json.field("records", point.recordCount)
        json.field("bytes", point.byteCount)
        json.array("latencies") { json in
            for bucket in point.latency.buckets {
                json.value(bucket.value)
                json.value(bucket.count)
            }
        }
    }

    init(_ json: OrderedJSON) throws(LoadError) {
        guard let series = json["series"]?.array else {
            throw .input("it has no time series; --output writes them, and --json does not")
        }
        guard let interval = json["intervalNanoseconds"]?.nanoseconds, interval > 0,
            let nanoseconds = json["nanoseconds"]?.nanoseconds, series.count <= Self.maximumPointCount
        else { throw .input("a time series is damaged") }
        self.init(intervalNanoseconds: interval, nanoseconds: nanoseconds)
        (batchCount, batchByteCount) = (json["batches"]?.count ?? 0, json["batchBytes"]?.count ?? 0)
        for entry in series {
            guard let point = Self.point(entry) else {
                throw .input("interval \(points.count + 1) of a time series is damaged")
            }
            points.append(point)
        }
    }

    private static func point(_ json: OrderedJSON) -> Point? {
        guard let records = json["records"]?.count, let bytes = json["bytes"]?.count,
            let numbers = json["latencies"]?.array, numbers.count % 2 == 0
        else { return nil }
        var point = Point(recordCount: records, byteCount: bytes)
        for place in stride(from: 0, to: numbers.count, by: 2) {
            guard let value = numbers[place].nanoseconds, let count = numbers[place + 1].count,
                bucketCounts.contains(count)
            else { return nil }
            point.latency.buckets.append(LatencyHistogram.Bucket(value: value, count: UInt64(count)))
        }
        return point
    }
}

extension OrderedJSON {
    /// A whole number that is not negative, and small enough for sums of many.
    var count: Int? { integer.flatMap { (0..<1 << 53).contains($0) ? Int($0) : nil } }
    var nanoseconds: UInt64? { count.map { UInt64($0) } }
    var texts: [String]? { array?.compactMap(\.text) }
}
