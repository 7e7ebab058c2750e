internal import KafkaProtocol
internal import Security

/// Selects access control entries, as DescribeAcls and DeleteAcls do.
public struct AccessControlFilter: Hashable, Sendable {
    private static let any = AccessControlCode.any
    private static let matchingPattern = AccessControlCode.matchingPattern

    public var resourceType: Int8
    /// The resource name to match; nil matches any name.
    public var resourceName: String?
    public var patternType: Int8
    /// The principal to match; nil matches any principal.
    public var principal: String?
    /// The host to match; nil matches any host.
    public var host: String?
    public var operation: Int8
    public var permissionType: Int8

    public init(
        resourceType: Int8, resourceName: String?, patternType: Int8, principal: String?, host: String?,
        operation: Int8, permissionType: Int8
    ) {
        self.resourceType = resourceType
        self.resourceName = resourceName
        self.patternType = patternType
        self.principal = principal
        self.host = host
        self.operation = operation
        self.permissionType = permissionType
    }

    /// An error message if the filter has an unknown code; nil if it is valid.
    public var problem: String? {
        if resourceType != Self.any, ResourceType(rawValue: resourceType) == nil {
            return "there is no resource type \(resourceType)"
        }
        if patternType != Self.any, patternType != Self.matchingPattern,
            AccessControlEntry.Pattern.Kind(rawValue: patternType) == nil
        {
            return "there is no pattern type \(patternType)"
        }
        if operation != Self.any, operation != AccessControlCode.allOperations,
            AccessOperation(rawValue: operation) == nil
        {
            return "there is no operation \(operation)"
        }
        if ![Self.any, AccessControlCode.denied, AccessControlCode.allowed].contains(permissionType) {
            return "there is no permission type \(permissionType)"
        }
        return nil
    }

    /// The resource name that all selected entries have; nil if they may differ.
    var exactName: String? { patternType == Self.matchingPattern ? nil : resourceName }

    func accepts(_ entry: AccessControlEntryRecord) -> Bool {
        (resourceType == Self.any || resourceType == entry.resourceType)
            && (operation == Self.any || operation == entry.operation)
            && (permissionType == Self.any || permissionType == entry.permissionType)
            && (principal == nil || principal == entry.principal) && (host == nil || host == entry.host)
            && acceptsName(of: entry)
    }

    private func acceptsName(of entry: AccessControlEntryRecord) -> Bool {
        let isOfAnyKind = patternType == Self.any || patternType == Self.matchingPattern
        guard isOfAnyKind || patternType == entry.patternType else { return false }
        guard let resourceName else { return true }
        guard patternType == Self.matchingPattern else { return resourceName == entry.resourceName }
        if entry.patternType == AccessControlEntry.Pattern.Kind.prefixed.rawValue {
            return resourceName.utf8.starts(with: entry.resourceName.utf8)
        }
        return resourceName == entry.resourceName || entry.resourceName == AccessControlEntry.Pattern.wildcard
    }
}
