internal import Base
public import TextFormats

/// Why a key or a value is refused. A description names the key, the value and a valid alternative, but
/// leaves out what may be a secret.
public indirect enum SettingError: Error, Equatable, Sendable, CustomStringConvertible {
    /// An unknown key. The message suggests the most similar known one (`SettingTable.nearest`).
    case unknown(name: String, scope: SettingScope)
    /// A topic setting given for a broker, or a broker setting given for a topic.
    /// - counterparts: the equivalent keys in `scope`.
    case misplaced(name: String, scope: SettingScope, counterparts: [String])
    /// A Kafka setting for a feature that dmq does not have.
    case unserved(name: String, reason: String)
    /// - expected: the valid values as a phrase, such as "a whole number of bytes".
    case invalid(name: String, value: String, expected: String)
    /// Values that are valid individually but contradict each other.
    case conflict(String)
    /// An attempt to change a read-only setting while the broker runs.
    case readOnly(name: String)
    /// An attempt to change a per-broker setting for all brokers at once.
    case perBrokerOnly(name: String)
    case missingValue(name: String)
    case givenTwice(name: String)
    /// A line of a file that is not a property.
    case malformedFile(JavaPropertiesError)
    /// An error in a line of a file, counted from 1.
    case inFile(line: Int, SettingError)

    /// What messages call an unknown key that they do not repeat.
    static let hiddenKey = "a key that may be part of a secret"

    public var description: String {
        switch self {
        case .unknown(let name, let scope):
            (SettingTable.mayShow(name, scope) ? quotedText(name, isName: true) : Self.hiddenKey)
                + " is not a setting of a \(scope.name)"
                + (SettingTable.nearest(to: name, scope).map { "; did you mean \($0)?" }
                    ?? "; dmq config list shows all settings")
        case .misplaced(let name, .topic, let counterparts):
            "\(name) is a setting of brokers, not of a topic"
                + (counterparts.isEmpty
                    ? "" : "; for a topic it is \(counterparts.joined(separator: " or "))")
        case .misplaced(let name, .broker, let counterparts):
            "\(name) is a setting of topics; "
                + (counterparts.isEmpty
                    ? "set it for each topic"
                    : "for all topics of a broker it is \(counterparts.joined(separator: " or "))")
        case .unserved(let name, let reason): "\(SettingTable.withoutValue(name)) is not served: \(reason)"
        case .invalid(let name, let value, let expected):
            "\(name) cannot be \(quotedText(SecretText.shown(value))): it must be \(expected)"
                + (typingHint(value).map { "; \($0)" } ?? "")
        case .conflict(let text): text
        case .readOnly(let name):
            "\(name) cannot be changed while the broker runs; set it in the broker's file and start it again"
        case .perBrokerOnly(let name):
            "\(name) can only be changed for each broker by itself; name the broker"
        case .missingValue(let name): "\(name) is to be set to nothing; give a value, or delete it"
        case .givenTwice(let name): "\(name) is changed twice by one request; leave one of them out"
        case .malformedFile(let error): "\(error); correct the line"
        case .inFile(let line, let error): "line \(line): \(error)"
        }
    }
}

/// All errors in a settings file and a command line, so that one failed start reports them together.
public struct SettingErrors: Error, Equatable, Sendable, CustomStringConvertible {
    /// The errors; never empty.
    public let errors: [SettingError]

    public init(errors: [SettingError]) { self.errors = errors }

    /// The messages, one per line.
    public var description: String { errors.map(\.description).joined(separator: "\n") }
}

/// A key or value that does not stop a start and may still be a mistake.
public struct SettingWarning: Equatable, Sendable, CustomStringConvertible {
    /// The cause of a warning.
    public enum Kind: Sendable {
        /// The key is known and has no effect.
        case ignored
        /// The key is not known, or belongs to topics.
        case unknown
        /// A later line sets the key to another value.
        case repeated
        /// The value is not what it looks like in an editor.
        case misleading
        /// Kafka takes the value, and dmq uses the closest of its own.
        case substituted
    }

    public let kind: Kind
    public let name: String
    /// The line in the file, counted from 1; nil for the command line.
    public let line: Int?
    /// The explanation, as a phrase that `description` completes.
    public let reason: String

    init(_ kind: Kind = .ignored, name: String, line: Int? = nil, reason: String) {
        self.kind = kind
        self.name = name
        self.line = line
        self.reason = reason
    }

    /// Whether the warning probably shows a mistake, rather than a valid Kafka key that dmq ignores.
    public var isMistake: Bool { kind != .ignored && kind != .substituted }

    public var description: String {
        let place = line.map { "line \($0): " } ?? ""
        let name = SettingTable.withoutValue(name)
        return switch kind {
        case .ignored: "\(place)\(name) is ignored: \(reason)"
        case .unknown: "\(place)\(reason)"
        case .repeated, .misleading, .substituted: "\(place)\(name) \(reason)"
        }
    }
}

extension SettingScope {
    var name: String {
        switch self {
        case .broker: "broker"
        case .topic: "topic"
        }
    }
}
