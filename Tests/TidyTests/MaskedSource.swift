/// Splits Swift source into code and comments, each with spaces in place of everything else, so that a
/// search finds only one of them. Both lack the contents of string literals, also interpolated code. Lines
/// keep their numbers, and columns too except after letters beyond ASCII.
struct MaskedSource {
    private enum State {
        case code
        case lineComment
        /// Block comments nest.
        case blockComment(depth: Int)
        /// - Parameter ending: the quotes and `#` that close it.
        case string(ending: [UInt8], pounds: Int, isMultiline: Bool)
    }

    private enum Part { case code, comment, literal }

    private static let space = UInt8(ascii: " ")
    private static let newline = UInt8(ascii: "\n")
    private static let quote = UInt8(ascii: "\"")
    private static let pound = UInt8(ascii: "#")
    private static let backslash = UInt8(ascii: "\\")
    private static let slash = UInt8(ascii: "/")
    private static let star = UInt8(ascii: "*")

    private let bytes: [UInt8]
    private var code: [UInt8] = []
    private var comments: [UInt8] = []
    private var position = 0
    private var state = State.code

    /// - Returns: the lines of `text`, once with the code and once with the comments.
    static func lines(of text: String) -> (code: [String], comments: [String]) {
        var source = MaskedSource(text)
        while source.position < source.bytes.count { source.step() }
        return (lines(of: source.code), lines(of: source.comments))
    }

    private static func lines(of bytes: [UInt8]) -> [String] {
        bytes.split(separator: newline, omittingEmptySubsequences: false).map {
            String(decoding: $0, as: UTF8.self)
        }
    }

    private init(_ text: String) {
        bytes = Array(text.utf8)
        code.reserveCapacity(bytes.count)
        comments.reserveCapacity(bytes.count)
    }

    private mutating func step() {
        switch state {
        case .code:
            if isNext(Self.slash, Self.slash) {
                state = .lineComment
            } else if isNext(Self.slash, Self.star) {
                state = .blockComment(depth: 1)
                consumeBytes(2, as: .comment)
            } else if bytes[position] == Self.quote || bytes[position] == Self.pound {
                beginString()
            } else {
                consumeBytes(1, as: .code)
            }
        case .lineComment:
            if bytes[position] == Self.newline { state = .code }
            consumeBytes(1, as: .comment)
        case .blockComment(let depth):
            if isNext(Self.star, Self.slash) {
                state = depth == 1 ? .code : .blockComment(depth: depth - 1)
                consumeBytes(2, as: .comment)
            } else if isNext(Self.slash, Self.star) {
                state = .blockComment(depth: depth + 1)
                consumeBytes(2, as: .comment)
            } else {
                consumeBytes(1, as: .comment)
            }
        case .string(let ending, let pounds, let isMultiline):
            if bytes[position...].starts(with: ending) {
                state = .code
                consumeBytes(ending.count, as: .code)
            } else if bytes[position] == Self.backslash
                && bytes[(position + 1)...].prefix(pounds).allSatisfy({ $0 == Self.pound })
            {
                consumeBytes(2 + pounds, as: .literal)
            } else {
                // A plain string cannot pass a line's end: what seemed one was something else, a regex
                // perhaps.
                if !isMultiline && bytes[position] == Self.newline { state = .code }
                consumeBytes(1, as: .literal)
            }
        }
    }

    /// Begins a string literal where there is one: `"`, `"""`, and both after `#` signs.
    private mutating func beginString() {
        let pounds = bytes[position...].prefix { $0 == Self.pound }.count
        let quotes = bytes[(position + pounds)...].prefix(3).prefix { $0 == Self.quote }.count
        guard quotes > 0 else { return consumeBytes(pounds, as: .code) }
        // Two quotes are an empty string: one opens it, the other closes it.
        let length = quotes == 3 ? 3 : 1
        let ending =
            [UInt8](repeating: Self.quote, count: length) + [UInt8](repeating: Self.pound, count: pounds)
        state = .string(ending: ending, pounds: pounds, isMultiline: quotes == 3)
        consumeBytes(pounds + length, as: .code)
    }

    private func isNext(_ first: UInt8, _ second: UInt8) -> Bool {
        bytes[position] == first && position + 1 < bytes.count && bytes[position + 1] == second
    }

    private mutating func consumeBytes(_ count: Int, as part: Part) {
        let end = min(position + count, bytes.count)
        for byte in bytes[position..<end] {
            let isNewline = byte == Self.newline
            code.append(isNewline || part == .code ? byte : Self.space)
            comments.append(isNewline || part == .comment ? byte : Self.space)
        }
        position = end
    }
}
