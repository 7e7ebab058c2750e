public import SchemaFormat

extension AvroSchema: SearchableSchema {
    /// What `PayloadPrinter` writes besides strings and the keys of maps.
    public var vocabulary: Vocabulary? {
        var result = Vocabulary(words: Vocabulary.literals)
        result.add(alphabet: Vocabulary.numberAlphabet)
        var seen: Set<TypeIndex> = []
        var pending = [root]
        while let index = pending.popLast() {
            guard seen.insert(index).inserted else { continue }
            let type = types[index]
            pending += type.parts
            result.words += type.fields.map(\.name) + type.symbols
            if type.hasAlternatives { result.words += type.parts.map { types[$0].label } }
            if type.kind == .bytes || type.kind == .fixed { result.add(alphabet: "0123456789abcdefx") }
            switch type.logicalType {
            case .time: result.add(alphabet: Vocabulary.timeAlphabet)
            case .uuid where type.kind == .fixed: result.add(alphabet: "0123456789abcdef-")
            case .uuid, .decimal, .opaque, nil: break
            }
        }
        return result
    }
}
