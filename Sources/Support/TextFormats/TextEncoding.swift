/// Encodings in which editors and shells save text. The first bytes tell which one it is.
public enum TextEncoding: Sendable, Equatable {
    /// UTF-8, ASCII or a code page: there is no byte order mark.
    case unmarked
    /// UTF-8 behind a byte order mark, as Windows' Notepad saves it.
    case utf8
    /// UTF-16 behind a byte order mark: Notepad's "Unicode", and what `>` writes in Windows PowerShell.
    case utf16LittleEndian, utf16BigEndian

    /// The longest byte order mark.
    public static let maximumMarkByteCount = 3

    /// - Parameter start: the first bytes of a text, at least `maximumMarkByteCount` of them if there are as
    ///   many.
    public init(start: ArraySlice<UInt8>) {
        if start.starts(with: [0xEF, 0xBB, 0xBF]) {
            self = .utf8
        } else if start.starts(with: [0xFF, 0xFE]) {
            self = .utf16LittleEndian
        } else if start.starts(with: [0xFE, 0xFF]) {
            self = .utf16BigEndian
        } else {
            self = .unmarked
        }
    }

    /// Recognizes UTF-16 without a byte order mark by its zeros, which text does not have.
    public init(unmarked bytes: [UInt8]) {
        let isWide = bytes.count > 1 && (bytes[0] == 0) != (bytes[1] == 0)
        self = !isWide ? .unmarked : bytes[0] == 0 ? .utf16BigEndian : .utf16LittleEndian
    }

    public var markByteCount: Int {
        switch self {
        case .unmarked: 0
        case .utf8: 3
        case .utf16LittleEndian, .utf16BigEndian: 2
        }
    }

    /// A file's bytes as UTF-8 without a byte order mark.
    public static func utf8(_ bytes: [UInt8]) -> [UInt8] {
        var encoding = TextEncoding(start: bytes[...])
        let text = bytes[encoding.markByteCount...]
        if encoding == .unmarked { encoding = TextEncoding(unmarked: bytes) }
        switch encoding {
        case .unmarked: return bytes
        case .utf8: return Array(text)
        case .utf16LittleEndian, .utf16BigEndian:
            var decoder = UTF16Decoder(encoding)
            return decoder.decode(text) + decoder.finish()
        }
    }
}

/// Turns UTF-16 into UTF-8, piece by piece. Half a surrogate pair becomes a replacement character.
public struct UTF16Decoder: Sendable {
    private let isBigEndian: Bool
    /// Up to three bytes that wait for the rest of their character.
    private var waiting: [UInt8] = []

    public init(_ encoding: TextEncoding) { isBigEndian = encoding == .utf16BigEndian }

    /// The characters that are complete with these bytes.
    public mutating func decode(_ bytes: some Collection<UInt8>) -> [UInt8] {
        let all = waiting + bytes
        var units: [UInt16] = []
        units.reserveCapacity(all.count / 2)
        for place in stride(from: 0, to: all.count - 1, by: 2) {
            let (first, second) = (UInt16(all[place]), UInt16(all[place + 1]))
            units.append(isBigEndian ? first << 8 | second : second << 8 | first)
        }
        if let last = units.last, UTF16.isLeadSurrogate(last) { units.removeLast() }
        waiting = Array(all[(units.count * 2)...])
        return Array(String(decoding: units, as: UTF16.self).utf8)
    }

    /// What is left at the end of the text: a replacement character for a part of one.
    public mutating func finish() -> [UInt8] {
        defer { waiting = [] }
        return waiting.isEmpty ? [] : Array("\u{FFFD}".utf8)
    }
}
