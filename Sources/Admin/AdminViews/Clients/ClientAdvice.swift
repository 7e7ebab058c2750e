internal import Base
internal import ClusterRules
internal import Security
internal import TextFormats

/// A client whose settings or habits cost the brokers much, or that a quota holds back.
public struct ClientAdvice: Sendable {
    /// Programs may rely on the raw values.
    public enum Kind: String, CaseIterable, Sendable {
        case smallBatches = "small-batches"
        case shortConnections = "short-connections"
        case smallFetches = "small-fetches"
        case frequentCommits = "frequent-commits"
        case frequentMetadata = "frequent-metadata"
        case throttled
    }

    public let kind: Kind
    /// The client ID. A `*` stands for the numbers in which the IDs of one application differ.
    public let client: String
    public let activity: ClientActivity

    /// The client ID under which a node makes the requests of REST calls.
    public static let restClientID = "dmq-rest"

    private static let limitPerKind = 3

    /// The most costly first, and then the most throttled.
    static func all(for activities: [ClientActivity]) -> [ClientAdvice] {
        let found = Kind.allCases.flatMap { kind in
            advice(kind, activities).sorted { $0.weight > $1.weight }.prefix(limitPerKind)
        }
        return found.filter { $0.kind != .throttled }.sorted { $0.weight > $1.weight }
            + found.filter { $0.kind == .throttled }
    }

    private static func advice(_ kind: Kind, _ activities: [ClientActivity]) -> [ClientAdvice] {
        var suspects = activities
        if kind == .shortConnections {
            // Many libraries number their instances, so each of these connections may have an ID of its own.
            let new = activities.filter {
                $0.count(.openedConnections) > 0 && $0.count(.closedConnections) > 0
            }
            suspects = ClientActivity.sums(of: new) { $0.clientIDs.map(pattern) + $0.users + $0.addresses }
        }
        // Entries are judged alone, because a thousand instances with one ID need no advice for their sum.
        return ClientActivity.sums(of: suspects.filter { applies(kind, to: $0) }) {
            [$0.clientIDs.first.map(pattern) ?? ""] + $0.users
        }.map { sum in
            let first = sum.clientIDs.first ?? ""
            return ClientAdvice(
                kind: kind, client: sum.clientIDs.count == 1 ? first : pattern(of: first), activity: sum)
        }
    }

    /// The ID with a `*` for each number, and for each run of hexadecimal groups such as a UUID.
    static func pattern(of id: String) -> String {
        let parts = id.split(separator: "-", omittingEmptySubsequences: false).map { part -> String in
            let isHexadecimal = part.allSatisfy { $0.isASCII && $0.isHexDigit }
            if isHexadecimal, part.count >= 4 || part.contains(where: \.isNumber) { return "*" }
            return part.reduce(into: "") { text, character in
                let shown = character.isASCII && character.isNumber ? "*" : character
                if shown != "*" || text.last != "*" { text.append(shown) }
            }
        }
        return parts.indices.filter { $0 == 0 || parts[$0] != "*" || parts[$0 - 1] != "*" }.map { parts[$0] }
            .joined(separator: "-")
    }

    // MARK: When it applies, and what it costs

    /// Kafka's default for `batch.size`. A batch costs little beside its bytes from about this size on.
    private static let fullBatchByteCount = 16_384.0

    private static func applies(_ kind: Kind, to one: ClientActivity) -> Bool {
        let connectionCount = max(one.connectionCount, 1) + one.count(.closedConnections)
        func exceeds(_ rate: Double, _ figure: ClientFigure) -> Bool {
            one.count(figure) >= 10 && one.rate(figure) / Double(connectionCount) >= rate
        }
        switch kind {
        case .smallBatches:
            // A slower producer would have to wait for long to fill its batches.
            return exceeds(50, .batches)
                && one.mean(.producedBytes, per: .batches) ?? 0 < fullBatchByteCount / 4
        case .shortConnections:
            return min(one.count(.openedConnections), one.count(.closedConnections)) >= 5
                && min(one.rate(.openedConnections), one.rate(.closedConnections)) >= 1
                // Instances that are being replaced have done much more on each connection.
                && one.mean(.requests, per: .openedConnections) ?? 0 < 20
        case .smallFetches:
            return exceeds(100, .fetchRequests)
                && one.mean(.fetchedBytes, per: .fetchRequests) ?? 0 < fullBatchByteCount / 4
        case .frequentCommits: return exceeds(20, .commitRequests)
        case .frequentMetadata: return exceeds(10, .metadataRequests)
        case .throttled: return one.throttle?.share ?? 0 >= 0.01
        }
    }

