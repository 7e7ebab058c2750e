/// Kafka's numbers in entries, beside those of operations, resources and patterns.
public enum AccessControlCode {
    public static let denied: Int8 = 2
    public static let allowed: Int8 = 3
    public static let allOperations: Int8 = 2
    /// In filters: any type, pattern, operation or permission.
    public static let any: Int8 = 1
    /// In filters: all patterns that apply to a resource.
    public static let matchingPattern: Int8 = 2
}

extension AccessControlEntry {
    /// Reads an entry of Kafka's messages and records; nil if it has numbers that this release does not know,
    /// or no principal.
    public init?(
        resourceType: Int8, resourceName: String, patternType: Int8, principal: String, host: String,
        operation: Int8, permissionType: Int8
    ) {
        guard let type = ResourceType(rawValue: resourceType),
            let kind = Pattern.Kind(rawValue: patternType), let principal = Principal(principal),
            permissionType == AccessControlCode.denied || permissionType == AccessControlCode.allowed
        else { return nil }
        let known = AccessOperation(rawValue: operation)
        if known == nil && operation != AccessControlCode.allOperations { return nil }
        self.init(
            principal, from: HostPattern(host), isDenial: permissionType == AccessControlCode.denied, known,
            on: Pattern(type, resourceName, kind))
    }

    public var operationCode: Int8 { operation?.rawValue ?? AccessControlCode.allOperations }
    public var permissionCode: Int8 { isDenial ? AccessControlCode.denied : AccessControlCode.allowed }
}
