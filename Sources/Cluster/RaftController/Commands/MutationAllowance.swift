internal import KafkaProtocol

/// What is left of a client's quota for creating and deleting partitions, as a token bucket (KIP-599). A
/// change is allowed whenever the balance is not negative, even if it costs more tokens than are left.
/// Without this rule, a change that costs more than a full bucket would never be allowed.
public struct MutationAllowance: Hashable, Sendable {
    /// The balance, in partitions. While it is negative, all changes are refused.
    public private(set) var tokens: Double

    public init(tokens: Double) { self.tokens = tokens }

    /// Charges the partitions of one topic to the quota. Throws if the quota is already overdrawn.
    mutating func chargePartitions(_ partitionCount: Int) throws(CommandRefusal) {
        guard tokens >= 0 else {
            throw CommandRefusal(
                .throttlingQuotaExceeded,
                "the quota controller_mutation_rate is exceeded; try again after the time that the answer "
                    + "says")
        }
        tokens -= Double(partitionCount)
    }
}

/// A command that creates or deletes partitions, and so counts against `controller_mutation_rate`.
public protocol MutatingCommand: ControllerCommand {
    /// The client's remaining quota; nil if it is not enforced.
    var allowance: MutationAllowance? { get set }

    /// How many partitions the command created or deleted, according to `outcome`.
    func mutationCount(_ outcome: Outcome) -> Int

    /// The errors of the topics that failed in `outcome`.
    func refusals(in outcome: Outcome) -> [CommandRefusal]
}
