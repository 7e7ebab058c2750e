internal import RecordFormat
public import SchemaFormat

/// The checks that a thread makes for one topic, before other topics have their turn.
///
/// Work is counted in steps instead of time, so that a batch has the same verdict on a busy machine.
public struct ValidationTurn {
    /// The size that a batch may expand to on a thread that other topics wait for.
    public static let briefByteCount = 4 << 20
    /// A few milliseconds, for checking and for parsing schemas.
    private static let briefStepCount = 200_000
    private static let briefSchemaByteCount = 32 << 10
    /// A turn on a thread of its own begins no further check after these.
    private static let longStepCount = 20_000_000

    /// Is asked now and then. If it says yes, the results are of no use.
    public var isAbandoned: () -> Bool = { false }

    private let state: RegistryState
    private let isBrief: Bool
    private let batchStepCount: Int
    private let decompressor: Decompressor
    private var spent = 0
    private var schemaBytesLeft = briefSchemaByteCount

    /// - Parameter isBrief: other topics wait for this thread.
    public init(_ state: RegistryState, isBrief: Bool, batchStepCount: Int = SchemaLimits.batchStepCount) {
        self.state = state
        self.isBrief = isBrief
        self.batchStepCount = batchStepCount
        decompressor = Decompressor(
            maximumByteCount: isBrief ? Self.briefByteCount : RecordBatch.maximumRecordsByteCount)
    }

    /// Whether the work so far is too much for a brief turn.
    public var isCostly: Bool { spent > Self.briefStepCount }
    public var isOver: Bool { isBrief ? isCostly : spent > Self.longStepCount }

    /// Begins the turn of another topic.
    public mutating func restart() { (spent, schemaBytesLeft) = (0, Self.briefSchemaByteCount) }

    /// Nil if the batch needs more than is left of a brief turn.
    public mutating func check(_ batches: RawSpan, _ rule: ValidationRule) -> BatchValidation? {
        let limit = isBrief ? Self.briefStepCount - spent : batchStepCount
        var budget = BatchBudget(
            isBrief: isBrief, stepsLeft: limit, schemaBytesLeft: isBrief ? schemaBytesLeft : .max,
            isAbandoned: isAbandoned)
        let validation = BatchValidation(batches, rule, state, decompressor, &budget)
        spent += limit - budget.stepsLeft
        schemaBytesLeft = budget.schemaBytesLeft
        return isBrief && budget.isSpent ? nil : validation
    }
}

/// What the check of one batch may still use.
struct BatchBudget {
    /// If such a budget does not suffice, the check is repeated with a full one.
    let isBrief: Bool
    var stepsLeft: Int
    var schemaBytesLeft: Int
    let isAbandoned: () -> Bool
    var nextQuestion = Int.max

    var isSpent: Bool { stepsLeft < 0 }

    mutating func spend(_ steps: Int) {
        stepsLeft -= steps
        guard stepsLeft < nextQuestion else { return }
        nextQuestion = stepsLeft - 100_000
        if isAbandoned() { giveUp() }
    }

    mutating func giveUp() { stepsLeft = -1 }
}
