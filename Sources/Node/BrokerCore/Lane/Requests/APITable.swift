internal import Base
package import KafkaProtocol
internal import NodeLinks
package import SystemIO

/// What the broker needs to know about an API beyond its versions and its handler.
package struct APITraits: OptionSet, Sendable {
    package let rawValue: UInt8

    package init(rawValue: UInt8) { self.rawValue = rawValue }

    /// Only the active controller can answer: other nodes forward the request to it.
    package static let controller = APITraits(rawValue: 1 << 0)
    /// Answered while the node still starts, because other nodes need the answer to form a cluster.
    package static let duringStart = APITraits(rawValue: 1 << 1)
    /// Clients send it to any broker, before they know the leaders of partitions.
    package static let anyBroker = APITraits(rawValue: 1 << 2)
    /// Not named in ApiVersions.
    package static let unlisted = APITraits(rawValue: 1 << 3)
    /// Accepted in an Envelope, though the handler forwards it and not the router.
    package static let inEnvelopes = APITraits(rawValue: 1 << 4)
    /// May name keystores of this node, which `KeystoreChange` tries before the controller gets the request.
    package static let namesKeystores = APITraits(rawValue: 1 << 5)
    /// Named in ApiVersions even if its service has no instance, because the controller answers it.
    package static let alwaysListed = APITraits(rawValue: 1 << 6)
}

/// An API that the broker serves. Everything that depends on the API of a request is declared here, so a new
/// API needs no change elsewhere. An object, because each request looks one up.
package final class ServedAPI: Sendable {
    package typealias Handler =
        @Sendable (RequestContext, BufferSlice, RequestFrame) throws(ProtocolError) -> Void

    let key: APIKey
    package let versions: ClosedRange<Int16>
    package let access: AccessRule
    package let traits: APITraits
    /// Takes the request and its frame; the context is answered now or later.
    ///
    /// - Throws: before anything is done, if the request cannot be decoded: the connection is closed then.
    package let handle: Handler

    /// For a handler that decodes its requests, and checks all permissions.
    init(
        _ key: APIKey, _ versions: ClosedRange<Int16>, _ access: AccessRule, _ traits: APITraits = [],
        decoding handle: @escaping Handler
    ) {
        self.key = key
        self.versions = versions
        self.access = access
        self.traits = traits
        self.handle = handle
    }

    /// - Parameter handle: takes the decoded request.
    package convenience init<Request: RequestMessage>(
        _ versions: ClosedRange<Int16>, _ access: AccessRule, _ traits: APITraits = [],
        _ handle: @escaping @Sendable (Request, RequestContext) -> Void
    ) {
        let isOfCluster = access.isOfCluster
        let feature = OwnFeatures.name(of: Request.apiKey)
        self.init(Request.apiKey, versions, access, traits) {
            (context, frame, parsed) throws(ProtocolError) in
            let limit = context.core.configuration.requestElementCount
            let request = try parsed.decode(Request.self, from: frame.bytes, maximumElementCount: limit)
            if isOfCluster, !access.allowsOnCluster(context), let needed = access.alternatives.last {
                return DeniedRequest.answer(request, needed.operation, context)
            }
            if let feature, let id = context.core.quorum.kafkaNode {
                return OwnFeatures.refuse(request, of: feature, kafkaNode: id, context)
            }
            handle(request, context)
        }
    }
}

/// The APIs that a node serves.
package final class APITable: Sendable {
    /// What ApiVersions names, in the order of the keys.
    let listedVersions: [APIVersionsResponse.APIVersion]
    private let byKey: [ServedAPI?]

    /// - Parameters:
    ///   - listed: named in ApiVersions, unless their traits say otherwise.
    ///   - unlisted: served without being named.
    init(listed: [ServedAPI], unlisted: [ServedAPI] = []) {
        var byKey: [ServedAPI?] = []
        for api in listed + unlisted {
            let key = Int(api.key.rawValue)
            while byKey.count <= key { byKey.append(nil) }
            invariant(byKey[key] == nil, "\(api.key) has two handlers")
            byKey[key] = api
        }
        self.byKey = byKey
        listedVersions = listed.filter { !$0.traits.contains(.unlisted) }.map {
            APIVersionsResponse.APIVersion(
                apiKey: $0.key.rawValue, minVersion: $0.versions.lowerBound,
                maxVersion: $0.versions.upperBound)
        }
        .sorted { $0.apiKey < $1.apiKey }
    }

    /// What ApiVersions names under one of Kafka's controllers, which gets forwarded requests as they are.
    func listedVersions(forwardingTo controller: PeerVersions) -> [APIVersionsResponse.APIVersion] {
        listedVersions.compactMap { entry -> APIVersionsResponse.APIVersion? in
            guard let api = self[entry.apiKey], api.traits.contains(.controller),
                OwnFeatures.name(of: api.key) == nil
            else { return entry }
            guard let theirs = controller[api.key], theirs.overlaps(api.versions) else { return nil }
            let common = api.versions.clamped(to: theirs)
            return .init(apiKey: entry.apiKey, minVersion: common.lowerBound, maxVersion: common.upperBound)
        }
    }

    package subscript(key: Int16) -> ServedAPI? { key >= 0 && Int(key) < byKey.count ? byKey[Int(key)] : nil }
}
