/// A Metadata response whose topics are encoded already, so that many responses can share that work. Its
/// bytes are those of a `MetadataResponse`.
public struct EncodedMetadataResponse: ThrottledResponse, CodedResponse {
    public static let name = MetadataResponse.name
    public static let versions = MetadataResponse.versions
    public static let firstFlexibleVersion = MetadataResponse.firstFlexibleVersion
    public static let apiKey = MetadataResponse.apiKey
    public static let minimumByteCount = MetadataResponse.minimumByteCount

    /// A list of topics, encoded for one version.
    public struct Topics: Equatable, Sendable {
        private struct Entry: Equatable {
            let name: String
            let bytes: Range<Int>
            let errors: Range<Int>
        }

        fileprivate let version: Int16
        fileprivate private(set) var bytes: [UInt8] = []
        /// The codes other than `none`.
        fileprivate private(set) var errorCodes: [ErrorCode] = []
        private var entries: [Entry] = []
        /// Why a topic could not be encoded. The response throws it.
        fileprivate private(set) var failure: ProtocolError?

        public var count: Int { entries.count }

        public init(_ topics: some Sequence<MetadataResponse.MetadataResponseTopic>, version: Int16) {
            self.version = version
            var writer = MessageWriter()
            do throws(ProtocolError) {
                try writer.begin(MetadataResponse.self, version: version)
                for topic in topics {
                    let (start, firstError) = (writer.totalByteCount, errorCodes.count)
                    try topic.encode(to: &writer)
                    if topic.errorCode != .none { errorCodes.append(topic.errorCode) }
                    errorCodes += topic.partitions.lazy.map(\.errorCode).filter { $0 != .none }
                    entries.append(
                        Entry(
                            name: topic.name ?? "", bytes: start..<writer.totalByteCount,
                            errors: firstError..<errorCodes.count))
                }
            } catch {
                failure = error
            }
            bytes = writer.bytes
        }

        /// The topics whose names are included.
        public func filter(_ isIncluded: (String) -> Bool) -> Topics {
            var kept = Topics([], version: version)
            kept.failure = failure
            for entry in entries where isIncluded(entry.name) {
                let (start, firstError) = (kept.bytes.count, kept.errorCodes.count)
                kept.bytes += bytes[entry.bytes]
                kept.errorCodes += errorCodes[entry.errors]
                kept.entries.append(
                    Entry(
                        name: entry.name, bytes: start..<kept.bytes.count,
                        errors: firstError..<kept.errorCodes.count))
            }
            return kept
        }
    }

    private var head: MetadataResponse
    private let topics: Topics

    /// - Parameter head: all fields but the topics.
    public init(_ head: MetadataResponse, _ topics: Topics) {
        self.head = head
        self.topics = topics
        self.head.topics = []
    }

    public init(from reader: inout MessageReader) throws(ProtocolError) {
        let response = try MetadataResponse(from: &reader)
        self.init(response, Topics(response.topics, version: reader.version))
    }

    public var throttleTimeMilliseconds: Int32 {
        get { head.throttleTimeMilliseconds }
        set { head.throttleTimeMilliseconds = newValue }
    }

    /// Leaves out the topics and partitions without an error.
    public var errorCodes: [ErrorCode] { [head.errorCode] + topics.errorCodes }

    public func encode(to writer: inout MessageWriter) throws(ProtocolError) {
        let version = writer.version
        if let failure = topics.failure { throw failure }
        guard version == topics.version else { throw writer.cannotCarry("topics") }
        if version >= 3 { writer.int32(head.throttleTimeMilliseconds) }
        try writer.structures(head.brokers, "brokers")
        if version >= 2 { try writer.optionalString(head.clusterID, "clusterID", mayBeNull: true) }
        if version >= 1 { writer.int32(head.controllerID) }
        try writer.length(topics.count, "topics")
        writer.append(topics.bytes)
        if (8...10).contains(version) { writer.int32(head.clusterAuthorizedOperations) }
        if version >= 13 { writer.int16(head.errorCode.rawValue) }
        if !writer.isFlexible { return try writer.refuseTaggedFields(head.unknownTaggedFields) }
        try writer.taggedFields(head.unknownTaggedFields)
    }
}
