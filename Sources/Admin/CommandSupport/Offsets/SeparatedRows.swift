/// The rows of a text with separated values (RFC 4180), as programs, spreadsheets and people write it.
///
/// Lines end with LF, CRLF or CR. Blanks around a field are dropped unless they are within its quotes.
struct SeparatedRows {
    /// Why the text cannot be read.
    struct Fault: Error {
        let line: Int
        let reason: String
    }

    /// More than a spreadsheet pads its rows with. It bounds the memory for a text of separators.
    private static let maximumFieldCount = 16_384
    private static let quote = UInt8(ascii: "\"")

    private let bytes: [UInt8]
    private let separator: UInt8
    private var position = 0
    private var line = 1

    /// - Parameter separator: a space stands for any number of blanks.
    init(_ bytes: [UInt8], separator: UInt8) { (self.bytes, self.separator) = (bytes, separator) }

    /// One row with its line end. A field is quoted unless it has only the characters of topic names.
    static func line(_ fields: [String]) -> String {
        func isPlain(_ byte: UInt8) -> Bool {
            (0x30...0x39).contains(byte) || (0x61...0x7A).contains(byte | 0x20) || "._-".utf8.contains(byte)
        }
        return fields.map { field in
            if field.utf8.allSatisfy(isPlain) { return field }
            let doubled = field.utf8.flatMap { $0 == quote ? [quote, quote] : [$0] }
            return String(decoding: [quote] + doubled + [quote], as: UTF8.self)
        }.joined(separator: ",") + "\n"
    }

    /// The next row that is not empty, without the empty fields at its end; nil after the last.
    mutating func next() throws(Fault) -> (line: Int, fields: [String])? {
        while position < bytes.count {
            let first = line
            var fields = [try readField()]
            while position < bytes.count, !isAtLineEnd {
                if fields.count == Self.maximumFieldCount {
                    throw Fault(line: first, reason: "it has more than \(fields.count) fields")
                }
                if separator != 0x20 { position += 1 }
                fields.append(try readField())
            }
            if position < bytes.count { advance() }
            while fields.last?.isEmpty == true { fields.removeLast() }
            if !fields.isEmpty { return (first, fields) }
        }
        return nil
    }

    private var isAtLineEnd: Bool { bytes[position] == 0x0A || bytes[position] == 0x0D }

    private var isAtFieldEnd: Bool { position == bytes.count || isAtLineEnd || bytes[position] == separator }

    private func isBlank(_ byte: UInt8) -> Bool { byte == 0x20 || byte == 0x09 && separator != 0x09 }

    /// Passes one byte. CRLF counts as a line at its LF.
    private mutating func advance() {
        let isPair = bytes[position] == 0x0D && position + 1 < bytes.count && bytes[position + 1] == 0x0A
        if isAtLineEnd, !isPair { line += 1 }
        position += 1
    }

    private mutating func skipBlanks() {
        while position < bytes.count, isBlank(bytes[position]) { position += 1 }
    }

    private mutating func readField() throws(Fault) -> String {
        skipBlanks()
        var content: [UInt8] = []
        if position < bytes.count, bytes[position] == Self.quote {
            content = try readQuoted()
            if separator != 0x20 { skipBlanks() }
            guard isAtFieldEnd else { throw Fault(line: line, reason: "text follows a closing quote") }
        } else {
            let start = position
            while !isAtFieldEnd { position += 1 }
            content = Array(bytes[start..<position])
            while let last = content.last, isBlank(last) { content.removeLast() }
        }
        guard let text = String(validating: content, as: UTF8.self) else {
            throw Fault(line: line, reason: "it is not UTF-8; save the file in that encoding")
        }
        return text
    }

    private mutating func readQuoted() throws(Fault) -> [UInt8] {
        let first = line
        var content: [UInt8] = []
        position += 1
        while position < bytes.count {
            let byte = bytes[position]
            advance()
            if byte == Self.quote {
                guard position < bytes.count, bytes[position] == Self.quote else { return content }
                position += 1
            }
            content.append(byte)
        }
        throw Fault(line: first, reason: "a quote is not closed")
    }
}
