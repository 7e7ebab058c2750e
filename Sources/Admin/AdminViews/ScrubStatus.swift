internal import Base
public import ClusterRules
public import KafkaProtocol
internal import RecordFormat
public import TextFormats

/// What the nodes of a cluster have answered to a Scrub request, for REST and the command line.
public struct ScrubStatus: Sendable {
    public let nodes: [ScrubResponse.Node]
    /// Why nodes have no status or were not scrubbed, by their IDs.
    public var failures: [Int32: String] = [:]

    public init(_ nodes: [ScrubResponse.Node]) {
        self.nodes = nodes
        for node in nodes { failures[node.nodeID] = Self.failure(node.errorCode) }
    }

    private static func failure(_ code: ErrorCode) -> String? {
        switch code {
        case .none: nil
        case .unsupportedVersion: "it runs Kafka, which has no scrubber"
        case .brokerNotAvailable: "it is offline"
        case .requestTimedOut: "it does not respond"
        default: "it answers with \(code.name)"
        }
    }

    /// Whether every node has answered, and none knows of damage.
    public var isIntact: Bool { failures.isEmpty && nodes.allSatisfy(\.damage.isEmpty) }

    /// The facts of the nodes that have answered.
    public var reports: [NodeIntegrity] { nodes.filter { $0.errorCode == .none }.map(\.report) }

    /// What the nodes have found wrong themselves, the offline ones included.
    public var findings: [Finding] { nodes.flatMap(\.findings).map(\.finding) }

    public func write(_ json: inout JSONText) {
        json.field("isIntact", isIntact)
        json.array("nodes") { json in for node in nodes { json.object { write(node, &$0) } } }
    }

    private func write(_ node: ScrubResponse.Node, _ json: inout JSONText) {
        json.field("nodeId", node.nodeID)
        json.field("error", failures[node.nodeID])
        json.field("isRunning", node.isRunning)
        json.field("verifiedBytes", node.verifiedBytes)
        json.field("totalBytes", node.totalBytes)
        json.field("lastPassAgeMs", node.age(of: node.finishedTimeMilliseconds)?.wholeMilliseconds)
        json.field("foundCount", node.foundCount)
        json.field("repairedCount", node.repairedCount)
        json.field("copiedBytes", node.copiedBytes)
        json.array("damage") { json in
            for damage in node.damage {
                json.object { json in
                    json.field("topic", damage.topic)
                    json.field("partition", damage.partitionIndex)
                    json.field("startOffset", damage.startOffset.rawValue)
                    json.field("endOffset", damage.endOffset.rawValue)
                    json.field("path", damage.path)
                    json.field("reason", damage.reason)
                    json.field("obstacle", damage.obstacle)
                }
            }
        }
        json.array("repairs") { json in
            for repair in node.repairs {
                json.object { json in
                    json.field("timestamp", repair.timeMilliseconds)
                    json.field("path", repair.path)
                    json.field("reason", repair.reason)
                }
            }
        }
    }
}

extension ScrubResponse.Damage {
    /// Whether the path is the URL of an object. Health has a finding of its own for the bucket, and its
    /// records cannot be given up.
    public var isInBucket: Bool { URLParts(path) != nil }

    public var report: NodeIntegrity.Damage {
        NodeIntegrity.Damage(
            TopicPartition(topic: topic, partition: partitionIndex),
            offsets: startOffset..<max(startOffset, endOffset), reason: reason, obstacle: obstacle)
    }
}

extension ScrubResponse.Node {
    /// The time that has passed on the node's own clock; nil for -1.
    public func age(of milliseconds: Int64) -> Duration? {
        milliseconds < 0
            ? nil : .milliseconds(max(currentTimeMilliseconds.subtractingSaturated(milliseconds), 0))
    }

    fileprivate var report: NodeIntegrity {
        var report = NodeIntegrity(node: nodeID)
        report.damage = damage.filter { !$0.isInBucket }.map(\.report)
        report.setAsideByteCount = setAsideBytes
        report.losses = losses.map {
            RecordLoss(
                TopicPartition(topic: $0.topic, partition: $0.partitionIndex), reason: $0.reason,
                keptCount: $0.recordCount)
        }
        report.repairedCount = Int(repairedCount)
        report.repairAge = repairs.last.flatMap { age(of: $0.timeMilliseconds) }
        report.passAge = age(of: finishedTimeMilliseconds)
        report.uptime = age(of: startTimeMilliseconds) ?? .zero
        report.interval = .milliseconds(intervalMilliseconds)
        report.nearLimits = NearLimitsField.text(in: unknownTaggedFields)
        report.relayFailure = RelayFailureField.text(in: unknownTaggedFields)
        report.relayCleanupFailure = RelayCleanupFailureField.text(in: unknownTaggedFields)
        report.unmetSafeguards = UnmetSafeguardsField.text(in: unknownTaggedFields)
        return report
    }
}

extension ScrubResponse.NodeFinding {
    fileprivate var finding: Finding {
        var finding = Finding(
            Finding.Code(code), Finding.Severity(rawValue: severity) ?? .atRisk,
            Finding.Subject(rawValue: subject) ?? .broker, text, remedy: remedy, nodes: nodeIDs,
            partitions: places.map { TopicPartition(topic: $0.topic, partition: $0.partitionIndex) })
        finding.details = details
        return finding
    }
}
