internal import Base
internal import KafkaProtocol

extension NodeLink {
    /// Logs that two nodes do not understand each other, once for each API. Their requests are repeated in
    /// the background, which would hide the error. Clients report it to their callers.
    /// - Returns: the error.
    func noting(_ error: LinkError, of api: WireAPI) -> LinkError {
        if configuration.clusterID != nil, misunderstoodAPIs.insert(api.rawValue).inserted {
            configuration.log.log(
                .warn, "request not possible with another node", [LogField("reason", error)])
        }
        return error
    }
}
