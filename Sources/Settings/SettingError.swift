internal import Base
public import TextFormats

/// Why a key or a value is refused. Every description names the key, the value and a valid alternative.
public indirect enum SettingError: Error, Equatable, Sendable, CustomStringConvertible {
    /// The text names the setting that was most likely meant (`SettingTable.nearest`).
    case unknown(name: String, scope: SettingScope)
    /// A setting of the other scope.
    /// - counterparts: what sets the same here.
    case misplaced(name: String, scope: SettingScope, counterparts: [String])
    /// A setting of Kafka's for something that dmq does not have.
    case unserved(name: String, reason: String)
    /// - expected: half a sentence, "a whole number of bytes".
    case invalid(name: String, value: String, expected: String)
    /// Values that are good one by one and not together.
    case conflict(String)
    /// A change of what only a start can change.
    case readOnly(name: String)
    /// A change for all brokers of what each has for itself.
    case perBrokerOnly(name: String)
    case missingValue(name: String)
    case givenTwice(name: String)
    /// A line of a file that is not a property.
    case malformedFile(JavaPropertiesError)
    /// An error in a line of a file, counted from 1.
    case inFile(line: Int, SettingError)

    public var description: String {
        switch self {
        case .unknown(let name, let scope):
            "\(quotedText(name, isName: true)) is not a setting of a \(scope.name)"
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
        case .unserved(let name, let reason): "\(name) is not served: \(reason)"
        case .invalid(let name, let value, let expected):
            "\(name) cannot be \(quotedText(value)): it must be \(expected)"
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

/// Everything that is wrong with a file or a command line, so that one start shows all of it.
public struct SettingErrors: Error, Equatable, Sendable, CustomStringConvertible {
    /// At least one.
    public let errors: [SettingError]

    public init(errors: [SettingError]) { self.errors = errors }

    /// One a line.
    public var description: String { errors.map(\.description).joined(separator: "\n") }
}

/// A key or value that does not stop a start and may still be a mistake.
public struct SettingWarning: Equatable, Sendable, CustomStringConvertible {
    /// What is remarkable about it.
    public enum Kind: Sendable {
        /// The key is known and has no effect.
        case ignored
        /// The key is not known, or belongs to topics.
        case unknown
        /// A later line sets the key to another value.
        case repeated
        /// The value is not what it looks like in an editor.
        case misleading
    }

    public let kind: Kind
    public let name: String
    /// In the file, counted from 1; nil for the command line.
    public let line: Int?
    /// Half a sentence.
    public let reason: String

    init(_ kind: Kind = .ignored, name: String, line: Int? = nil, reason: String) {
        self.kind = kind
        self.name = name
        self.line = line
        self.reason = reason
    }

    /// Whether it is most likely a mistake, and not a file that was made for Kafka.
    public var isMistake: Bool { kind != .ignored }

    public var description: String {
        let place = line.map { "line \($0): " } ?? ""
        return switch kind {
        case .ignored: "\(place)\(name) is ignored: \(reason)"
        case .unknown: "\(place)\(reason)"
        case .repeated, .misleading: "\(place)\(name) \(reason)"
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
