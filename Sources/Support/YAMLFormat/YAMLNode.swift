/// A value of a YAML document, with its line. Single values stay text: `007` and `no` may be names.
public struct YAMLNode: Sendable {
    /// The kinds of values.
    public enum Content: Sendable {
        case text(String)
        /// - Parameter isWritten: whether it is `null` or `~`, and not merely a missing value.
        case null(isWritten: Bool)
        case list([YAMLNode])
        /// In the order of the file. No key occurs twice.
        case mapping([Entry])
    }

    /// A key of a mapping with its value.
    public struct Entry: Sendable {
        public let key: String
        /// Of the key.
        public let line: Int
        public let value: YAMLNode
    }

    public let content: Content
    /// Where the value begins, counted from 1. For a literal block that is the line after the `|`.
    public let line: Int
}

/// Text that is not YAML, or is beyond a limit.
public struct YAMLError: Error, Sendable {
    /// Counted from 1.
    public let line: Int
    public let problem: String
}
