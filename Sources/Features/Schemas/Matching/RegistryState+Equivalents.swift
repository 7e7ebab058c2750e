internal import Base
internal import SchemaFormat

extension RegistryState {
    /// The same schema has the same ID in all subjects.
    /// - Parameter source: what a registration would store.
    func knownSchema(for submitted: ComparedSchema, storedAs source: SchemaSource) -> StoredSchema? {
        schemas(named: .guid(source.guid)).first { $0.source.isSame(as: source) }
            ?? foreignSchema(equivalentTo: submitted, contract: source)
    }

    /// The schema of any subject that another registry has stored for this text.
    /// - Parameter contract: has the metadata and the rules that it must have.
    private func foreignSchema(equivalentTo submitted: ComparedSchema, contract: SchemaSource)
        -> StoredSchema?
    {
        if foreignIDs.isEmpty { return nil }
        // Searching for the parts of its name is much faster than parsing all schemas.
        let firstRecord: [UInt8] = [0]
        let name = (try? submitted.parsed())?.recordName(of: firstRecord.span.bytes) ?? ""
        let words: [[UInt8]] = name.split { !$0.isASCII || !($0.isLetter || $0.isNumber) }.map {
            Array($0.utf8)
        }
        let (metadata, rules) = (contract.metadataBytes, contract.ruleBytes)
        return foreignIDs.sorted().compactMap { schemas[$0] }.first { schema in
            let source = schema.source
            guard source.type == contract.type, source.metadataBytes == metadata, source.ruleBytes == rules,
                schema.fingerprints.has(.meaning) || Self.has(words.suffix(4), in: Array(source.text.utf8))
            else { return false }
            // A repaired text must not get the ID of the broken one.
            let other = ComparedSchema(schema, self)
            return submitted.isEquivalent(to: other) && other.isValid
        }
    }

    private static func has(_ words: ArraySlice<[UInt8]>, in text: [UInt8]) -> Bool {
        words.allSatisfy { word in
            text.indices.contains { text[$0] == word[0] && text[$0...].starts(with: word.prefix(32)) }
        }
    }
}
