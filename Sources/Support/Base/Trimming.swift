// These are free functions, because public members of String would appear in programs that use the client.

/// The elements without the leading and trailing ones that satisfy `isTrimmed`.
@inlinable
public func trimmingEnds<Elements: BidirectionalCollection>(
    of elements: Elements, where isTrimmed: (Elements.Element) -> Bool
) -> Elements.SubSequence {
    var rest = elements.drop(while: isTrimmed)
    while let last = rest.last, isTrimmed(last) { rest.removeLast() }
    return rest
}

/// The text without leading and trailing white space, as Unicode defines it.
public func trimmingWhitespace(_ text: some StringProtocol) -> String {
    String(trimmingEnds(of: Substring(text), where: \.isWhitespace))
}

/// The text without leading and trailing characters up to U+0020, as Java's `trim` returns it.
public func trimmingAsInJava(_ text: String) -> String {
    String(decoding: trimmingEnds(of: text.utf8) { $0 <= 0x20 }, as: UTF8.self)
}
