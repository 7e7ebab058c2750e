internal import KafkaProtocol
internal import NodeLinks
internal import RecordFormat

/// Requests that this node forwards to the active controller on another one, each in an Envelope (KIP-590).
extension ControllerHost {
    /// For an answer in an Envelope: the controller observes the request's own time-out.
    private static let answerMilliseconds: Int64 = 60_000
    /// For the metadata that the answer refers to.
    private static let metadataMilliseconds: Int64 = 1_000

    /// - Parameter done: called once with the whole response, when this node has the metadata that it refers
    ///   to; with nil if the other node is not the active controller or has not answered.
    func forward(
        _ envelope: EnvelopeRequest, to leader: Int32, at address: NodeAddress,
        _ done: @escaping ([UInt8]?) -> Void
    ) {
        core.peers.ask(
            envelope, of: leader, at: address, .commands, milliseconds: Self.answerMilliseconds
        ) { [self] result in
            guard case .success(let answer) = result, answer.body.errorCode == .none,
                let response = answer.body.responseData
            else { return done(nil) }
            let offset = MetadataOffsetField.read(answer.body.unknownTaggedFields) ?? .zero
            feed.wait(for: offset, atMost: Self.metadataMilliseconds, core.lane) { done(response) }
        }
    }
}

extension LaneCore {
    /// A request of this node itself, as a frame without its length.
    func frame<Request: RequestMessage>(
        _ request: Request, version: Int16
    ) throws(ProtocolError) -> [UInt8] {
        var writer = MessageWriter()
        try writer.writeRequest(
            request, version: version, correlationID: 0, clientID: configuration.links.clientID)
        return Array(writer.bytes[MessageWriter.lengthPrefixByteCount...])
    }
}
