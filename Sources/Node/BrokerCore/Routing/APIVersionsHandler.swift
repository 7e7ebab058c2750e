internal import Base
internal import ClusterMetadata
internal import KafkaProtocol
internal import NodeLinks

/// ApiVersions: the served APIs with their versions, and the levels of features.
package enum APIVersionsHandler {
    package static let served = [
        ServedAPI(0...5, .everyone, [.duringStart, .anyBroker]) { (request: APIVersionsRequest, context) in
            handle(request, context)
        }
    ]

    private static func handle(_ request: APIVersionsRequest, _ context: RequestContext) {
        let apis = context.broker.siblings.apis
        // Another node keeps its connection when this one becomes the active controller.
        let kafka = context.caller.nodeID == nil ? context.core.quorum.kafkaVersions : nil
        let versions = kafka.map { apis.listedVersions(forwardingTo: $0) } ?? apis.listedVersions
        if context.version >= 3
            && (!isName(request.clientSoftwareName) || !isName(request.clientSoftwareVersion))
        {
            context.logRefusal("client software refused") {
                [LogField("reason", "its name or version is not letters, digits, '-' and '.'")]
            }
            return context.respond(APIVersionsResponse(errorCode: .invalidRequest, apiKeys: versions))
        }
        if let code = destinationError(request, context) {
            return context.respond(APIVersionsResponse(errorCode: code))
        }
        if context.version >= 3, let state = context.connection.context as? ConnectionState {
            state.software = (request.clientSoftwareName, request.clientSoftwareVersion)
            // A tagged field can be as large as the request, and the connection would keep it.
            if let rack = ClientRackField.text(in: request.unknownTaggedFields), rack.utf8.count <= Int16.max
            {
                state.rack.announced = rack
            }
        }
        // Otherwise each client that logs in would also be listed as the anonymous user.
        if let state = context.connection.context as? ConnectionState, !state.isNamed,
            state.authentication.map({ $0.phase == .authenticated }) ?? true
        {
            context.nameClient(state)
        }
        let isKnown = context.broker.hasBegun
        // Version 3 has no way to say that a feature may be off (KAFKA-17011).
        let supported = ClusterFeature.allCases.filter { context.version >= 4 || $0.levels.lowerBound > 0 }
        var response = APIVersionsResponse(
            apiKeys: versions,
            supportedFeatures: supported.map {
                APIVersionsResponse.SupportedFeatureKey(
                    name: $0.rawValue, minVersion: $0.levels.lowerBound, maxVersion: $0.levels.upperBound)
            },
            finalizedFeaturesEpoch: isKnown ? context.core.metadataOffset.rawValue : -1,
            finalizedFeatures: isKnown ? finalized(context.core) : [])
        for (name, levels) in ClusterFeature.tolerated.sorted(by: { $0.key < $1.key }) {
            if context.version >= 4 {
                response.supportedFeatures.append(
                    .init(name: name, minVersion: 0, maxVersion: levels.upperBound))
            }
            guard isKnown, let level = context.core.metadata.features[name], level > 0 else { continue }
            response.finalizedFeatures.append(
                .init(name: name, maxVersionLevel: level, minVersionLevel: level))
        }
        response.unknownTaggedFields = NodeIdentity.answer(
            to: request, nodeID: context.core.nodeID, clusterID: context.core.clusterID,
            process: context.core.ownProcess)
        context.respond(response)
    }

    /// A client may name the cluster and node that it wants to reach: both or neither (KIP-1242).
    private static func destinationError(
        _ request: APIVersionsRequest, _ context: RequestContext
    ) -> ErrorCode? {
        if (request.clusterID == nil) != (request.nodeID == -1) { return .invalidRequest }
        guard let clusterID = request.clusterID else { return nil }
        if clusterID.utf8.elementsEqual(context.core.clusterID.utf8), request.nodeID == context.core.nodeID {
            return nil
        }
        context.logRefusal("client expects another node at this address") {
            [LogField("cluster", clusterID), LogField("node", request.nodeID)]
        }
        return .rebootstrapRequired
    }

    /// The finalized features. Clients depend on them: from level 2 of transaction.version on, each
    /// transaction has an epoch of its own (KIP-890).
    private static func finalized(_ core: LaneCore) -> [APIVersionsResponse.FinalizedFeatureKey] {
        ClusterFeature.allCases.compactMap { feature in
            // The quorum keeps this one itself.
            let level = feature == .kraftVersion ? core.quorum.kraftVersion : core.metadata.level(of: feature)
            // Level 0 is reported by omission.
            if level == 0 { return nil }
            return APIVersionsResponse.FinalizedFeatureKey(
                name: feature.rawValue, maxVersionLevel: level, minVersionLevel: level)
        }
    }

    /// Answers a newer client, which sent a version unknown here: in version 0, with the versions that it may
    /// use (KIP-511).
    static func answerUnsupported(_ context: RequestContext) {
        var header = context.header
        header.apiVersion = 0
        let plain = RequestContext(
            broker: context.broker, listener: context.listener, caller: context.caller, header: header,
            ticket: context.ticket, byteCount: context.byteCount, client: context.clientNumber)
        let versions = context.broker.siblings.apis.listedVersions
        plain.respond(
            APIVersionsResponse(
                errorCode: .unsupportedVersion,
                apiKeys: versions.filter { $0.apiKey == APIKey.apiVersions.rawValue }))
    }

    /// Letters and digits, with '-' and '.' between them (KIP-511).
    private static func isName(_ text: String) -> Bool {
        func isLetter(_ byte: UInt8) -> Bool {
            switch byte {
            case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"),
                UInt8(ascii: "0")...UInt8(ascii: "9"):
                true
            default: false
            }
        }
        guard let first = text.utf8.first, let last = text.utf8.last else { return false }
        return isLetter(first) && isLetter(last)
            && text.utf8.allSatisfy { isLetter($0) || $0 == UInt8(ascii: "-") || $0 == UInt8(ascii: ".") }
    }
}
