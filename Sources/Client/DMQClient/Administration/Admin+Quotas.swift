internal import Base
internal import KafkaProtocol

/// The clients that a quota applies to: a user, a client ID, both, or an IP address.
public struct QuotaEntity: Hashable, Sendable {
    /// What a quota can depend on.
    public enum Kind: String, CaseIterable, Sendable {
        case user, ip
        case clientID = "client-id"
    }

    /// A name, or the default for all names without a quota of their own.
    public enum Name: Hashable, Sendable {
        case named(String)
        case defaults

        var wire: String? {
            if case .named(let name) = self { return name }
            return nil
        }
    }

    public var parts: [Kind: Name]

    public init(_ parts: [Kind: Name]) { self.parts = parts }
}

/// The quotas of one entity, by name: `producer_byte_rate`, `consumer_byte_rate`, `request_percentage`, ...
public struct QuotaDescription: Hashable, Sendable {
    public let entity: QuotaEntity
    public let values: [String: Double]
}

extension Admin {
    /// The quotas of the cluster.
    /// - Parameters:
    ///   - filter: only entities with these parts; empty for all.
    ///   - isStrict: only entities without other parts.
    public func describeQuotas(
        _ filter: QuotaEntity = QuotaEntity([:]), isStrict: Bool = false
    ) async throws(ClientError) -> [QuotaDescription] {
        let request = DescribeClientQuotasRequest(
            components: filter.parts.sorted { $0.key.rawValue < $1.key.rawValue }.map {
                // 0 compares the name, 1 finds the default.
                .init(entityType: $0.rawValue, matchType: $1 == .defaults ? 1 : 0, match: $1.wire)
            }, strict: isStrict)
        return try await ask(
            request, to: .any,
            refusal: { response, broker in
                Self.failure(
                    .describeClientQuotas, broker, "quotas", response.errorCode, response.errorMessage)
            },
            { response, _ in
                (response.entries ?? []).map { entry in
                    QuotaDescription(
                        entity: QuotaEntity(
                            Dictionary(
                                entry.entity.compactMap { part in
                                    QuotaEntity.Kind(rawValue: part.entityType).map {
                                        ($0, part.entityName.map { .named($0) } ?? .defaults)
                                    }
                                }, uniquingKeysWith: { first, _ in first })),
                        values: Dictionary(
                            entry.values.map { ($0.key, $0.value) }, uniquingKeysWith: { first, _ in first }))
                }
            })
    }

    /// Changes quotas of one entity.
    /// - Parameter changes: nil removes a quota.
    public func alterQuotas(
        of entity: QuotaEntity, _ changes: [String: Double?], onlyValidates: Bool = false
    ) async throws(ClientError) {
        let request = AlterClientQuotasRequest(
            entries: [
                .init(
                    entity: entity.parts.sorted { $0.key.rawValue < $1.key.rawValue }.map {
                        .init(entityType: $0.rawValue, entityName: $1.wire)
                    },
                    ops: changes.sorted { $0.key < $1.key }.map {
                        .init(key: $0, value: $1 ?? 0, remove: $1 == nil)
                    })
            ], validateOnly: onlyValidates)
        let _: Bool = try await ask(
            request,
            refusal: { response, broker in
                let found = response.entries.first
                return Self.failure(
                    .alterClientQuotas, broker, "quotas", found?.errorCode ?? .unknownServerError,
                    found?.errorMessage)
            }, { _, _ in true })
    }
}
