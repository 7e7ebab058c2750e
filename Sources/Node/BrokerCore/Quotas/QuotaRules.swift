internal import ClusterMetadata

/// The clients that share a quota: all clients of a user, all users of a client ID, or one user's clients
/// with one client ID.
struct QuotaScope: Hashable, Sendable {
    /// Nil: of any user.
    let user: String?
    /// Nil: any.
    let clientID: String?
}

/// Resolves which configured quota applies to a user and client ID.
struct QuotaRules: Sendable {
    private let image: ClientQuotasImage

    init(_ image: ClientQuotasImage) { self.image = image }

    /// Whether any user or client ID has a quota of this kind.
    func has(_ kind: QuotaKind) -> Bool { image.hasQuota(kind.rawValue) }

    /// Returns a client's quota and the scope that shares it. The first matching row applies (KIP-55).
    ///
    /// | | user | client ID | shared by |
    /// | --- | --- | --- | --- |
    /// | 1 | its own | its own | the user's clients of that ID |
    /// | 2 | its own | default | the same |
    /// | 3 | its own | - | the user's clients |
    /// | 4 | default | its own | the user's clients of that ID |
    /// | 5 | default | default | the same |
    /// | 6 | default | - | the user's clients |
    /// | 7 | - | its own | all clients of that ID |
    /// | 8 | - | default | the same |
    ///
    /// - Parameter formerUser: see `Caller.formerPrincipal`; its quotas come before those of the default
    ///   user.
    func limit(
        _ kind: QuotaKind, user: String, formerUser: String? = nil, clientID: String
    ) -> (perSecond: Double, scope: QuotaScope)? {
        guard has(kind) else { return nil }
        func value(_ entity: ClientQuotaEntity) -> Double? { image[entity][kind.rawValue] }
        func only(_ type: String, _ name: String?) -> ClientQuotaEntity {
            ClientQuotaEntity([ClientQuotaEntity.Part(type: type, name: name)])
        }
        for name in formerUser == nil ? [user, nil] : [user, formerUser, nil] {
            for id in [clientID, nil] {
                if let found = value(ClientQuotaEntity(user: name, clientID: id)) {
                    return (found, QuotaScope(user: user, clientID: clientID))
                }
            }
            if let found = value(only(ClientQuotaEntity.user, name)) {
                return (found, QuotaScope(user: user, clientID: nil))
            }
        }
        for id in [clientID, nil] {
            if let found = value(only(ClientQuotaEntity.clientID, id)) {
                return (found, QuotaScope(user: nil, clientID: clientID))
            }
        }
        return nil
    }
}
