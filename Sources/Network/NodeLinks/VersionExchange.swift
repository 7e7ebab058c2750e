internal import KafkaProtocol
internal import SystemIO

/// ApiVersions, the only request whose response may have another version than the request.
final class VersionExchange: Exchange {
    private let request: APIVersionsRequest
    var completion: (Result<APIVersionsResponse, LinkError>) -> Void = { _ in }

    init(_ request: APIVersionsRequest, milliseconds: Int64) {
        self.request = request
        super.init(.apiVersions, APIVersionsRequest.versions, milliseconds: milliseconds)
    }

    override func encode(into writer: inout MessageWriter, clientID: String) throws(ProtocolError) {
        try writer.writeRequest(
            request, version: version, correlationID: correlationID, clientID: clientID)
    }

    override func succeed(_ frame: BufferSlice, from node: String) {
        do {
            let position = try ResponseHeader(parsing: frame.bytes, apiKey: api, version: version)
                .bodyPosition
            // The error code is the first field of every version.
            let isRefusal =
                frame.byteCount >= position + 2
                && frame.buffer.byte(at: frame.range.lowerBound + position) == 0
                && frame.buffer.byte(at: frame.range.lowerBound + position + 1)
                    == UInt8(ErrorCode.unsupportedVersion.rawValue)
            completion(
                .success(
                    try APIVersionsResponse(
                        decoding: frame.bytes, version: isRefusal ? 0 : version, from: position)))
        } catch {
            completion(.failure(.malformed(node: node, api: api, reason: "\(error)")))
        }
    }

    override func fail(_ error: LinkError) { completion(.failure(error)) }
}
