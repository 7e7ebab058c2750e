// A payload begins with the path to its message in the file, all in zigzag varints:
//
// | count   | the number of indexes; 0 is short for the file's first message |
// | indexes | the message's place in the file, then in that message, ...     |

internal import Base
internal import ProtobufWire
internal import SchemaFormat

/// Translates between the messages of a file and the bytes that select them.
struct MessageIndexes {
    let pool: TypePool
    /// The messages at the top of the file.
    let roots: [Int]

    /// Returns the selected message, and the position of its first field.
    func read(_ bytes: Span<UInt8>) throws(SchemaError) -> (type: Int, start: Int) {
        var cursor = WireCursor(bytes.indices)
        let count = try number(&cursor, in: bytes)
        var type = try select(count == 0 ? 0 : number(&cursor, in: bytes), from: roots)
        for _ in 1..<max(count, 1) {
            type = try select(number(&cursor, in: bytes), from: pool.messages[type].nested)
        }
        return (type, cursor.position)
    }

    /// - Parameter name: with or without the package; nil for the first message.
    func find(_ name: String?) throws(SchemaError) -> (type: Int, selector: [UInt8]) {
        guard let name else { return (try select(0, from: roots), [0]) }
        let bare = name.hasPrefix(".") ? String(name.dropFirst()) : name
        guard
            let (type, path) = search(roots, for: bare, as: \.fullName)
                ?? search(roots, for: name, as: \.localName)
        else { throw .invalidData("the schema has no message \(quotedText(name))") }
        var writer = ProtobufWriter()
        for number in path == [0] ? path : [path.count] + path {
            writer.write(varint: Zigzag.encoded(Int64(number)))
        }
        return (type, writer.bytes)
    }

    private func number(_ cursor: inout WireCursor, in bytes: Span<UInt8>) throws(SchemaError) -> Int {
        guard let bits = try? cursor.varint(in: bytes), Zigzag.decoded(bits) >= 0 else {
            throw .invalidData("the payload does not begin with message indexes")
        }
        return Int(Zigzag.decoded(bits))
    }

    private func select(_ index: Int, from types: [Int]) throws(SchemaError) -> Int {
        guard index < types.count, !pool.messages[types[index]].isMapEntry else {
            throw .invalidData("the schema has no message with the index \(index)")
        }
        return types[index]
    }

    private func search(_ types: [Int], for name: String, as spelling: (MessageType) -> String) -> (
        type: Int, path: [Int]
    )? {
        for (index, type) in types.enumerated() {
            let candidate = spelling(pool.messages[type])
            if candidate == name { return (type, [index]) }
            guard name.hasPrefix(candidate + ".") else { continue }
            return search(pool.messages[type].nested, for: name, as: spelling).map {
                ($0.type, [index] + $0.path)
            }
        }
        return nil
    }
}
