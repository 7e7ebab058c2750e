internal import Base
internal import SchemaFormat

/// An error on its way out of nested types, each of which adds its part of the path.
struct Refusal: Error {
    enum Step {
        case field(String)
        case item(Int)
        case key(String)
    }

    /// The text is made on demand, because the search for a union's branch discards most refusals.
    private let problem: @Sendable () -> String
    let isBeyondLimit: Bool
    /// The innermost step comes first.
    private(set) var steps: [Step] = []
    /// The same way through a JSON value, where the label of a union's branch is a step too.
    private(set) var keys: [String] = []

    init(_ problem: @autoclosure @escaping @Sendable () -> String, isBeyondLimit: Bool = false) {
        self.problem = problem
        self.isBeyondLimit = isBeyondLimit
    }

    static var tooDeep: Refusal {
        Refusal("the nesting exceeds the limit of \(SchemaLimits.depth) levels", isBeyondLimit: true)
    }

    func within(_ step: Step) -> Refusal {
        var outer = self
        outer.steps.append(step)
        switch step {
        case .field(let key), .key(let key): return outer.under(key)
        case .item(let index): return outer.under(String(index))
        }
    }

    /// Adds a key that the message does not show.
    func under(_ key: String) -> Refusal {
        var outer = self
        outer.keys.append(key)
        return outer
    }

    func schemaError(prefix: String = "") -> SchemaError {
        let text = prefix + text(root: nil)
        return isBeyondLimit ? .beyondLimit(text) : .invalidSchema(text)
    }

    func dataError(in root: AvroType) -> SchemaError {
        let text = text(root: root.name?.simple)
        return isBeyondLimit ? .beyondLimit(text) : .invalidData(text)
    }

    func text(root: String?) -> String {
        let parts: [String] = steps.reversed().map { step in
            switch step {
            case .field(let name): ".\(name)"
            case .item(let index): "[\(index)]"
            case .key(let key): "[\(quotedText(key))]"
            }
        }
        let path = pathText([root ?? ""] + parts)
        return path.isEmpty ? problem() : "\(path): \(problem())"
    }
}

/// Counts work that the size of the input does not bound.
struct StepAllowance {
    private let limit: Int
    private(set) var spent = 0

    init(_ limit: Int) { self.limit = limit }

    mutating func spend(_ count: Int = 1) throws(Refusal) {
        spent += count
        if spent > limit { throw exhausted }
    }

    private var exhausted: Refusal {
        Refusal("the work exceeds the limit of \(limit) steps", isBeyondLimit: true)
    }
}
