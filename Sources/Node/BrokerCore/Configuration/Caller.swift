internal import ClusterMetadata
package import KafkaProtocol
internal import RecordFormat
package import Security
package import SystemIO

/// The sender of a request. It belongs to the connection, and travels with each request to other lanes and,
/// in an Envelope, to the active controller on another node. Requests over REST have the caller of their HTTP
/// connection.
package final class Caller: Sendable {
    package let principal: Principal
    /// The principal that earlier releases gave its certificate; nil unless that differs.
    package let formerPrincipal: Principal?
    package let host: HostAddress
    /// The client ID in the request's header; empty if there is none.
    package let clientID: String
    /// The node that sends the request on its own behalf; nil for clients.
    package let nodeID: Int32?
    /// Whether the connection was authenticated with a delegation token.
    package let usesDelegationToken: Bool
    /// The same for all attempts of one forwarded request, see `CreateTopics.retryToken`.
    package let retryToken: UInt64?
    /// When the connection was opened, on the lanes' clock. Forwarded requests have the highest value.
    package let connectionTime: UInt64

    init(
        principal: Principal = .anonymous, formerPrincipal: Principal? = nil, host: HostAddress,
        clientID: String, usesDelegationToken: Bool = false, retryToken: UInt64? = nil,
        connectionTime: UInt64 = .max
    ) {
        self.connectionTime = connectionTime
        self.retryToken = retryToken
        self.principal = principal
        self.formerPrincipal = formerPrincipal
        self.usesDelegationToken = usesDelegationToken
        self.host = host
        self.clientID = clientID
        nodeID = BrokerConfiguration.nodeID(ofClient: clientID)
    }

    /// How the client ID of a mirror begins, in all releases.
    package static let mirrorPrefix = "dmq-mirror-"

    /// Whether a mirror of another cluster sends the request.
    var isMirror: Bool { clientID.utf8.starts(with: Self.mirrorPrefix.utf8) }

    /// The same caller for one request that may be repeated.
    func with(retryToken: UInt64) -> Caller {
        Caller(
            principal: principal, formerPrincipal: formerPrincipal, host: host, clientID: clientID,
            usesDelegationToken: usesDelegationToken, retryToken: retryToken, connectionTime: connectionTime)
    }

    /// The same caller under the client ID of another request. Clients rarely change it within a connection.
    func with(clientID: String) -> Caller {
        clientID == self.clientID
            ? self
            : Caller(
                principal: principal, formerPrincipal: formerPrincipal, host: host, clientID: clientID,
                usesDelegationToken: usesDelegationToken, connectionTime: connectionTime)
    }
}

extension Caller {
    /// The original caller of a request that another node, the `sender`, has forwarded; nil if the Envelope
    /// cannot be read, or the sender could not write the principal. Requests of the sender's own name no host
    /// and no principal.
    package convenience init?(_ envelope: EnvelopeRequest, clientID: String?, sender: Caller) {
        let address = envelope.clientHostAddress
        guard let host = address.isEmpty ? sender.host : HostAddress(bytes: address) else { return nil }
        guard let bytes = envelope.requestPrincipal else { return nil }
        var (principal, former) = (sender.principal, sender.formerPrincipal)
        var usesDelegationToken = false
        if !bytes.isEmpty {
            guard let read = DefaultPrincipalData(serialized: bytes) else { return nil }
            let named = Principal(type: read.type, name: read.name)
            let other = OtherPrincipalField.read(read.unknownTaggedFields)
            (principal, former) = (other ?? named, other == nil ? nil : named)
            usesDelegationToken = read.tokenAuthenticated
        }
        self.init(
            principal: principal, formerPrincipal: former, host: host, clientID: clientID ?? "",
            usesDelegationToken: usesDelegationToken,
            retryToken: RetryTokenField.read(envelope.unknownTaggedFields).map { UInt64(bitPattern: $0) })
    }

    /// The principal for an Envelope; nil if it cannot be written.
    var serializedPrincipal: [UInt8]? {
        let named = formerPrincipal ?? principal
        var data = DefaultPrincipalData(
            type: named.type, name: named.name, tokenAuthenticated: usesDelegationToken)
        data.unknownTaggedFields = OtherPrincipalField.make(formerPrincipal == nil ? nil : principal)
        return data.serialized
    }
}

extension DefaultPrincipalData {
    /// As Kafka's brokers send it to each other: a version of two bytes, then `DefaultPrincipalData`.
    var serialized: [UInt8]? {
        let version = Self.versions.upperBound
        var writer = MessageWriter()
        do throws(ProtocolError) {
            try writer.write(self, version: version)
        } catch {
            return nil
        }
        return [UInt8(truncatingIfNeeded: version >> 8), UInt8(truncatingIfNeeded: version)] + writer.bytes
    }

    /// Nil for bytes that are no principal.
    init?(serialized bytes: [UInt8]) {
        guard bytes.count > 2 else { return nil }
        let version = Int16(bytes[0]) << 8 | Int16(bytes[1])
        guard DefaultPrincipalData.versions.contains(version),
            let data = try? DefaultPrincipalData(decoding: bytes.span.bytes, version: version, from: 2)
        else { return nil }
        self = data
    }
}
