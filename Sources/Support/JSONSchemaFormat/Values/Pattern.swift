internal import Base
internal import CPCRE2
internal import SchemaFormat

/// A regular expression, matched by PCRE2 at the cost of a budget.
///
/// Threads can share it, because PCRE2 never changes compiled code.
final class Pattern: @unchecked Sendable {
    /// Loads the library when it is first read.
    private static let isAvailable = dmq_pattern_begin() != 0
    /// The memory for backtracking. A repeated group takes at least 128 bytes for each round.
    private static let heapKibibytes: UInt32 = 64 << 10
    /// PCRE2 compiles to at most 64 KiB, which a longer pattern would hardly fit.
    private static let maximumByteCount = 16 << 10

    /// PCRE2's errors for what other engines match: a large count, large code, a look-behind of variable
    /// length, an unknown property, and a surrogate. Producers must be able to register such a schema.
    private static let restrictions: Set<Int32> = [105, 120, 125, 147, 173]

    let source: String
    private let compiled: dmq_pattern

    init(_ source: String, at place: Place, budget: Budget) throws(SchemaError) {
        guard Self.isAvailable else {
            throw .invalidSchema("\(place): patterns need libpcre2; install the package libpcre2-8-0")
        }
        guard source.utf8.count <= Self.maximumByteCount else {
            throw .beyondLimit("\(place): the pattern has more than \(Self.maximumByteCount) bytes")
        }
        let translation = PatternTranslation(source)
        var refusal: String { "\(place): the pattern \(quotedText(source)) cannot be used" }
        if let foreign = translation.foreignSyntax {
            throw .invalidSchema("\(refusal): \(quotedText(foreign)) is not supported")
        }
        try budget.spend(translation.compilationStepCount)
        self.source = source
        compiled = dmq_pattern_compile(translation.text, translation.text.utf8.count, translation.reach)
        guard compiled.code != nil || Self.restrictions.contains(compiled.error) else {
            throw .invalidSchema("\(refusal): \(Self.message(compiled.error))")
        }
        try budget.spend(compiled.code == nil ? Self.maximumByteCount : compiled.byte_count)
    }

    deinit { dmq_pattern_free(compiled) }

    func occurs(in text: String, budget: Budget) throws(SchemaError) -> Bool {
        guard compiled.code != nil else {
            throw .beyondLimit(
                "the pattern \(quotedText(source)) cannot be checked: \(Self.message(compiled.error))")
        }
        try budget.spend(reading: text)
        var stepsLeft = budget.stepsLeft
        let result = dmq_pattern_search(compiled, text, text.utf8.count, Self.heapKibibytes, &stepsLeft)
        do {
            try budget.spend(budget.stepsLeft - stepsLeft + 1)
        } catch {
            throw .beyondLimit("\(error), the last of them for the pattern \(quotedText(source))")
        }
        guard result >= DMQ_PATTERN_NO_MATCH else {
            throw .beyondLimit("the pattern \(quotedText(source)) was given up: \(Self.message(result))")
        }
        return result >= 0
    }

    private static func message(_ error: Int32) -> String {
        var bytes = [UInt8](repeating: 0, count: 256)
        dmq_pattern_describe(error, &bytes, bytes.count)
        return String(decoding: bytes.prefix { $0 != 0 }, as: UTF8.self)
    }
}
