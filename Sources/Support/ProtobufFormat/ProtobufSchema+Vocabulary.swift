public import SchemaFormat

extension ProtobufSchema: SearchableSchema {
    private static let base64Alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/="

    /// What `RecordDecoder` writes besides strings, for any message of the file.
    public var vocabulary: Vocabulary? {
        var result = Vocabulary(words: Vocabulary.literals)
        result.add(alphabet: Vocabulary.numberAlphabet)
        var messages: Set<Int> = []
        var enums: Set<Int> = []
        var pending = linked.messages
        while let index = pending.popLast() {
            guard messages.insert(index).inserted else { continue }
            let message = pool.messages[index]
            pending += message.nested
            switch message.wellKnown {
            // The one holds messages of every type, and the other changes the case of its strings.
            case .any, .fieldMask: return nil
            case .timestamp: result.add(alphabet: Vocabulary.timeAlphabet)
            case .duration: result.add(alphabet: "0123456789-.s")
            case .wrapper, .value, nil: break
            }
            for field in message.fields {
                result.words.append(field.name)
                switch field.type {
                case .message(let type), .group(let type): pending.append(type)
                case .enumeration(let type): enums.insert(type)
                case .scalar(let type): if type == .bytes { result.add(alphabet: Self.base64Alphabet) }
                }
            }
        }
        for index in enums { result.words += pool.enums[index].names.values }
        return result
    }
}
