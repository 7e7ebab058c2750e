public import ClusterMetadata
public import KafkaProtocol
internal import RecordFormat
internal import Security

/// Creates access control entries, each independently. An entry that already exists is no error, as in Kafka.
public struct CreateAccessControlEntries: ControllerCommand {
    /// The entries to create. Their IDs are ignored: the controller assigns new ones.
    public var entries: [AccessControlEntryRecord]
    private let nodes: ConnectedNodes

    /// - Parameter nodes: if the entries about the cluster together lock one out, they are all refused.
    public init(_ entries: [AccessControlEntryRecord], nodes: ConnectedNodes = ConnectedNodes()) {
        self.entries = entries
        self.nodes = nodes
    }

    /// The outcomes are in the order of the entries; nil stands for success.
    public func decide(
        _ image: MetadataImage, _ context: inout DecisionContext
    ) throws(CommandRefusal) -> Decision<[CommandRefusal?]> {
        try context.checkCount(entries.count)
        var known: Set<AccessControlEntry> = []
        var records: [MetadataRecord] = []
        var outcomes: [CommandRefusal?] = []
        let valid = entries.filter { $0.isOfCluster && (try? Self.check($0, image.metadataVersion)) != nil }
        let lockout = nodes.refusal(adding: valid, image, context)
        let obstacle: String? = context.policy.rules.obstacleToAccessEntries(image)
        for asked in entries {
            do throws(CommandRefusal) {
                let entry = try Self.check(asked, image.metadataVersion)
                if let obstacle { throw CommandRefusal(.policyViolation, obstacle) }
                if let lockout, asked.isOfCluster { throw lockout }
                outcomes.append(nil)
                if image.accessControl.list.contains(entry) || !known.insert(entry).inserted { continue }
                var id = context.newID()
                while image.accessControl.contains(id) { id = context.newID() }
                records.append(.accessControlEntry(entry.record(id: id)))
            } catch {
                outcomes.append(error)
            }
        }
        return Decision(outcomes, records: records)
    }

    private static func check(
        _ asked: AccessControlEntryRecord, _ version: MetadataVersion
    ) throws(CommandRefusal) -> AccessControlEntry {
        func refusal(_ reason: String) -> CommandRefusal { CommandRefusal(.invalidRequest, reason) }
        guard let type = ResourceType(rawValue: asked.resourceType) else {
            throw refusal("an entry needs a specific resource type, not \(asked.resourceType)")
        }
        guard AccessControlEntry.Pattern.Kind(rawValue: asked.patternType) != nil else {
            throw refusal("the pattern of an entry is literal or prefixed; \(asked.patternType) is neither")
        }
        guard !asked.resourceName.isEmpty else { throw refusal("the resource has no name") }
        if type == .cluster, asked.resourceName != ResourceType.clusterName {
            throw refusal("the only resource of the type Cluster is \(ResourceType.clusterName)")
        }
        guard Principal(asked.principal) != nil else {
            throw refusal(
                "\(TopicName.quoted(asked.principal)) is not a principal; write it as in User:alice")
        }
        let host = HostPattern(asked.host)
        if host.isNetwork {
            guard host.isValid else {
                throw refusal("\(TopicName.quoted(asked.host)) is not a network; write it as in 10.0.0.0/8")
            }
            guard version.hasNetworks else {
                throw CommandRefusal(
                    .unsupportedVersion,
                    "networks as hosts need metadata.version \(MetadataVersion.withNetworks) or later, which "
                        + "is \(version); name the addresses, or upgrade the feature")
            }
        }
        guard let entry = AccessControlEntry(asked) else {
            throw refusal(
                "there is no operation \(asked.operation) with the permission \(asked.permissionType)")
        }
        return entry
    }
}
