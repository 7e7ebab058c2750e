public import KafkaProtocol

/// The APIs that another node serves at a listener, with their versions.
public struct PeerVersions: Equatable, Sendable {
    private var ranges: [Int16: ClosedRange<Int16>] = [:]
    /// Whether dmq runs the node, and did not serve clients yet when it responded.
    private(set) var isStarting = false

    init() {}

    public init(_ response: APIVersionsResponse) {
        // ApiVersions does not list dmq's own API. Other brokers close the connection when it is used.
        ranges[APIKey.coordinate.rawValue] = 0...0
        for entry in response.apiKeys where entry.minVersion <= entry.maxVersion {
            ranges[entry.apiKey] = entry.minVersion...entry.maxVersion
        }
        isStarting =
            self[.scrub] != nil && !response.supportedFeatures.isEmpty && response.finalizedFeaturesEpoch < 0
    }

    var isEmpty: Bool { ranges.isEmpty }

    /// Nil if the node does not serve the API.
    public subscript(api: APIKey) -> ClosedRange<Int16>? { ranges[api.rawValue] }

    /// Whether the listener is that of one of Kafka's controllers. Each listener of every dmq release lists
    /// the APIs of both roles.
    public var isKafkaController: Bool { self[.vote] != nil && self[.produce] == nil }
}
