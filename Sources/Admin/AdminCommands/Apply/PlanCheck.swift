internal import Base
internal import ClusterDefinition
internal import ClusterMetadata
internal import ClusterRules
internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
@_spi(Commands) internal import DMQClient
internal import KafkaProtocol
internal import Security
internal import Settings

/// Has the cluster validate a plan, and shows its consequences with the previews of the single commands.
struct PlanCheck {
    let plan: Plan
    let command: ParsedCommand
    let client: Client

    /// Each call has its own time, because their number grows with the file.
    var admin: Admin { Admin(client) }
    var topics: TopicSteps {
        TopicSteps(plan: plan, client: client, onlyCreates: command.flag("only-create"))
    }
    /// A file may change the rules for topics together with the topics.
    var ruleChange: Plan.SettingChange? { plan.settings.first { $0.name == BrokerSettings.topicRules.name } }

    /// All that the cluster would refuse, each with its line. Users and ACLs have no such request.
    func problems() async throws -> [String] {
        var problems: [String] = []
        func check(_ origin: Origin?, _ settings: [Plan.SettingChange] = [], _ step: () async throws -> Void)
            async throws
        {
            do { try await step() } catch {
                if let error = error as? ClientError, error.code == nil || error.isRetriable { throw error }
                problems.append(Self.text(error, origin, settings.map { ($0.name, $0.origin) }))
            }
        }

        if let first = plan.settings.first {
            try await check(first.origin, plan.settings) {
                try await admin.alterSettings(of: .broker(nil), plan.settings.changes, onlyValidates: true)
            }
        }
        // The old rules do not count if the file replaces them. `PlanRun` checks under the new ones.
        problems += try await topics.run(onlyValidates: true, ignoresPolicies: ruleChange != nil)
        for change in plan.queues {
            let setup = QueueSetup(queue: change.queue, client: client, admin: admin)
            try await check(change.queue.origin, change.settings) {
                try await setup.checkNames()
                if !change.settings.isEmpty { try await setup.checkSettings(change.settings.changes) }
                if change.setsRetention { try await setup.checkRetention() }
            }
        }
        for quota in plan.quotas {
            try await check(quota.origin) { try await alter(quota, onlyValidates: true) }
        }
        try await check(nil) { try await checkNetworks() }
        for name in plan.deletedTopics {
            try await check(nil) { try await ProtectedTopics.check([name], "delete it", admin) }
        }
        for name in plan.deletedQueues {
            try await check(nil) {
                let parts = try await QueueParts(name, admin)
                if let text = QueueDeletion.activity(of: parts) { throw CommandFailure(text) }
                let own = parts.topics.filter { $0.objection == nil }.map(\.name)
                try await ProtectedTopics.check(own, "delete it", admin)
            }
        }
        return problems
    }

    private func checkNetworks() async throws {
        guard let entry = plan.newAccess.first(where: \.host.isNetwork) else { return }
        let name = ClusterFeature.metadataVersion.rawValue
        let level = try await admin.describeFeatures().first { $0.name == name }?.level ?? 0
        if MetadataVersion(level).hasNetworks { return }
        throw CommandFailure(
            "the host \(entry.host.text) of an ACL is a network, which needs \(name) "
                + "\(MetadataVersion.withNetworks); name the addresses, or upgrade the feature")
    }

    /// A refusal with the line of the setting that it names, or else with that of the whole definition.
    static func text(_ error: any Error, _ origin: Origin?, _ settings: [(name: String, origin: Origin?)])
        -> String
    {
        let reason = (error as? ClientError)?.refusalReason ?? "\(error)"
        let named = settings.filter { reason.contains($0.name) }.max { $0.name.count < $1.name.count }
        return (named?.origin ?? origin).map { "\($0): \(reason)" } ?? reason
    }

    func alter(_ quota: Plan.QuotaChange, onlyValidates: Bool) async throws {
        let values = Dictionary(quota.values.map { ($0.name, $0.new) }) { first, _ in first }
        try await admin.alterQuotas(of: quota.entity, values, onlyValidates: onlyValidates)
    }

    /// Runs `dmq queue delete`, which keeps the topics that others use.
    func deleteQueue(_ name: String, isDryRun: Bool, _ output: Output) async throws -> Bool {
        let flags = (isDryRun ? ["--dry-run"] : []) + (command.flag("json") ? ["--json"] : [])
        let words = ["delete", "--if-exists", "--timeout", command.text("timeout")] + flags + ["--", name]
        guard case .run(let deletion) = try CommandLineParser(QueueCommand.command.description).parse(words)
        else { invariantFailed("the words of a deletion do not ask for help") }
        return try await QueueDeletion(command: deletion, client: client, output: output).run()
    }

    /// Prints warnings, and the records that would be deleted.
    /// - Returns: whether a changed setting deletes records.
    func preview(_ output: Output) async throws -> Bool {
        let survey = ChangeSurvey(admin)
        for check in await ConfigCommand.checks(of: plan.settings.changes, .resource(.broker(nil)), admin) {
            check.warn()
        }
        for case (let name, _, let value?) in plan.quotas.flatMap(\.values) {
            ChangeCheck(.quota(name, value: value)).warn()
        }
        for topic in plan.newTopics {
            guard let count = topic.replicas else { continue }
            let settings = Dictionary(topic.newTopic.settings.map { ($0.name, $0.value) }) { _, last in last }
            await survey.checkNewTopic(topic.name, replicaCount: count, settings).warn()
        }
        var racks = plan.newTopics.flatMap(\.newTopic.settings)
        for case (let name, .set(let value)) in plan.topics.flatMap(\.settings.changes) {
            racks.append((name, value))
        }
        let setting = TopicSettings.leaderRack.name
        for rack in NameSet(racks.filter { $0.name == setting }.map(\.value)) {
            await LeaderRackWarning.show(for: [(setting, rack)], admin)
        }
        var deletesRecords = try await RetentionWarning.preview(
            plan.settings.changes, of: [.broker(nil)], command, client)
        for group in topics.alikeChanges {
            let (names, changes) = (group.map(\.topic.name), group[0].settings.changes)
            for (_, check) in await survey.checkTopics(names, replicaCount: group[0].replicas?.new, changes) {
                check.warn()
            }
            if try await RetentionWarning.preview(changes, of: names.map { .topic($0) }, command, client) {
                deletesRecords = true
            }
        }
        for name in plan.deletedQueues where command.isDryRun || !command.flag(Confirmation.option.name) {
            _ = try await deleteQueue(name, isDryRun: true, output)
        }
        return deletesRecords
    }
}
