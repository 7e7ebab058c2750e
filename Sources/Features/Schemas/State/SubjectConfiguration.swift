internal import Base
internal import SchemaFormat
internal import TextFormats

/// Says which versions a new one is compared with, and in which direction.
public enum CompatibilityLevel: String, Sendable, CaseIterable {
    case unchecked = "NONE"
    case backward = "BACKWARD"
    case backwardTransitive = "BACKWARD_TRANSITIVE"
    case forward = "FORWARD"
    case forwardTransitive = "FORWARD_TRANSITIVE"
    case full = "FULL"
    case fullTransitive = "FULL_TRANSITIVE"

    var isTransitive: Bool { [.backwardTransitive, .forwardTransitive, .fullTransitive].contains(self) }
    var newReadsOld: Bool { [.backward, .backwardTransitive, .full, .fullTransitive].contains(self) }
    var oldReadsNew: Bool { [.forward, .forwardTransitive, .full, .fullTransitive].contains(self) }
}

/// Says which changes a subject accepts.
public enum RegistryMode: String, Sendable, CaseIterable {
    case readWrite = "READWRITE"
    case readOnly = "READONLY"
    /// As the global mode, it overrides those of the subjects.
    case readOnlyOverride = "READONLY_OVERRIDE"
    /// Registrations bring their IDs, and are not checked for compatibility.
    case importing = "IMPORT"
}

/// The settings of a subject, or of all. Unknown ones from another registry are kept.
struct SubjectConfiguration: Sendable {
    private var fields = OrderedFields()

    private static let levelField = "compatibilityLevel"
    /// These would change what a registration stores or accepts, so they cannot just be ignored.
    private static let unserved = [
        "defaultMetadata", "overrideMetadata", "defaultRuleSet", "overrideRuleSet", "validateFields",
    ]

    static var standard: SubjectConfiguration {
        var standard = SubjectConfiguration(OrderedFields())
        standard.fields.add(.text(CompatibilityLevel.backward.rawValue), named: levelField)
        return standard
    }

    init(_ stored: OrderedFields) {
        for (name, value) in stored where !value.isNull && !["subject", "offset", "ts"].contains(name) {
            fields.add(value, named: name)
        }
    }

    /// An unknown level counts as the strictest.
    var level: CompatibilityLevel {
        fields[Self.levelField]?.text.flatMap(CompatibilityLevel.init) ?? .fullTransitive
    }
    var statedLevel: CompatibilityLevel? { fields[Self.levelField] == nil ? nil : level }
    var policy: CompatibilityPolicy {
        fields["compatibilityPolicy"]?.text.flatMap(CompatibilityPolicy.init) ?? .strict
    }
    /// Only versions that agree in this property of their metadata are compared.
    var group: String? { fields["compatibilityGroup"]?.text }
    var validatesNewSchemas: Bool { fields["validateNewSchemas"]?.boolean ?? true }
    var normalizes: Bool { fields["normalize"]?.boolean ?? false }
    /// The subject that this one stands for.
    var alias: String? { fields["alias"]?.text.flatMap { $0.isEmpty ? nil : $0 } }

    var unservedSetting: String? { Self.unserved.first { fields[$0] != nil && fields[$0]?.boolean != false } }

    func inheriting(from other: SubjectConfiguration) -> SubjectConfiguration {
        var result = self
        for (name, value) in other.fields { result.fields.add(value, named: name) }
        return result
    }

    /// The settings after a request. A null removes one.
    func updated(by request: OrderedFields) throws(RegistryError) -> SubjectConfiguration {
        var result = OrderedFields()
        for (given, value) in request {
            let name = given == "compatibility" ? Self.levelField : given
            result.add(value.isNull ? value : try Self.checked(value, of: name), named: name)
        }
        for (name, value) in fields { result.add(value, named: name) }
        return SubjectConfiguration(result)
    }

    private static func checked(_ value: OrderedJSON, of name: String) throws(RegistryError) -> OrderedJSON {
        let word = value.text?.uppercased() ?? ""
        switch name {
        case levelField:
            if CompatibilityLevel(rawValue: word) != nil { return .text(word) }
            let levels = CompatibilityLevel.allCases.map(\.rawValue).joined(separator: ", ")
            throw RegistryError(.invalidLevel, "Invalid compatibility level. Use one of \(levels).")
        case "compatibilityPolicy":
            if CompatibilityPolicy(rawValue: word) != nil { return .text(word) }
            throw RegistryError(.invalidLevel, "Invalid compatibility policy. Use STRICT or LENIENT.")
        case "normalize", "validateNewSchemas":
            if let flag = value.boolean ?? Bool(word.lowercased()) { return .bool(flag) }
            throw RegistryError(.badRequest, "The field \(name) must be true or false.")
        case "alias", "compatibilityGroup":
            guard let text = value.text else {
                throw RegistryError(.badRequest, "The field \(name) must be a string.")
            }
            return name == "alias" && !text.isEmpty ? .text(try SubjectName.checked(text)) : value
        default:
            // Some clients send all switches that they know.
            if value.boolean == false { return .null }
            throw .notServed("the setting \(quotedText(name))")
        }
    }

    func write(to json: inout JSONText) {
        for (name, value) in fields { json.field(name, rawJSON: value.printed) }
    }
}
