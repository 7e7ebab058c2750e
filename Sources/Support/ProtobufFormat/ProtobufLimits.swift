/// The limits that Protobuf has in addition to `SchemaLimits`.
enum ProtobufLimits {
    /// The nesting of declared messages, of an option's value and of a package. Names are looked up at each
    /// level, and printed lines are indented for each.
    static let nesting = 32
    /// The size of a full name, which normalized texts and descriptors repeat at each use.
    static let nameByteCount = 512
    /// The ranges of one `extensions` statement with options, which those forms repeat for each range.
    static let rangesWithSameOptions = 16
    /// The files that all imports make visible, added up. Public imports can make this sum cubic.
    static let importedFileCount = 1_000_000
    /// A tag has 32 bits, of which the wire type takes 3.
    static let fieldNumbers = 1...536_870_911
    /// Protobuf's libraries keep these field numbers for themselves.
    static let internalNumbers = 19_000...19_999
    static let enumNumbers = Int(Int32.min)...Int(Int32.max)
}
