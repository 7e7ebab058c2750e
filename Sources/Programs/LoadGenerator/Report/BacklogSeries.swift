extension LoadResult {
    /// The records that were written and not yet read, over all subscriptions, at the start and at the end of
    /// each interval. Empty for a run that does not both write and read.
    var backlogSeries: [(seconds: Double, recordCount: Double)] {
        guard let written = measurement.written, let read = measurement.read, let readsPerRecord else {
            return []
        }
        // The flow that has gone on for longer may have merged its intervals once more.
        let interval = max(written.intervalNanoseconds, read.intervalNanoseconds)
        let end = [written, read].map { UInt64($0.points.count) * $0.intervalNanoseconds }.max() ?? 0
        let last = max(written.nanoseconds, read.nanoseconds)
        return stride(from: 0, to: end + interval, by: Int(interval)).map { moment in
            let unread =
                written.recordCount(before: moment) * readsPerRecord - read.recordCount(before: moment)
            // A consumer may get a record before its producer gets the acknowledgement.
            return (Double(min(moment, last)) / 1e9, max(0, unread))
        }
    }

    /// Nil if that is unknown: consumers with fixed partitions share them if there are too few.
    private var readsPerRecord: Double? {
        let text = { (name: String) in settings.first { $0.name == name }?.value }
        let number = { (name: String) in text(name).flatMap { UInt32($0) }.map { Double($0) } }
        guard let subscriptions = number("subscriptions"), subscriptions > 0 else { return nil }
        if text("reading") == Workload.Reading.assigned.rawValue,
            (number("consumers") ?? 0) / subscriptions > number("partitions") ?? 0
        {
            return nil
        }
        return subscriptions / max(1, number("topics") ?? 1)
    }
}

extension Flow {
    fileprivate func recordCount(before moment: UInt64) -> Double {
        Double(points.prefix(Int(moment / intervalNanoseconds)).reduce(0) { $0 + $1.recordCount })
    }
}
