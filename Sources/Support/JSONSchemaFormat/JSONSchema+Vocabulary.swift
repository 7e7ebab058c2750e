public import SchemaFormat

extension JSONSchema: SearchableSchema {
    /// It is empty, because the payload is JSON already, and its numbers keep their digits.
    public var vocabulary: Vocabulary? { Vocabulary() }
}
