internal import SchemaFormat

/// The work and the stack that one task may still use.
final class Budget {
    /// The subschemas that may be entered at once, counting each `$ref`. A recursive schema needs several
    /// for each level of a record.
    static let maximumDepth = 5 * SchemaLimits.depth

    private let task: String
    private let stepCount: Int
    private(set) var stepsLeft: Int
    private var depth = 0

    /// - Parameter task: the subject of the sentences in errors.
    init(for task: String, stepCount: Int) {
        self.task = task
        self.stepCount = stepCount
        stepsLeft = stepCount
    }

    var spent: Int { stepCount - stepsLeft }

    func spend(_ steps: Int) throws(SchemaError) {
        stepsLeft -= steps
        if stepsLeft < 0 { throw .beyondLimit("\(task) takes more than the limit of \(stepCount) steps") }
    }

    /// Pays for hashing, comparing or scanning a text.
    func spend(reading text: String) throws(SchemaError) { try spend(1 + text.utf8.count / 16) }

    func enterSubschema(at place: Place) throws(SchemaError) {
        try spend(1)
        depth += 1
        guard depth > Self.maximumDepth else { return }
        throw .beyondLimit(
            "\(task) enters more than \(Self.maximumDepth) nested subschemas and references at \(place)"
        )
    }

    func leaveSubschema() { depth -= 1 }
}
