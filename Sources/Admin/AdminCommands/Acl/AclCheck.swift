internal import ClusterDefinition
internal import CommandLineKit
internal import CommandSupport
import DMQClient
import Security
import Settings
import SystemIO

/// `dmq acl check`: whether a user may perform an operation, and why.
struct AclCheck: Sendable {
    private let principal: Principal
    private let operation: AccessOperation
    private let type: ResourceType
    private let name: String
    private let host: HostAddress?
    private let isJSON: Bool

    static let description = CommandDescription(
        name: "check", summary: "Tells whether a user may do something, and which entry decides it.",
        options: [
            CommandOption(
                "host", .text, placeholder: "ADDRESS",
                summary: "where the user connects from [a host that no entry names]")
        ], arguments: CommandArguments(AclArguments.placeholder, count: 3...3, "see below"),
        examples: [CommandExample("dmq acl check alice write topic:events", "explains the decision")],
        notes: AclArguments.notes + ["Exit status: 0 allowed, 1 denied."])

    init(_ command: ParsedCommand) throws(CommandLineError) {
        let given = try AclArguments(command.arguments)
        guard let operation = given.operation else {
            throw .badValue(option: "the operation", value: "all", reason: "check one operation at a time")
        }
        guard let pattern = given.pattern, pattern.kind == .literal else {
            throw .badValue(
                option: "the resource", value: command.arguments[2], reason: "check one resource at a time")
        }
        principal = given.principal
        self.operation = operation
        type = pattern.type
        name = pattern.name
        isJSON = command.flag("json")
        guard let text = command.textIfGiven("host") else {
            host = nil
            return
        }
        guard let address = HostAddress(text) else {
            throw .badValue(option: "--host", value: text, reason: "write an address such as 192.0.2.1")
        }
        host = address
    }

    /// - Returns: the exit status.
    func run(_ admin: Admin, _ output: Output) async throws -> Int32 {
        let entries: [AccessControlEntry]
        do throws(ClientError) {
            entries = try await admin.describeAccess(AccessControlQuery(resource: .applying(type, name)))
        } catch {
            guard error.code == .securityDisabled else { throw error }
            return try write(
                true, "the cluster has no authorizer, so everyone may do everything", output)
        }
        let decision = AccessControlList(entries).decide(
            operation, on: type, name, for: principal, from: host ?? .anyIPv4, try await policy(admin))
        let reason: String
        var deciding: AccessControlEntry?
        var hints: [String] = []
        switch decision {
        case .superUser: reason = "\(principal) is in super.users"
        case .entry(let entry):
            reason = "\(entry)"
            deciding = entry
        case .allowedWithoutEntries:
            reason = "the resource has no entry, and allow.everyone.if.no.acl.found is true"
        case .noEntry:
            reason = "no entry allows it"
            hints.append(remedy)
        }
        let others = entries.filter { $0.host != .any && [principal, .everyone].contains($0.principal) }
        if host == nil, decision != .superUser, !others.isEmpty {
            hints.append("other entries are for certain hosts; name one with --host")
        }
        return try write(decision.isAllowed, reason, output, deciding, hints)
    }

    private var remedy: String {
        let resource = AclArguments.text(AccessControlEntry.Pattern(type, name))
        return "to allow it: dmq acl add \(principal) \(operation.name.lowercased()) \(resource)"
    }

    /// The settings of the broker that answers, which should be those of all brokers.
    private func policy(_ admin: Admin) async throws -> AccessPolicy {
        guard let broker = try await admin.describeCluster().brokers.first?.id else { return AccessPolicy() }
        let names = [BrokerSettings.superUsers.name, BrokerSettings.allowsEveryoneWithoutEntries.name]
        let settings = try await admin.describeSettings(of: .broker(broker), names: names)
        func value(_ name: String) -> String { settings.first { $0.name == name }?.value ?? "" }
        return AccessPolicy(
            superUsers: Set(SettingValues.superUserNames(in: value(names[0])).compactMap { Principal($0) }),
            allowsEveryoneWithoutEntries: LenientFlag(settingText: value(names[1])).isSet)
    }

    // Inlined into `run`, its closure makes the optimizer of Swift 6.3.1 crash.
    @inline(never)
    private func write(
        _ isAllowed: Bool, _ reason: String, _ output: Output, _ entry: AccessControlEntry? = nil,
        _ hints: [String] = []
    ) throws -> Int32 {
        if isJSON {
            try output.json { json in
                json.field("allowed", isAllowed)
                json.field("reason", reason)
                json.array("hints") { json in for hint in hints { json.value(hint) } }
                if let entry { json.object("entry") { AclCommand.write(entry, to: &$0) } }
            }
        } else {
            try output.line("\(isAllowed ? "allowed" : "denied"): \(reason)")
            for hint in hints { try output.line(hint) }
        }
        return isAllowed ? 0 : 1
    }
}
