/// Why a schema, or data for it, is refused. The texts are clauses that name the place and the cause.
public enum SchemaError: Error, Sendable, Equatable, CustomStringConvertible {
    case invalidSchema(String)
    case invalidData(String)
    /// One of `SchemaLimits` is exceeded.
    case beyondLimit(String)

    public var description: String {
        switch self {
        case .invalidSchema(let reason), .invalidData(let reason), .beyondLimit(let reason): reason
        }
    }
}
