/// What access control entries allow or deny. The raw values are Kafka's `AclOperation` codes.
public enum AccessOperation: Int8, Sendable, CaseIterable {
    case read = 3
    case write = 4
    case create = 5
    case delete = 6
    case alter = 7
    case describe = 8
    case clusterAction = 9
    case describeConfigurations = 10
    case alterConfigurations = 11
    case idempotentWrite = 12
    case createTokens = 13
    case describeTokens = 14
    case twoPhaseCommit = 15

    /// As Kafka's tools write it: `Read`, `DescribeConfigs`.
    public var name: String {
        switch self {
        case .read: "Read"
        case .write: "Write"
        case .create: "Create"
        case .delete: "Delete"
        case .alter: "Alter"
        case .describe: "Describe"
        case .clusterAction: "ClusterAction"
        case .describeConfigurations: "DescribeConfigs"
        case .alterConfigurations: "AlterConfigs"
        case .idempotentWrite: "IdempotentWrite"
        case .createTokens: "CreateTokens"
        case .describeTokens: "DescribeTokens"
        case .twoPhaseCommit: "TwoPhaseCommit"
        }
    }
}

/// A set of operations. Bit N stands for the operation with code N, as in responses (KIP-430).
public struct AccessOperations: OptionSet, Hashable, Sendable {
    public let rawValue: UInt32

    public init(rawValue: UInt32) { self.rawValue = rawValue }

    public init(_ operation: AccessOperation) { rawValue = 1 << UInt32(operation.rawValue) }

    public init(_ operations: [AccessOperation]) {
        rawValue = operations.reduce(0) { $0 | AccessOperations($1).rawValue }
    }

    public static let all = AccessOperations(AccessOperation.allCases)
    public static let none: AccessOperations = []

    /// Whether the operation is in the set.
    public func contains(_ operation: AccessOperation) -> Bool {
        rawValue & AccessOperations(operation).rawValue != 0
    }

    /// The operations that an entry allows which names this one; nil stands for all operations.
    static func allowed(by operation: AccessOperation?) -> AccessOperations {
        switch operation {
        case nil: .all
        case .read?, .write?, .delete?, .alter?: AccessOperations([operation ?? .describe, .describe])
        case .alterConfigurations?: AccessOperations([.alterConfigurations, .describeConfigurations])
        case let other?: AccessOperations(other)
        }
    }

    /// The operations that an entry denies which names this one: a ban on reading is none on describing.
    static func denied(by operation: AccessOperation?) -> AccessOperations {
        operation.map { AccessOperations($0) } ?? .all
    }
}

/// What an operation applies to. The raw values are Kafka's `ResourceType` codes.
public enum ResourceType: Int8, Sendable, CaseIterable {
    case topic = 2
    case group = 3
    case cluster = 4
    case transactionalID = 5
    case delegationToken = 6
    case user = 7

    /// The only resource of the type `cluster`.
    public static let clusterName = "kafka-cluster"

    /// As Kafka's tools write it: `Topic`, `TransactionalId`.
    public var name: String {
        switch self {
        case .topic: "Topic"
        case .group: "Group"
        case .cluster: "Cluster"
        case .transactionalID: "TransactionalId"
        case .delegationToken: "DelegationToken"
        case .user: "User"
        }
    }

    /// The operations that make sense for a resource of this type, in the order of their codes, as Kafka
    /// reports them to clients that ask what they are authorized to do.
    public var operations: [AccessOperation] {
        switch self {
        case .topic:
            [
                .read, .write, .create, .delete, .alter, .describe, .describeConfigurations,
                .alterConfigurations,
            ]
        case .group: [.read, .delete, .describe, .describeConfigurations, .alterConfigurations]
        case .cluster:
            [
                .create, .alter, .describe, .clusterAction, .describeConfigurations, .alterConfigurations,
                .idempotentWrite,
            ]
        case .transactionalID: [.write, .describe, .twoPhaseCommit]
        case .delegationToken: [.describe]
        case .user: [.createTokens, .describeTokens]
        }
    }
}
