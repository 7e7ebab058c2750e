internal import Base
internal import ClusterMetadata
internal import ClusterRules
package import KafkaProtocol
package import NodeLinks
internal import RecordFormat
package import SystemIO

/// Asks a broker whether it is there. The request is DescribeCluster with a tagged field, so that Kafka
/// answers it too. The answer touches no disk.
package final class PeerPing: Exchange {
    private var request = DescribeClusterRequest()
    private let completion: (PeerLiveness.Outcome, String?) -> Void

    /// - Parameters:
    ///   - metadataOffset: the offset after the sender's last metadata record.
    ///   - completion: called once, on the lane of the connection. Also gets the peer's stalled lanes.
    init(
        from nodeID: Int32, metadataOffset: Offset, milliseconds: Int64,
        _ completion: @escaping (PeerLiveness.Outcome, String?) -> Void
    ) {
        request.unknownTaggedFields = [PeerPingField.make(numbers: [Int64(nodeID), metadataOffset.rawValue])]
        self.completion = completion
        super.init(.describeCluster, DescribeClusterRequest.versions, milliseconds: milliseconds)
    }

    /// The response to a ping; nil if the request is none.
    /// - Parameter mayReadPaths: whether the caller has ClusterAction.
    package static func response(
        to request: DescribeClusterRequest, _ core: LaneCore, mayReadPaths: () -> Bool
    )
        -> DescribeClusterResponse?
    {
        guard let numbers = PeerPingField.numbers(in: request.unknownTaggedFields), numbers.count >= 2 else {
            return nil
        }
        let stall = core.findings.stallDescription.withLock { $0 }
        var response = DescribeClusterResponse(clusterID: core.clusterID)
        if core.peerView.isCutOff || stall != nil {
            response.unknownTaggedFields.append(SteppedDownField.make())
        }
        let known = Offset(numbers[1])
        if core.metadataOffset > known, let sender = core.metadata.brokers[Int32(clamping: numbers[0])],
            sender.isFenced || sender.standing.isFaulty && sender.standing.faultOffset >= known
        {
            response.unknownTaggedFields.append(SenderDeposedField.make())
        }
        // A ping needs no permission, but the description names log directories.
        if let stall, mayReadPaths() {
            response.unknownTaggedFields.append(StalledLanesField.make(text: stall))
        }
        return response
    }

    package override func encode(into writer: inout MessageWriter, clientID: String) throws(ProtocolError) {
        try writer.writeRequest(request, version: version, correlationID: correlationID, clientID: clientID)
    }

    package override func succeed(_ frame: BufferSlice, from node: String) {
        guard let header = try? ResponseHeader(parsing: frame.bytes, apiKey: api, version: version),
            let response = try? DescribeClusterResponse(
                decoding: frame.bytes, version: version, from: header.bodyPosition)
        else { return completion(.answered(), nil) }
        let fields = response.unknownTaggedFields
        completion(
            .answered(
                hasSteppedDown: SteppedDownField.isPresent(in: fields),
                knowsSuccessors: SenderDeposedField.isPresent(in: fields)), StalledLanesField.text(in: fields)
        )
    }

    /// A peer that rejects the request or the credentials is there.
    package override func fail(_ error: LinkError) {
        completion(error.isRetriable ? .failed : .answered(), nil)
    }

    package override func fail(_ error: LinkError, connecting failure: ConnectFailure) {
        if failure == .refused { completion(.refused, nil) } else { fail(error) }
    }
}
