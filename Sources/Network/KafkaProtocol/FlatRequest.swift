public import RecordFormat

/// A frequent request as a broker reads it: the partitions of all topics are in one list, and the next
/// request is read into the same memory. It accepts and refuses the same bytes as the generated `Whole`.
protocol FlatRequest {
    /// The generated request of the same API.
    associatedtype Whole: RequestMessage

    /// Replaces all fields with those of the next request. After an error they mean nothing.
    mutating func read(from reader: inout MessageReader) throws(ProtocolError)
}

/// A topic of a `FlatProduceRequest` or a `FlatFetchRequest`.
public struct RequestedTopic: Hashable, Sendable {
    /// The first version of Produce and of Fetch that names topics by their IDs.
    public static let firstVersionWithID: Int16 = 13

    /// Empty in versions with IDs, until a broker fills it in.
    public var name: String
    /// `none` in versions with names.
    public let topicID: TopicID
    /// Where its partitions are in the request's list of all partitions.
    public let partitions: Range<Int>

    public init(name: String, topicID: TopicID, partitions: Range<Int>) {
        self.name = name
        self.topicID = topicID
        self.partitions = partitions
    }

    /// Reads up to the first partition.
    ///
    /// - Parameters:
    ///   - fields: what the schema calls the name and the list of partitions.
    ///   - partition: the generated element of that list.
    ///   - start: the number of partitions that earlier topics have.
    @inline(__always)
    init(
        from reader: inout MessageReader, _ fields: (name: StaticString, partitions: StaticString),
        _ partition: (some WireStructure).Type, start: Int
    ) throws(ProtocolError) {
        let isByID = reader.version >= Self.firstVersionWithID
        name = isByID ? "" : try reader.string(fields.name)
        topicID = isByID ? TopicID(try reader.uuid("topicID")) : .none
        partitions = start..<(start + (try reader.count(of: partition, fields.partitions)))
    }
}
