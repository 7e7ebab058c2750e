internal import Base
internal import KafkaProtocol

extension NodeLink {
    /// Logs that two nodes do not understand each other, once for each API. Their requests are repeated in
    /// the background, which would hide the error. Clients report it to their callers.
    /// - Returns: the error.
    func noting(_ error: LinkError, of api: APIKey) -> LinkError {
        if configuration.clusterID != nil, misunderstoodAPIs.insert(api.rawValue).inserted {
            configuration.log.log(
                .warn, "request not possible with another node", [LogField("reason", error)])
        }
        return error
    }

    /// Closes a connection that has reached another node. The next one goes to the name's next address, or
    /// resolves the name again.
    public func leaveWrongNode(_ reason: String) {
        leave(because: reason, event: "wrong node at an address")
    }

    /// Closes the connection, with a warning unless the last attempt had one.
    func leave(because reason: String, event: StaticString) {
        warnOnce(event, [LogField("node", name), LogField("reason", reason)])
        drop(reason)
    }

    /// The node has refused the credentials.
    func refuseLogin(_ error: LinkError) { refuseConnection(error, event: "authentication failed") }

    /// Another attempt would fail for the same reason, also at the node's other addresses.
    func refuseConnection(_ error: LinkError, event: StaticString) {
        addresses = []
        warnOnce(event, [LogField("reason", error)])
        drop("\(error)", error)
    }

    private func warnOnce(_ event: StaticString, _ fields: [LogField]) {
        if !exchange(&hasLoggedRefusal, with: true) { configuration.log.log(.warn, event, fields) }
    }
}
