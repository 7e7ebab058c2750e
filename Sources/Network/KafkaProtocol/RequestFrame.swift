/// A request as it came: its header, and where its body lies.
///
///     let frame = try RequestFrame(parsing: bytes)
///     switch frame.apiKey {
///     case .produce: let request = try frame.decode(ProduceRequest.self, from: bytes)
///     ...
public struct RequestFrame: Hashable, Sendable {
    public let header: RequestHeader
    /// Where the body begins, in bytes from the start of the frame without its length.
    public let bodyPosition: Int

    /// Parses the header of a request and leaves the body unparsed.
    ///
    /// The header of a known API is parsed even for an unsupported version, because the error response needs
    /// it. For an unknown API only key, version and correlation ID are read, as the layout of the rest is
    /// unknown.
    ///
    /// - Parameters:
    ///   - frame: a frame without its length.
    ///   - names: a cache of strings, which avoids allocating the client ID.
    /// - Throws: when the header is malformed.
    public init(parsing frame: RawSpan, names: KnownNames? = nil) throws(ProtocolError) {
        var reader = try MessageReader(header: "RequestHeader", frame, version: 1, names: names)
        let key = try reader.int16("apiKey")
        let version = try reader.int16("apiVersion")
        var header = RequestHeader(
            apiKey: .produce, apiVersion: version, correlationID: try reader.int32("correlationID"),
            clientID: nil)
        header.rawAPIKey = key
        // A client that begins with a newer version of ApiVersions than there is must be answered in version
        // 0. Its header is of version 2, which differs from 1 only by what follows the client ID.
        if let apiKey = header.apiKey {
            header.clientID = try reader.optionalString("clientID", mayBeNull: true)
            if apiKey.requestHeaderVersion(version) >= 2 { _ = try reader.taggedFields() }
        }
        self.header = header
        bodyPosition = reader.position
    }

    /// The API, nil when the key belongs to none.
    public var apiKey: APIKey? { header.apiKey }

    /// Reads the body.
    ///
    /// - Parameters:
    ///   - type: the request of the header's API.
    ///   - frame: the bytes that this was read from. Positions of records count from their start.
    ///   - maximumElementCount: of all lists together.
    /// - Throws: when the body is malformed or its version is not supported.
    public func decode<Body: RequestMessage>(
        _ type: Body.Type, from frame: RawSpan, maximumElementCount: Int = .max
    ) throws(ProtocolError) -> Body {
        try check(isOf: Body.self)
        var reader = try MessageReader(
            Body.self, frame, version: header.apiVersion, from: bodyPosition,
            maximumElementCount: maximumElementCount)
        // What lies behind the last field is left alone, as Kafka does: librdkafka 2.16 sends three bytes too
        // many when it asks for the metadata of all topics.
        return try Body(from: &reader)
    }

    /// As `decode(_:from:maximumElementCount:)`, into the memory of an earlier request.
    ///
    /// - Parameter names: where strings are looked up instead of made.
    public func decode(
        into body: inout FlatProduceRequest, from frame: RawSpan, maximumElementCount: Int, names: KnownNames
    ) throws(ProtocolError) {
        try read(&body, frame, maximumElementCount, names)
    }

    /// The same for a fetch. Not generic, so that both are specialized in this module.
    public func decode(
        into body: inout FlatFetchRequest, from frame: RawSpan, maximumElementCount: Int, names: KnownNames
    ) throws(ProtocolError) {
        try read(&body, frame, maximumElementCount, names)
    }

    private func read<Body: FlatRequest>(
        _ body: inout Body, _ frame: RawSpan, _ maximumElementCount: Int, _ names: KnownNames
    ) throws(ProtocolError) {
        try check(isOf: Body.Whole.self)
        var reader = try MessageReader(
            Body.Whole.self, frame, version: header.apiVersion, from: bodyPosition,
            maximumElementCount: maximumElementCount, names: names)
        try body.read(from: &reader)
    }

    private func check<Body: RequestMessage>(isOf type: Body.Type) throws(ProtocolError) {
        if Body.apiKey.rawValue == header.rawAPIKey { return }
        throw ProtocolError(
            message: Body.name, version: header.apiVersion, field: "", position: bodyPosition,
            reason: .otherAPI(key: header.rawAPIKey))
    }
}
