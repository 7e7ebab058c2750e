// Text from outside in messages: everything that a reader could not see, or that would steer a terminal, is
// written as an escape.

/// Text in quotes, as it may stand in a message: `"7d\u{A0}"`.
///
/// - Parameters:
///   - isName: also escapes letters outside of ASCII, which may look like others: names of settings have
///     none.
///   - limit: characters shown at most; `...` stands for the others.
public func quotedText(_ text: String, isName: Bool = false, limit: Int = 80) -> String {
    var result = "\""
    var count = 0
    for scalar in text.unicodeScalars {
        if count == limit { return result + "...\"" }
        count += 1
        result += visibleText(scalar, escapesAllButASCII: isName)
    }
    return result + "\""
}

/// Bytes of a file in quotes, as they may stand in a message: at most 40. What is not UTF-8 is written as
/// `\x9F`.
public func quotedText(_ bytes: ArraySlice<UInt8>) -> String {
    let limit = 40
    var shown = bytes.prefix(limit)
    let end = bytes.count > limit ? "...\"" : "\""
    // The limit may cut a character of up to four bytes.
    for cut in 0..<(bytes.count > limit ? 4 : 1) {
        if let text = String(validating: shown.dropLast(cut), as: UTF8.self) {
            return quotedText(text).dropLast() + end
        }
    }
    var result = "\""
    while let byte = shown.popFirst() {
        result +=
            byte < 0x80
            ? visibleText(Unicode.Scalar(byte), escapesAllButASCII: true) : "\\x" + hexadecimal(UInt32(byte))
    }
    return result + end
}

private func visibleText(_ scalar: Unicode.Scalar, escapesAllButASCII: Bool) -> String {
    switch scalar {
    case "\"": return "\\\""
    case "\t": return "\\t"
    case "\n": return "\\n"
    case "\r": return "\\r"
    case " ": return " "
    default:
        let isHidden = scalar.isSpace || scalar.isInvisible || (escapesAllButASCII && !scalar.isASCII)
        return isHidden ? "\\u{\(hexadecimal(scalar.value))}" : String(scalar)
    }
}

/// Text that stays on one line and cannot steer a terminal: control characters are written as in the log,
/// `\n` or `\u001b`. Everything else is unchanged, so JSON stays valid.
public func escapingControls(_ text: String) -> String {
    // The UTF-8 of all controls outside of ASCII begins with one of these two bytes.
    if text.utf8.allSatisfy({ $0 >= 0x20 && $0 != 0x7F && $0 != 0xC2 && $0 != 0xE2 }) { return text }
    var result = ""
    for scalar in text.unicodeScalars {
        if let escape = scalar.controlEscape {
            result += escape
        } else {
            result.unicodeScalars.append(scalar)
        }
    }
    return result
}

private func hexadecimal(_ number: UInt32) -> String { String(number, radix: 16, uppercase: true) }

extension Unicode.Scalar {
    /// The JSON escape of a control character, a line separator or a character that reverses the direction
    /// of text; nil for all others.
    public var controlEscape: String? {
        switch value {
        case 0x09: return "\\t"
        case 0x0A: return "\\n"
        case 0x0D: return "\\r"
        case 0..<0x20, 0x7F..<0xA0, 0x2028...0x202E, 0x2066...0x2069:
            return "\\u" + Hexadecimal.padded(UInt16(value))
        default: return nil
        }
    }

    /// Any kind of space, line ends not counted.
    public var isSpace: Bool { self == "\t" || properties.generalCategory == .spaceSeparator }

    /// Takes no room, or is not there for people: control characters, marks of direction and of byte order,
    /// zero-width spaces, numbers that stand for no character.
    public var isInvisible: Bool {
        switch properties.generalCategory {
        case .control, .format, .lineSeparator, .paragraphSeparator, .privateUse, .surrogate, .unassigned:
            true
        default: false
        }
    }
}

/// Half a sentence about what most likely does not belong to a value that is refused: quotes around it, a
/// comment behind it, characters that cannot be seen. Nil where there is nothing of the kind.
public func typingHint(_ text: String) -> String? {
    let quotes: Set<Character> = ["\"", "'", "\u{201C}", "\u{201D}", "\u{201E}", "\u{2018}", "\u{2019}", "`"]
    if text.count > 1, let first = text.first, let last = text.last, quotes.contains(first),
        quotes.contains(last)
    {
        return "remove the quotes"
    }
    if text.contains(" #") { return "write the comment on a line of its own" }
    let hidden = text.unicodeScalars.first { $0 != " " && ($0.isSpace || $0.isInvisible) }
    guard let hidden else { return nil }
    let names: [Unicode.Scalar: String] = [
        "\t": "a tab", "\u{A0}": "a non-breaking space", "\u{AD}": "a soft hyphen",
        "\u{200B}": "a zero-width space", "\u{202F}": "a narrow non-breaking space",
        "\u{FEFF}": "a byte order mark",
    ]
    return "remove \(names[hidden] ?? "the character U+\(hexadecimal(hidden.value))") from it"
}

/// Text without spaces of any kind and characters that cannot be seen at its beginning and end.
public func withoutHiddenEnds(_ text: String) -> String {
    func isHidden(_ scalar: Unicode.Scalar) -> Bool { scalar.isSpace || scalar.isInvisible }
    let scalars = text.unicodeScalars
    guard let first = scalars.firstIndex(where: { !isHidden($0) }),
        let last = scalars.lastIndex(where: { !isHidden($0) })
    else { return "" }
    return String(scalars[first...last])
}
