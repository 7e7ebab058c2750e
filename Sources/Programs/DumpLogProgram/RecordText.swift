internal import Base
internal import TextFormats

/// How keys, values and headers are shown.
enum ByteFormat: String, CaseIterable {
    case text, hex, json, base64

    /// `bytes` in this format; bytes that are not JSON are shown as text where JSON is asked for.
    func value(_ bytes: [UInt8]?) -> DumpValue {
        guard let bytes else { return .null }
        switch self {
        case .text: return .text(String(decoding: bytes, as: UTF8.self))
        case .hex: return .text(Hexadecimal.text(bytes))
        case .base64: return .text(Base64.text(bytes))
        case .json:
            if let json = CompactJSON.text(bytes) { return .json(json) }
            return .text(String(decoding: bytes, as: UTF8.self))
        }
    }
}

/// JSON without white space between its parts, so that it fits a line. Escapes and numbers stay as written.
enum CompactJSON {
    private static let maximumDepth = 256

    /// Nil when `bytes` are not one JSON value in UTF-8.
    static func text(_ bytes: [UInt8]) -> String? {
        guard OrderedJSON.isWellFormed(bytes, maximumDepth: maximumDepth) else { return nil }
        var output: [UInt8] = []
        output.reserveCapacity(bytes.count)
        var (isInString, isEscaped) = (false, false)
        for byte in bytes where isInString || byte > 0x20 {
            output.append(byte)
            if byte == UInt8(ascii: "\""), !isEscaped { isInString.toggle() }
            isEscaped = !isEscaped && byte == UInt8(ascii: "\\")
        }
        return String(validating: output, as: UTF8.self)
    }
}
