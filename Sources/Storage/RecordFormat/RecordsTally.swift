/// Checks the offsets and keys of a batch's records in their order, and collects the range of their times.
struct RecordsTally {
    private let baseTimestamp: Int64
    private let lastOffsetDelta: Int32
    private let requiresKeys: Bool
    private let allowsGaps: Bool
    /// The number of records that were added.
    private(set) var count = 0
    private var expectedDelta: Int32 = 0
    /// Unsigned, so that negative timestamps lie above all others.
    private var minTimestamp = UInt64.max
    private var maxTimestamp = Int64.min
    private var deltaOfMaxTimestamp: Int32 = 0
    /// 0 with LogAppendTime, where all records have the same time; otherwise all bits are set.
    private let timestampDeltaMask: Int64

    init(_ header: RecordBatchHeader, requireKeys: Bool, requireConsecutiveOffsets: Bool) {
        let isStamped = header.attributes.timestampType == .logAppendTime
        baseTimestamp = (isStamped ? header.maxTimestamp : header.baseTimestamp).rawValue
        timestampDeltaMask = isStamped ? 0 : -1
        lastOffsetDelta = header.lastOffsetDelta
        (requiresKeys, allowsGaps) = (requireKeys, !requireConsecutiveOffsets)
    }

    /// - Returns: the rule that the record breaks; it is not added then.
    @inline(__always)
    mutating func add(_ fields: RecordFields) -> RecordDefect? {
        let delta = fields.offsetDelta
        guard delta == expectedDelta || allowsGaps && delta > expectedDelta, delta <= lastOffsetDelta else {
            return .offsetDelta(found: delta, expected: expectedDelta)
        }
        if fields.keyByteCount < 0 && requiresKeys { return .missingKey }
        let timestamp = baseTimestamp &+ (fields.timestampDelta & timestampDeltaMask)
        minTimestamp = min(minTimestamp, UInt64(bitPattern: timestamp))
        if timestamp > maxTimestamp { (maxTimestamp, deltaOfMaxTimestamp) = (timestamp, delta) }
        expectedDelta = delta &+ 1
        count &+= 1
        return nil
    }

    /// Adds the records from `start` on, until `count` is `endIndex`, or a record is cut off or faulty. This
    /// is the inner loop of validation, and works on a local copy so that it stays in registers.
    /// - Returns: the position of the first record that was not added.
    @inline(never)
    mutating func add(_ records: RawSpan, from start: Int, endIndex: Int) -> Int {
        var (tally, position) = (self, start)
        while tally.count < endIndex, let fields = try? RecordFields(records, at: position) {
            guard case .none = tally.add(fields) else { break }
            position = fields.end
        }
        self = tally
        return position
    }

    func summary(of header: RecordBatchHeader, byteCount: Int) -> RecordsSummary {
        RecordsSummary(
            minTimestamp: Int64(exactly: minTimestamp).map { Timestamp($0) } ?? .none,
            maxTimestamp: count == 0 ? .none : Timestamp(maxTimestamp),
            offsetOfMaxTimestamp: Offset(header.baseOffset.rawValue &+ Int64(deltaOfMaxTimestamp)),
            byteCount: byteCount)
    }
}