    /// The brokers' work that could be saved, in requests a second. The factors are rough, and only order the
    /// advice: an append or a commit is also synced and replicated, and a connection needs a socket.
    private var weight: Double {
        switch kind {
        case .smallBatches:
            let filled = activity.rate(.producedBytes) / Self.fullBatchByteCount
            return activity.rate(.produceRequests) + 2 * (activity.rate(.batches) - filled)
        case .shortConnections:
            return 5 * activity.rate(.openedConnections) + activity.rate(.requests) + 2
                * activity.rate(.batches)
        case .smallFetches: return activity.rate(.fetchRequests)
        case .frequentCommits: return 3 * activity.rate(.commitRequests)
        case .frequentMetadata: return activity.rate(.metadataRequests)
        case .throttled: return activity.throttle?.share ?? 0
        }
    }

    // MARK: Words

    private var usesLibrdkafka: Bool {
        activity.libraries.contains { $0.hasPrefix("librdkafka") || $0.hasPrefix("confluent-kafka") }
    }

    /// Other libraries, such as Sarama, franz-go and KafkaJS, have names of their own.
    private var usesKafkasNames: Bool {
        usesLibrdkafka || activity.libraries.contains { $0.hasPrefix("apache-kafka-java") }
    }

    private var isOfREST: Bool { client == Self.restClientID && kind != .throttled }

    private var getsEmptyFetches: Bool { activity.count(.fetchedBytes) == 0 }

    /// The client setting or the quota to change; nil if the application's code has to change.
    public var setting: String? {
        if isOfREST { return nil }
        return switch kind {
        case .smallBatches: "linger.ms"
        case .shortConnections: nil
        case .smallFetches:
            !getsEmptyFetches ? "fetch.min.bytes" : usesLibrdkafka ? "fetch.wait.max.ms" : "fetch.max.wait.ms"
        case .frequentCommits: "auto.commit.interval.ms"
        case .frequentMetadata: usesLibrdkafka ? "topic.metadata.refresh.interval.ms" : "metadata.max.age.ms"
        case .throttled: activity.throttle?.quota
        }
    }

    /// Half a sentence.
    public var message: String {
        let user = activity.users.first.flatMap {
            $0 == Principal.anonymous.name ? nil : " of user \(quotedText($0))"
        }
        let addresses = shortList(activity.addresses.sorted(), limit: 2)
        return "client \(quotedText(client))\(user ?? "") at \(addresses) \(behaviour)"
    }

    private var behaviour: String {
        func rate(_ figure: ClientFigure) -> String { ClientFigure.text(activity.rate(figure)) }
        func size(_ figure: ClientFigure, per other: ClientFigure) -> String {
            ByteCountText.format(Int64(min(activity.mean(figure, per: other) ?? 0, 1e18)))
        }
        switch kind {
        case .smallBatches:
            return "sends \(rate(.batches)) batches a second, of \(size(.producedBytes, per: .batches)) each"
        case .shortConnections:
            let records = activity.count(.producedRecords) > 0 ? " for \(rate(.producedRecords)) records" : ""
            return "opens \(rate(.openedConnections)) connections a second\(records)"
        case .smallFetches:
            return "fetches \(rate(.fetchRequests)) times a second, "
                + "and gets \(size(.fetchedBytes, per: .fetchRequests)) each time"
        case .frequentCommits: return "commits offsets \(rate(.commitRequests)) times a second"
        case .frequentMetadata: return "asks for metadata \(rate(.metadataRequests)) times a second"
        case .throttled:
            let percent = Int((100 * (activity.throttle?.share ?? 0)).rounded())
            return "is paused for \(percent) % of the time by the quota \(setting ?? "")"
        }
    }

    /// Half a sentence.
    public var remedy: String {
        let name = (usesKafkasNames || kind == .throttled ? "" : "library's equivalent of ") + (setting ?? "")
        // A client that retries after an error does not need other settings.
        if kind != .throttled, let error = activity.errors.first,
            error.count >= activity.count(kind == .shortConnections ? .openedConnections : .requests) / 2
        {
            return "remove the cause of \(error.name), after which it tries again"
        }
        if isOfREST { return "keep the HTTP connection open, and move several records in each call" }
        return switch kind {
        case .smallBatches where activity.mean(.batches, per: .produceRequests) ?? 0 > 4:
            "raise its \(name), or spread its records over fewer partitions"
        case .smallBatches: "raise its \(name), and do not flush or wait after each record"
        case .shortConnections where activity.count(.batches) > 0:
            "keep one producer for the life of the process, instead of making one for each record"
        case .shortConnections: "keep one client for the life of the process"
        case .smallFetches where getsEmptyFetches: "raise its \(name), for example to 500"
        case .smallFetches: "raise its \(name), for example to 16384, if its records may wait"
        case .frequentCommits: "commit after many records instead of each, or raise its \(name)"
        case .frequentMetadata: "raise its \(name), and do not list topics or partitions for each record"
        case .throttled: "slow the client down, or raise its \(name); dmq quota list shows the quotas"
        }
    }
}

extension ClientFigure {
    /// A count or a rate for people, with a decimal only if it is small.
    public static func text(_ value: Double) -> String {
        let tenths = Int64(min(value * 10, 1e18).rounded())
        return tenths < 100 && tenths % 10 != 0 ? "\(tenths / 10).\(tenths % 10)" : "\((tenths + 5) / 10)"
    }
}
