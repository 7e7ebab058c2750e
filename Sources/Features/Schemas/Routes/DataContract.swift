internal import SchemaFormat
internal import TextFormats

/// The metadata and the rules of a schema.
extension SchemaSource {
    /// If the metadata has this property, the registry keeps it equal to the version's number.
    private static let versionProperty = "confluent:version"

    func property(_ name: String) -> String? { metadata?["properties"]?[name].map { $0.text ?? $0.printed } }

    /// The version that the metadata names.
    var statedNumber: String? { property(Self.versionProperty) }

    /// The metadata for comparisons, in which neither the version nor an empty object counts.
    var unnumberedMetadata: ArraySlice<UInt8> {
        (statedNumber == nil ? self : numbered(nil)).metadataBytes.dropFirst()
    }

    /// The source with this value of `versionProperty`. Nil removes it.
    func numbered(_ number: Int?) -> SchemaSource {
        let fields = metadata?.fields ?? OrderedFields()
        var (properties, changed, result) = (OrderedFields(), OrderedFields(), self)
        if let number { properties.add(.text("\(number)"), named: Self.versionProperty) }
        for (name, value) in fields["properties"]?.fields ?? OrderedFields()
        where name != Self.versionProperty {
            properties.add(value, named: name)
        }
        changed.add(.object(properties), named: "properties")
        for (name, value) in fields { changed.add(value, named: name) }
        result.metadata = .object(changed)
        return result
    }

    /// Clients cannot read a version whose contract has another shape, and later versions would inherit it.
    func checkContract() throws(SchemaError) {
        func isWord(_ value: OrderedJSON) -> Bool { value.array == nil && value.fields == nil }
        func isWords(_ value: OrderedJSON) -> Bool { value.array?.allSatisfy(isWord) ?? false }
        func check(_ owner: OrderedJSON?, _ name: String, _ kind: String, _ fits: (OrderedJSON) -> Bool?)
            throws(SchemaError)
        {
            _ = try owner?.field(name, kind) { fits($0) == true ? true : nil }
        }
        try check(metadata, "tags", "an object of arrays") { $0.fields?.map(\.value).allSatisfy(isWords) }
        try check(metadata, "properties", "an object of strings") {
            $0.fields?.map(\.value).allSatisfy(isWord)
        }
        try check(metadata, "sensitive", "an array of strings", isWords)
        for list in ["migrationRules", "domainRules", "encodingRules"] {
            try check(ruleSet, list, "an array of named rules") {
                $0.array?.allSatisfy { $0["name"]?.text != nil }
            }
            for rule in ruleSet?[list]?.array ?? [] {
                try check(rule, "tags", "an array of strings", isWords)
                try check(rule, "params", "an object of strings") {
                    $0.fields?.map(\.value).allSatisfy(isWord)
                }
            }
        }
    }
}
