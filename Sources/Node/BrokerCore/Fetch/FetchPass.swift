/// What a fetch asks of its lanes (docs/decisions/0022-fetches.md).
enum FetchPass {
    /// Check the partitions. Read the records that will be sent, and measure those that may not.
    case survey
    /// Read the measured records that were given room in the response.
    case allotted
    /// Read the other measured records, because some with room were not in memory or not there.
    /// Each lane may fill this room.
    case remaining(FetchRoom)
}

/// Room for records in a response.
struct FetchRoom {
    var byteCount: Int
    /// No earlier partition has records, so a batch is sent even if it exceeds the limits.
    var isFirst = true

    mutating func use(_ used: Int) {
        byteCount = max(byteCount - used, 0)
        isFirst = isFirst && used == 0
    }
}

/// What lanes have found for a fetch.
struct FetchYield {
    var byteCount = 0
    /// See `FetchAnswer.measuredByteCount`.
    var measuredByteCount = 0
    /// Whether a partition needs a response now, regardless of `fetch.min.bytes`.
    var isUrgent = false
    /// Whether a partition has records that are not in memory yet.
    var isCold = false
    /// See `FetchAnswer.isBehind`.
    var isBehind = false

    /// Whether the fetch need not wait for more records.
    func satisfies(_ minimumByteCount: Int) -> Bool {
        isUrgent || isBehind || byteCount + measuredByteCount >= minimumByteCount
    }

    mutating func add(_ item: FetchItem) {
        byteCount += item.answer.byteCount
        measuredByteCount += item.answer.measuredByteCount
        isUrgent = isUrgent || item.answer.isUrgent
        isCold = isCold || item.answer.isCold
        isBehind = isBehind || item.answer.isBehind
    }

    mutating func add(_ other: FetchYield) {
        byteCount += other.byteCount
        measuredByteCount += other.measuredByteCount
        isUrgent = isUrgent || other.isUrgent
        isCold = isCold || other.isCold
        isBehind = isBehind || other.isBehind
    }
}
