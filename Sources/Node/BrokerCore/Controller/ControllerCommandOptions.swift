package import RaftController

/// The conditions under which a client's request has the controller decide a command.
package struct ControllerCommandOptions<Command: ControllerCommand>: Sendable {
    /// See `CommandWait`.
    var timeoutMilliseconds: Int64?
    /// Set for commands that count against `controller_mutation_rate` (KIP-599).
    var charge: MutationCharge<Command>?

    /// - Parameter timeoutMilliseconds: nil waits for the commit, however long that takes.
    init(timeoutMilliseconds: Int64? = nil) { self.timeoutMilliseconds = timeoutMilliseconds }
}

extension ControllerCommandOptions {
    /// - Parameter timeoutMilliseconds: of the request; 0 or less waits for the commit.
    package init(timeoutMilliseconds: Int32) {
        self.init(timeoutMilliseconds: timeoutMilliseconds > 0 ? Int64(timeoutMilliseconds) : nil)
    }
}

extension ControllerCommandOptions where Command: MutatingCommand {
    /// Counts the command against the client's quota for creating and deleting partitions.
    ///
    /// - Parameter isStrict: refuses what exceeds the quota; otherwise it is done, and the client paused.
    package static func counted(isStrict: Bool, timeoutMilliseconds: Int64?) -> ControllerCommandOptions {
        var options = ControllerCommandOptions(timeoutMilliseconds: timeoutMilliseconds)
        options.charge = MutationCharge(isStrict: isStrict)
        return options
    }
}

/// How a command counts against `controller_mutation_rate`.
struct MutationCharge<Command: ControllerCommand>: Sendable {
    let isStrict: Bool
    let allow: @Sendable (inout Command, MutationAllowance) -> Void
    /// The number of partitions created or deleted.
    let count: @Sendable (Command, Command.Outcome) -> Int
    let wasThrottled: @Sendable (Command, Command.Outcome) -> Bool
}

extension MutationCharge where Command: MutatingCommand {
    init(isStrict: Bool) {
        self.init(
            isStrict: isStrict, allow: { $0.allowance = $1 }, count: { $0.mutationCount($1) },
            wasThrottled: { command, outcome in
                command.refusals(in: outcome).contains { $0.code == .throttlingQuotaExceeded }
            })
    }
}
