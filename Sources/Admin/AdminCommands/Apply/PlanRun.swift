internal import Base
internal import ClusterDefinition
internal import ClusterTools
internal import CommandSupport
internal import DMQClient
internal import KafkaProtocol
internal import Security

/// Makes the changes of a checked plan. It keeps no state: the next plan has whatever is still missing.
struct PlanRun {
    let check: PlanCheck
    let caller: String?
    let output: Output

    private var plan: Plan { check.plan }
    private var admin: Admin { check.admin }

    /// New ACLs and the caller's own password come late, because either may end the caller's access.
    func run() async throws {
        try await replaceRules()
        do {
            if !plan.settings.isEmpty {
                try await admin.alterSettings(of: .broker(nil), plan.settings.changes)
            }
            try require(try await check.topics.run(onlyValidates: false))
            for change in plan.queues {
                if !change.settings.isEmpty {
                    try await admin.alterSettings(of: .group(change.queue.name), change.settings.changes)
                }
                if change.needsStart {
                    try await QueueSetup(queue: change.queue, client: check.client, admin: admin).startGroup()
                }
            }
            for user in plan.users where user.name != caller { try await change(user) }
            for quota in plan.quotas { try await check.alter(quota, onlyValidates: false) }
            // An allowance must never be in force without the denials that limit it.
            for entries in [plan.newAccess.filter(\.isDenial), plan.newAccess.filter { !$0.isDenial }]
            where !entries.isEmpty {
                for result in try await admin.createAccess(entries) { try result.get() }
            }
            try await delete()
            for user in plan.users where user.name == caller { try await change(user) }
        } catch {
            Terminal.complain("a part of the plan may be applied; the next run continues with the rest")
            throw error
        }
    }

    private func require(_ refusals: [String]) throws {
        if refusals.isEmpty { return }
        ApplyCommand.complain(refusals)
        throw CommandFailure("the cluster has refused \(counted(refusals.count, "change"))")
    }

    /// Brokers validate topics only under the rules that they have. So new rules are set first, and are taken
    /// back if the file's own topics break them.
    private func replaceRules() async throws {
        guard let rules = check.ruleChange else { return }
        try await admin.alterSettings(of: .broker(nil), [(rules.name, rules.change)])
        let refusals = try await check.topics.run(onlyValidates: true)
        if refusals.isEmpty { return }
        ApplyCommand.complain(refusals)
        try await admin.alterSettings(of: .broker(nil), [(rules.name, rules.old.map { .set($0) } ?? .delete)])
        throw CommandFailure("nothing was changed")
    }

    private func change(_ user: Plan.UserChange) async throws {
        for (mechanism, iterations) in user.credentials {
            try await admin.setPassword(user.password, of: user.name, mechanism, iterations: iterations)
        }
        for mechanism in user.removed {
            try await LostResponse.tolerate(.resourceNotFound) {
                try await admin.removeCredential(of: user.name, mechanism)
            }
        }
    }

    private func delete() async throws {
        var refusals: [String] = []
        for name in plan.deletedQueues where try await !check.deleteQueue(name, isDryRun: false, output) {
            refusals.append("a topic of queue \(name) stays")
        }
        for batch in TopicSteps.batches(plan.deletedTopics, records: { _ in 1 }) {
            let results = try await MutationQuota.waiting(batch, topic: { $0 }, check.client) {
                try await admin.deleteTopics($0)
            }
            for case .failure(let error) in results.values where error.code != .unknownTopicOrPartition {
                refusals.append("\(error)")
            }
        }
        try require(refusals)
        // A user goes first, and denials last, so that nothing is allowed meanwhile that they limit.
        for user in plan.deletedUsers { try await UserCommand.remove(user, admin) }
        for entry in plan.deletedAccess.sorted(by: { !$0.isDenial && $1.isDenial }) {
            _ = try await admin.deleteAccess(
                AccessControlQuery(
                    principal: entry.principal, host: entry.host, operation: .some(entry.operation),
                    isDenial: entry.isDenial, resource: .pattern(entry.pattern)))
        }
    }
}
