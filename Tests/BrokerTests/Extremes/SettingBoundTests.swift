import KafkaProtocol
import Settings
import Testing

@testable import Broker
@testable import BrokerCore

/// The settings come from the tables, so new ones are covered by themselves. A value may make the node
/// useless, and it may be refused; it must not end the process.
@Suite("Settings at their bounds")
struct SettingBoundTests {
    @Test("no bound of a numeric setting ends a node that has it in its properties file")
    func atStart() async throws { try await Walk.settingsAtStart.run() }

    @Test("no bound of a setting or quota that is changed at run time ends the node, then or after a restart")
    func atRunTime() async throws { try await Walk.settingsAtRunTime.run() }

    /// The least and the greatest value, and one outside the range with a meaning of its own.
    private static func bounds(of setting: SettingDescriptor) -> [String] {
        let type: ClosedRange<Int64>
        switch setting.type {
        case .short: type = Int64(Int16.min)...Int64(Int16.max)
        case .int: type = Int64(Int32.min)...Int64(Int32.max)
        case .long: type = .min ... .max
        case .double:
            var range = -Double.greatestFiniteMagnitude...Double.greatestFiniteMagnitude
            if case .numbers(let allowed) = setting.bounds { range = allowed }
            return ["\(range.lowerBound)", "\(range.upperBound)"]
        case .boolean, .string, .list, .password: return []
        }
        guard case .integers(let allowed, let special) = setting.bounds else {
            return ["\(type.lowerBound)", "\(type.upperBound)"]
        }
        let range = allowed.clamped(to: type)
        return [range.lowerBound, range.upperBound, special].compactMap { $0.map { "\($0)" } }
    }

    /// Writes, reads, replicates, joins groups, commits, ends a transaction, logs in and pushes metrics.
    private static func sendTraffic(to node: BusyNode) {
        let keys: Set<APIKey> = [
            .produce, .fetch, .heartbeat, .offsetCommit, .consumerGroupHeartbeat, .endTxn, .txnOffsetCommit,
            .createTopics, .createDelegationToken, .pushTelemetry,
        ]
        func send(_ request: some RequestMessage) { _ = try? node.ask(request) }
        node.expectsAnswers = false
        for request in LiveRequest.all where keys.contains(request.key) {
            if let made = try? request.make(node, BusyNode.newest(request.key)) { send(made) }
        }
    }

    static func stepsAtStart() -> [Walk.Step] {
        SettingTable.brokerSettings.flatMap { setting in
            bounds(of: setting).map { value in
                Walk.Step(name: "\(setting.name)=\(value)") {
                    try setting.check(value)
                    let node: BusyNode
                    do {
                        node = try BusyNode(file: [(setting.name, value)])
                    } catch {
                        // Some values conflict with other settings. The file's reader must accept them all.
                        for case .inFile(_, let reason) in (error as? SettingErrors)?.errors ?? [] {
                            throw reason
                        }
                        return Walk.note("refused")
                    }
                    node.expectsAnswers = false
                    try node.prepare()
                    sendTraffic(to: node)
                    node.passTimers()
                }
            }
        }
    }

    static func stepsAtRunTime() throws -> [Walk.Step] {
        let defaults = try SettingValues.starting(file: nil).values
        // By the types of resources in the protocol.
        var changes: [(type: Int8, resource: String, name: String, values: [String])] = []
        for setting in SettingTable.brokerSettings where setting.updateMode != .readOnly {
            changes.append(
                (4, setting.updateMode == .perBroker ? "1" : "", setting.name, bounds(of: setting)))
        }
        for setting in SettingTable.topicSettings {
            changes.append((2, "events", setting.name, bounds(of: setting)))
        }
        for setting in ClientMetricsSettings.all {
            changes.append((16, "all", setting.name, bounds(of: setting)))
        }
        for setting in GroupSetting.all where setting.type == .int {
            let values = [Int64.min, .max].compactMap { setting.value(in: [setting.name: "\($0)"], defaults) }
            changes.append((32, "consumers", setting.name, values.map { "\($0)" }))
        }
        return quotaSteps()
            + changes.flatMap { change in
                change.values.map { value in
                    var request = IncrementalAlterConfigsRequest(resources: [
                        .init(
                            resourceType: change.type, resourceName: change.resource,
                            configs: [.init(name: change.name, value: value)])
                    ])
                    if change.type == 16 {
                        request.resources[0].configs.append(.init(name: "metrics", value: "*"))
                    }
                    return step("\(change.name)=\(value) of '\(change.resource)'", request)
                }
            }
    }

    private static func quotaSteps() -> [Walk.Step] {
        let quotas =
            QuotaKind.allCases.map { ("client-id", $0.rawValue) } + [("ip", "connection_creation_rate")]
        return quotas.flatMap { entity, key in
            [Double.leastNonzeroMagnitude, 1, .greatestFiniteMagnitude].map { value in
                step(
                    "\(key)=\(value)",
                    AlterClientQuotasRequest(entries: [
                        .init(
                            entity: [.init(entityType: entity, entityName: nil)],
                            ops: [.init(key: key, value: value)])
                    ]))
            }
        }
    }

    private static func step(_ name: String, _ change: some RequestMessage) -> Walk.Step {
        Walk.Step(name: name) {
            let node = try BusyNode()
            try node.prepare()
            // A quota may delay the response to the request that sets it.
            node.expectsAnswers = !(change is AlterClientQuotasRequest)
            if (try? node.succeed(change)) == nil { Walk.note("refused") }
            sendTraffic(to: node)
            node.passTimers()
            Walk.note("at the restart")
            try node.restart()
            try? node.produce("events")
            node.readMetrics()
        }
    }
}
