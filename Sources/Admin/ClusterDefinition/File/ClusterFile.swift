internal import ClusterTools
internal import CommandSupport
public import DMQClient
public import Security
internal import SystemIO
internal import TextFormats

/// What one or several files say that a cluster should have.
public struct ClusterFile: Sendable {
    /// The version of the form that this release reads and writes.
    static let version = 1

    /// The defaults of all brokers.
    public internal(set) var settings: [SettingDefinition] = []
    public internal(set) var topics: [TopicDefinition] = []
    public internal(set) var users: [UserDefinition] = []
    public internal(set) var access: [(entry: AccessControlEntry, origin: Origin)] = []
    var quotas: [QuotaDefinition] = []
    var queues: [QueueDefinition] = []
    /// Topics and users that Strimzi's annotations exclude. They are neither changed nor deleted.
    var unmanagedTopics: NameSet = []
    var unmanagedUsers: NameSet = []
    /// The names under which the brokers may know a `KafkaUser`. The resource has all access of these users.
    var completeUsers: NameSet = []
    /// The sections about access that the files have, if only as `[]`. Only those are pruned.
    var accessSections: Set<AccessSection> = []
    /// What was skipped, each as a sentence.
    public internal(set) var notes: [String] = []

    enum AccessSection: String, CaseIterable {
        case users, acls, quotas
    }

    /// The beginning of the name of a user that logs in with a certificate from Strimzi.
    static let certificatePrefix = "CN="

    var definesNothing: Bool {
        settings.isEmpty && topics.isEmpty && queues.isEmpty && accessSections.isEmpty
            && unmanagedTopics.isEmpty && unmanagedUsers.isEmpty
    }
}

/// A place in a file.
public struct Origin: Sendable, CustomStringConvertible {
    static let none = Origin(path: "", line: 0)

    let path: String
    let line: Int

    public var description: String { "\(path), line \(line)" }
}

/// A mistake in a file.
public struct FileProblem: Error, CustomStringConvertible {
    public let description: String

    init(_ text: String) { description = text }
    init(_ origin: Origin, _ text: String) { description = "\(origin): \(text)" }
}

/// Where a password or the value of a sensitive setting comes from.
enum SecretSource: Sendable {
    case file(String)
    case variable(String)

    /// `PASSWORD_ALICE` for `PASSWORD_` and `alice`.
    static func variableName(_ prefix: String, _ name: String) -> String {
        prefix
            + name.unicodeScalars.map { $0.isASCII && $0.properties.isXIDContinue ? "\($0)" : "_" }
            .joined().uppercased()
    }

    /// Why the source has no value.
    var absence: String {
        switch self {
        case .variable(let name): "the variable \(name) is not set"
        case .file(let path): "there is no file \(path)"
        }
    }

    var isMissingFile: Bool {
        guard case .file(let path) = self else { return false }
        do { return try PosixFileSystem().attributes(of: path) == nil } catch { return false }
    }

    /// - Parameter isPassword: only the first line of a file counts. A setting may be a key of many lines.
    /// - Returns: nil if the variable is empty or not set.
    func read(isPassword: Bool) throws -> String? {
        switch self {
        case .variable(let name): return ClusterChoice.environment(name)
        case .file(let path) where isPassword: return try PasswordInput.read(path: path)
        case .file(let path):
            var text = try SmallFile.text(path)
            while text.last?.isNewline == true { text.removeLast() }
            if text.isEmpty { throw CommandFailure("\(path) is empty") }
            return text
        }
    }
}

/// A setting of the brokers, a topic or a queue.
public struct SettingDefinition: Sendable {
    enum Value: Sendable {
        /// As brokers store it.
        case text(String)
        case secret(SecretSource)
        /// `null`: the default applies.
        case standard
    }

    public let name: String
    let value: Value
    public let origin: Origin
}

/// A topic. What is nil has the brokers' default in a new topic, and stays as it is in an existing one.
public struct TopicDefinition: Sendable {
    public let name: String
    public internal(set) var partitions: Int?
    public internal(set) var replicas: Int?
    public internal(set) var settings: [SettingDefinition] = []
    public let origin: Origin
    /// Whether a setting that the definition lacks must have its default, as in a `KafkaTopic`.
    var hasAllSettings = false

    public var newTopic: NewTopic {
        var values: [(name: String, value: String)] = []
        for setting in settings {
            if case .text(let text) = setting.value { values.append((setting.name, text)) }
        }
        return NewTopic(
            name, partitions: partitions.map { Int32($0) }, replicationFactor: replicas.map { Int16($0) },
            settings: values)
    }
}

/// A user that logs in with SCRAM.
public struct UserDefinition: Sendable {
    public let name: String
    let password: SecretSource
    var mechanisms = ScramMechanism.allCases
    /// Nil keeps the number of an existing credential.
    var iterations: Int?
    public let origin: Origin

    /// The variable with the password of a user whose definition names no source.
    static func variable(of name: String) -> String { SecretSource.variableName("PASSWORD_", name) }
}

/// The quotas of one entity. A value of nil removes that quota.
struct QuotaDefinition: Sendable {
    let entity: QuotaEntity
    let values: [(name: String, value: Double?)]
    let origin: Origin
}
