internal import Base
internal import SchemaFormat

/// The schemas that were parsed lately. All copies of a state share them.
final class ParsedSchemas: Sendable {
    fileprivate typealias Cache = BoundedCache<StoredSchema, Result<any ParsedSchema, SchemaError>>

    /// They are separate, so that a call that reads many versions does not displace what producers use.
    fileprivate let ofCalls = Locked(Cache())
    fileprivate let ofRecords = Locked(Cache(byteLimit: 32 << 20))
}

extension RegistryState {
    func parsed(_ schema: StoredSchema) throws(SchemaError) -> any ParsedSchema {
        try parsed(schema, in: parsedSchemas.ofCalls)
    }

    /// Nil if the schema would have to be parsed, and exceeds `byteLimit` with its references.
    /// - Parameter byteLimit: is lowered by what is parsed.
    func parsedForRecords(_ schema: StoredSchema, byteLimit: inout Int) throws(SchemaError) -> (
        any ParsedSchema
    )? {
        if let known = parsedSchemas.ofRecords.withLock({ $0[schema] }) { return try known.get() }
        byteLimit -= try resolve(schema.source.references).reduce(schema.source.text.utf8.count) {
            $0 + $1.text.utf8.count
        }
        return byteLimit < 0 ? nil : try parsed(schema, in: parsedSchemas.ofRecords)
    }

    private func parsed(_ schema: StoredSchema, in cache: Locked<ParsedSchemas.Cache>) throws(SchemaError)
        -> any ParsedSchema
    {
        if let known = cache.withLock({ $0[schema] }) { return try known.get() }
        let references = try resolve(schema.source.references)
        let parsed = Result { () throws(SchemaError) -> any ParsedSchema in
            try schema.source.type.parse(schema.source.text, references: references)
        }
        let footprint = (try? parsed.get().footprint) ?? Footprint()
        cache.withLock { $0.add(parsed, for: schema, footprint) }
        return try parsed.get()
    }

    /// The direct and indirect references, each after those that it uses. A name counts only once.
    func resolve(_ references: [SchemaReference]) throws(SchemaError) -> [ReferencedSchema] {
        var resolved: [ReferencedSchema] = []
        var names = NameSet()
        var byteCount = 0
        func visit(_ reference: SchemaReference) throws(SchemaError) {
            guard names.insert(reference.name).inserted else { return }
            guard let source = self[VersionKey(reference.subject, reference.version)]?.schema.source else {
                throw reference.absence
            }
            byteCount += source.text.utf8.count
            guard names.count <= SchemaLimits.referenceCount, byteCount <= SchemaLimits.referencedByteCount
            else {
                throw .beyondLimit(
                    "its references exceed the limit of \(SchemaLimits.referenceCount) schemas or "
                        + "\(SchemaLimits.referencedByteCount) bytes")
            }
            for next in source.references { try visit(next) }
            resolved.append(ReferencedSchema(name: reference.name, text: source.text))
        }
        for reference in references { try visit(reference) }
        return resolved
    }
}

extension SchemaReference {
    var absence: SchemaError {
        .invalidSchema(
            "the reference \(quotedText(name)) needs version \(version) of the subject "
                + "\(quotedText(subject)), which is not registered")
    }
}
