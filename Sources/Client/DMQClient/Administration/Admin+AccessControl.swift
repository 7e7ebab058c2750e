internal import KafkaProtocol
public import Security

/// Selects access control entries. What is nil lets all entries pass.
public struct AccessControlQuery: Hashable, Sendable {
    /// Which entries a resource selects.
    public enum Resource: Hashable, Sendable {
        /// Those with this pattern.
        case pattern(AccessControlEntry.Pattern)
        /// Those that apply to the resource of this type and name.
        case applying(ResourceType, String)
    }

    public var principal: Principal?
    public var host: HostPattern?
    /// The inner nil stands for entries about all operations.
    public var operation: AccessOperation??
    public var isDenial: Bool?
    public var resource: Resource?

    public init(
        principal: Principal? = nil, host: HostPattern? = nil, operation: AccessOperation?? = nil,
        isDenial: Bool? = nil, resource: Resource? = nil
    ) {
        self.principal = principal
        self.host = host
        self.operation = operation
        self.isDenial = isDenial
        self.resource = resource
    }

    fileprivate var type: Int8 {
        switch resource {
        case nil: AccessControlCode.any
        case .pattern(let pattern): pattern.type.rawValue
        case .applying(let type, _): type.rawValue
        }
    }

    fileprivate var name: String? {
        switch resource {
        case nil: nil
        case .pattern(let pattern): pattern.name
        case .applying(_, let name): name
        }
    }

    fileprivate var patternType: Int8 {
        switch resource {
        case nil: AccessControlCode.any
        case .pattern(let pattern): pattern.kind.rawValue
        case .applying: AccessControlCode.matchingPattern
        }
    }

    fileprivate var operationCode: Int8 {
        operation.map { $0?.rawValue ?? AccessControlCode.allOperations } ?? AccessControlCode.any
    }

    fileprivate var permissionType: Int8 {
        isDenial.map { $0 ? AccessControlCode.denied : AccessControlCode.allowed } ?? AccessControlCode.any
    }
}

extension Admin {
    /// The first version with prefixes.
    private static let oldestVersion: Int16 = 1

    /// The access control entries that a query selects. Entries with operations or resources that this client
    /// does not know are left out.
    public func describeAccess(
        _ query: AccessControlQuery = AccessControlQuery()
    ) async throws(ClientError) -> [AccessControlEntry] {
        let request = DescribeACLsRequest(
            resourceTypeFilter: query.type, resourceNameFilter: query.name,
            patternTypeFilter: query.patternType, principalFilter: query.principal.map { "\($0)" },
            hostFilter: query.host?.text, operation: query.operationCode,
            permissionType: query.permissionType)
        return try await ask(
            request, to: .any, versions: Self.oldestVersion...DescribeACLsRequest.versions.upperBound,
            refusal: { response, broker in
                Self.failure(
                    .describeACLs, broker, "access control entries", response.errorCode, response.errorMessage
                )
            },
            { response, _ in
                response.resources.flatMap { resource in
                    resource.aCLs.compactMap {
                        AccessControlEntry(
                            resourceType: resource.resourceType, resourceName: resource.resourceName,
                            patternType: resource.patternType, principal: $0.principal, host: $0.host,
                            operation: $0.operation, permissionType: $0.permissionType)
                    }
                }
            })
    }

    /// Creates access control entries. Those that exist already are no error. Thousands of entries take
    /// several requests, so some may exist although the call throws.
    /// - Returns: a result for each entry, in their order.
    public func createAccess(
        _ entries: [AccessControlEntry]
    ) async throws(ClientError) -> [Result<Void, ClientError>] {
        // A controller takes 10,000 entries or 8 MiB at a time.
        let batchCount = 5_000
        var results: [Result<Void, ClientError>] = []
        for start in stride(from: 0, to: max(entries.count, 1), by: batchCount) {
            results += try await createAccess(inOneRequest: entries[start...].prefix(batchCount))
        }
        return results
    }

    private func createAccess(
        inOneRequest entries: ArraySlice<AccessControlEntry>
    ) async throws(ClientError) -> [Result<Void, ClientError>] {
        let request = CreateACLsRequest(
            creations: entries.map {
                .init(
                    resourceType: $0.pattern.type.rawValue, resourceName: $0.pattern.name,
                    resourcePatternType: $0.pattern.kind.rawValue, principal: "\($0.principal)",
                    host: $0.host.text, operation: $0.operationCode, permissionType: $0.permissionCode)
            })
        let versions = Self.oldestVersion...CreateACLsRequest.versions.upperBound
        return try await askController(request, versions: versions, codes: { $0.results.map(\.errorCode) }) {
            response, broker in
            response.results.map {
                outcome(.createACLs, broker, "access control entries", $0.errorCode, $0.errorMessage)
            }
        }
    }

    /// Deletes the access control entries that a query selects, and returns them.
    public func deleteAccess(
        _ query: AccessControlQuery
    ) async throws(ClientError) -> [AccessControlEntry] {
        let request = DeleteACLsRequest(filters: [
            .init(
                resourceTypeFilter: query.type, resourceNameFilter: query.name,
                patternTypeFilter: query.patternType, principalFilter: query.principal.map { "\($0)" },
                hostFilter: query.host?.text, operation: query.operationCode,
                permissionType: query.permissionType)
        ])
        return try await ask(
            request, versions: Self.oldestVersion...DeleteACLsRequest.versions.upperBound,
            refusal: { response, broker in
                let found = response.filterResults.first
                return Self.failure(
                    .deleteACLs, broker, "access control entries", found?.errorCode ?? .unknownServerError,
                    found?.errorMessage)
            },
            { response, _ in
                response.filterResults.flatMap(\.matchingACLs).compactMap {
                    AccessControlEntry(
                        resourceType: $0.resourceType, resourceName: $0.resourceName,
                        patternType: $0.patternType, principal: $0.principal, host: $0.host,
                        operation: $0.operation, permissionType: $0.permissionType)
                }
            })
    }
}
