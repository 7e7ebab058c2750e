internal import TextFormats

/// The JSON object that declares a type or a field.
struct Attributes {
    let fields: OrderedFields
    /// What is declared, for messages.
    let owner: String

    subscript(key: String) -> OrderedJSON? { fields[key] }

    func required(_ key: String) throws(Refusal) -> OrderedJSON {
        guard let value = fields[key] else { throw Refusal("the \(owner) has no \"\(key)\"") }
        return value
    }

    func text(_ key: String) throws(Refusal) -> String {
        guard let text = try required(key).text else { throw refusal(key, expected: "a string") }
        return text
    }

    func list(_ key: String) throws(Refusal) -> [OrderedJSON] {
        guard let list = try required(key).array else { throw refusal(key, expected: "a list") }
        return list
    }

    func names(_ key: String) throws(Refusal) -> [String] {
        try list(key).map { item throws(Refusal) in
            guard let name = item.text else { throw refusal(key, expected: "a list of strings") }
            try AvroName.checkLength(name)
            return name
        }
    }

    /// The aliases in their order, each once.
    func aliases() throws(Refusal) -> [String] {
        if fields["aliases"] == nil { return [] }
        var seen = NameSet()
        return try names("aliases").filter { seen.insert($0).inserted }
    }

    func properties(except reserved: [String]) -> OrderedFields {
        var properties = OrderedFields()
        for (key, value) in fields where !reserved.contains(key) { properties.add(value, named: key) }
        return properties
    }

    func refusal(_ key: String, expected: String) -> Refusal {
        Refusal("\"\(key)\" of the \(owner) must be \(expected)")
    }
}
