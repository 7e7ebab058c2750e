import SystemIO
internal import TextFormats

/// The beginning of an input of `dmq produce`: removes a byte order mark and converts UTF-16, so that a file
/// from Windows gives the same records as one from Linux.
package struct InputText {
    private enum State {
        /// Fewer bytes than a byte order mark has.
        case beginning([UInt8])
        case unchanged
        case utf16(UTF16Decoder)
    }

    private var state: State
    private let isText: Bool

    /// - Parameters:
    ///   - isRaw: leaves all bytes as they are.
    ///   - isText: the input cannot be binary, so zeros show UTF-16 without a byte order mark.
    package init(isRaw: Bool, isText: Bool) {
        state = isRaw ? .unchanged : .beginning([])
        self.isText = isText
    }

    /// Takes the next bytes of the input.
    /// - Parameter write: gets the text in them.
    package mutating func decodeBytes(_ bytes: RawSpan, _ write: (RawSpan) -> Void) {
        switch state {
        case .unchanged: write(bytes)
        case .utf16(var decoder):
            let text = decoder.decode([UInt8](copying: bytes))
            state = .utf16(decoder)
            write(text.span.bytes)
        case .beginning(var start):
            start.append(copying: bytes)
            if start.count < TextEncoding.maximumMarkByteCount {
                state = .beginning(start)
            } else {
                begin(start, write)
            }
        }
    }

    /// Gives the text of an input that is shorter than a byte order mark, and what an incomplete character
    /// leaves.
    package mutating func finish(_ write: (RawSpan) -> Void) {
        if case .beginning(let start) = state { begin(start, write) }
        if case .utf16(var decoder) = state { write(decoder.finish().span.bytes) }
    }

    private mutating func begin(_ start: [UInt8], _ write: (RawSpan) -> Void) {
        var encoding = TextEncoding(start: start[...])
        let text = start.dropFirst(encoding.markByteCount)
        if isText, encoding == .unmarked { encoding = TextEncoding(unmarked: start) }
        switch encoding {
        case .unmarked, .utf8:
            state = .unchanged
            write(Array(text).span.bytes)
        case .utf16LittleEndian, .utf16BigEndian:
            var decoder = UTF16Decoder(encoding)
            let converted = decoder.decode(text)
            state = .utf16(decoder)
            write(converted.span.bytes)
        }
    }
}

extension Array where Element == UInt8 {
    package mutating func append(copying span: RawSpan) { self += [UInt8](copying: span) }
}
