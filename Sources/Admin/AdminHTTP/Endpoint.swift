internal import Base
internal import TextFormats

/// A route of the REST interface with its description and its handler.
struct Endpoint: Sendable {
    enum Content: Sendable {
        case json(Schema)
        /// Of another type, named as HTTP does.
        case text(type: String)
    }

    let method: String
    /// Parts in braces stand for parameters: `/api/v1/groups/{id}`.
    let path: String
    /// A word for programs that are made from the document.
    let name: String
    let summary: String
    var parameters: [Parameter] = []
    /// Whether the handler reads the query itself.
    var takesAnyParameter = false
    /// Of the request.
    var body: Schema?
    var status = 200
    let answer: Content
    /// Statuses of refusals beside those that every endpoint has.
    var refusals: [Int] = []
    let begin: @Sendable (Call) throws(RequestRefusal) -> CallStep<HTTPAnswer>

    let parts: [Substring]
    /// Answered without a user and under any name: for load balancers.
    var isOpen: Bool { path.hasPrefix("/health/") }

    var pool: CallScheduler.Pool { isOpen ? .probes : path == "/metrics" ? .metrics : .requests }

    /// An endpoint whose handler keeps its thread until it has the answer.
    init(
        _ method: String, _ path: String, _ name: String, _ summary: String, parameters: [Parameter] = [],
        body: Schema? = nil, status: Int = 200, answer: Content, refusals: [Int] = [],
        run: @escaping @Sendable (Call) throws(RequestRefusal) -> HTTPAnswer
    ) {
        self.init(
            method, path, name, summary,
            waiting: { (call: Call) throws(RequestRefusal) -> CallStep<HTTPAnswer> in .done(try run(call)) },
            parameters: parameters, body: body, status: status, answer: answer, refusals: refusals)
    }

    /// An endpoint whose requests may wait for long.
    init(
        _ method: String, _ path: String, _ name: String, _ summary: String,
        waiting begin: @escaping @Sendable (Call) throws(RequestRefusal) -> CallStep<HTTPAnswer>,
        parameters: [Parameter] = [], body: Schema? = nil, status: Int = 200, answer: Content,
        refusals: [Int] = []
    ) {
        self.method = method
        self.path = path
        self.name = name
        self.summary = summary
        self.parameters = parameters
        self.body = body
        self.status = status
        self.answer = answer
        self.refusals = refusals
        self.begin = begin
        parts = path.split(separator: "/", omittingEmptySubsequences: true)
    }

    /// The values of the parts in braces, where `asked` is a path of this endpoint.
    func values(of asked: [String]) -> [String: String]? {
        guard asked.count == parts.count else { return nil }
        var values: [String: String] = [:]
        for (part, word) in zip(parts, asked) {
            if part.hasPrefix("{") {
                values[String(part.dropFirst().dropLast())] = word
            } else if part != word {
                return nil
            }
        }
        return values
    }
}

/// A part of a path or of a query.
struct Parameter: Sendable {
    enum Place: String, Sendable { case path, query }
    enum Kind: Sendable {
        case text
        case choice([String])
        case integer(ClosedRange<Int64>, Measure = .items)
    }

    let name: String
    let place: Place
    let kind: Kind
    /// What stands for it where it is missing.
    let standard: String?
    let summary: String

    static func path(_ name: String, _ kind: Kind, _ summary: String) -> Parameter {
        Parameter(name: name, place: .path, kind: kind, standard: nil, summary: summary)
    }

    static func query(
        _ name: String, _ kind: Kind, standard: String? = nil, _ summary: String
    ) -> Parameter {
        Parameter(name: name, place: .query, kind: kind, standard: standard, summary: summary)
    }

    /// Checks a value.
    /// - Returns: the value as `Call` expects it: numbers as plain digits.
    func canonical(_ value: String, now: Int64) throws(RequestRefusal) -> String {
        switch kind {
        case .text: return value
        case .choice(let words):
            if words.contains(value) { return value }
            throw .badRequest(
                "\(name) cannot be \(quotedText(value)).",
                hint: "It must be one of \(words.joined(separator: ", ")).")
        case .integer(let range, let measure):
            let bound =
                range.upperBound == .max
                ? "of at least \(range.lowerBound)" : "from \(range.lowerBound) to \(range.upperBound)"
            var hint = "It must be a whole number \(bound)."
            do throws(QuantityError) {
                let number = try measure.number(value, now: now)
                if range.contains(number) { return String(number) }
            } catch {
                if case .items = measure {
                } else {
                    hint = "It must be a number \(bound), or with a unit: \(error)."
                }
            }
            throw .badRequest("\(name) cannot be \(quotedText(value)).", hint: hint)
        }
    }
}
