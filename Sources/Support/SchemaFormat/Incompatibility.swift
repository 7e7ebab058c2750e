/// A reason why a reader's schema cannot read data of a writer's schema.
public struct Incompatibility: Sendable, Equatable {
    /// The field, such as `Order.customer.name` or `#/properties/name`.
    public let path: String
    /// The name that Confluent's registry has for the rule, such as `TYPE_MISMATCH`.
    public let rule: String
    /// A sentence that speaks of "the reader" and "the writer", because either can be the new schema.
    public let problem: String
    /// A sentence that says what to change.
    public let remedy: String

    public init(path: String, rule: String, problem: String, remedy: String) {
        self.path = path
        self.rule = rule
        self.problem = problem
        self.remedy = remedy
    }
}

/// The registry's `compatibilityPolicy`, which only JSON Schema uses.
public enum CompatibilityPolicy: String, Sendable {
    case strict = "STRICT"
    /// Optional properties may be added and removed, whether the content is open or closed.
    case lenient = "LENIENT"
}
