/// What a broker's settings say about access, beside the access control entries.
public struct AccessPolicy: Hashable, Sendable {
    /// May do everything (`super.users`).
    public var superUsers: Set<Principal>
    /// Whether everyone may do everything with a resource that no entry is about
    /// (`allow.everyone.if.no.acl.found`).
    public var allowsEveryoneWithoutEntries: Bool

    public init(superUsers: Set<Principal> = [], allowsEveryoneWithoutEntries: Bool = false) {
        self.superUsers = superUsers
        self.allowsEveryoneWithoutEntries = allowsEveryoneWithoutEntries
    }

    /// Whether a client is a super user by its principal, or by that of its certificate's former spelling.
    public func isSuperUser(_ principal: Principal, former: Principal?) -> Bool {
        superUsers.contains(principal) || former.map(superUsers.contains) ?? false
    }
}

/// A decision with its reason.
public enum AccessDecision: Hashable, Sendable {
    case superUser
    /// An entry allows or denies the operation.
    case entry(AccessControlEntry)
    /// No entry is about the resource, and the policy allows that.
    case allowedWithoutEntries
    /// No entry allows the operation.
    case noEntry

    public var isAllowed: Bool {
        switch self {
        case .superUser, .allowedWithoutEntries: true
        case .entry(let entry): !entry.isDenial
        case .noEntry: false
        }
    }
}
