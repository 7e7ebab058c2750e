import Base
import Settings
internal import TextFormats

/// The settings of a node that come from environment variables. Its file and its options take precedence.
struct EnvironmentSettings {
    /// The variables that apply, with valid values.
    private(set) var taken: [SettingVariable] = []
    /// The ID for new log directories, and its variable.
    private(set) var clusterID: (variable: String, value: String)?
    /// Variables that have no effect or are misleading, each as a sentence.
    private(set) var warnings: [String] = []
    /// The same for variables about access, and for the files that they name.
    private(set) var unmetSafeguards: [String] = []
    /// All keys that the environment has for this node, also unknown ones.
    private(set) var givenSettings: [GivenSetting] = []
    private(set) var errors: [SettingError] = []
    /// The SCRAM users of a new cluster.
    private(set) var firstUsers: [FirstUser] = []
    /// Whether the variables are written for Bitnami's image.
    let isBitnami: Bool

    /// The sets of keys that stand for one setting, such as `log.retention.ms` and `log.retention.hours`.
    private static let synonyms: [[String]] =
        (SettingTable.brokerSettings + SettingTable.topicSettings).map { $0.synonyms.map(\.name) }
        + [[BrokerSettings.logDirectories.name, BrokerSettings.logDirectory.name]]

    /// - Parameter given: the keys in the node's file and options.
    init(_ environment: [String: String], givenKeys given: [String]) {
        let image = ImageVariables(environment)
        clusterID = image.clusterID
        isBitnami = image.isBitnami
        warnings = image.warnings
        var chosen: [SettingVariable] = []
        for variable in image.variables.sorted(by: { $0.convention > $1.convention }) {
            let keys = Self.keys(like: variable.key)
            let other = chosen.first {
                $0.key == variable.key || $0.convention > variable.convention && keys.contains($0.key)
            }
            if let key = keys.first(where: { given.contains($0) }) {
                warnings.append("\(variable.name) is ignored: the file or an option sets \(key)")
            } else if let other {
                if !variable.isSetting { continue }
                warnings.append("\(variable.name) is ignored: \(other.name) takes precedence")
            } else {
                chosen.append(variable)
            }
        }
        // The variables of a shell may be meant for Kafka's tools, or for an application.
        if ImageVariables.isInImage || chosen.contains(where: \.isSetting) {
            unmetSafeguards = image.unmetSafeguards
            givenSettings = chosen.map { GivenSetting($0.key, $0.value, name: $0.name) }
            givenSettings += ImageVariables.systemProperties(environment)
        } else {
            warnings += image.unmetSafeguards
        }
        if chosen.isEmpty { return }
        let known = given + chosen.map(\.key)
        let defaults = image.defaults(beside: chosen).filter { variable in
            !Self.keys(like: variable.key).contains { known.contains($0) }
        }
        check(chosen + defaults)
    }

    mutating func add(_ security: ImageSecurity, fileWarnings: [String]) {
        taken += security.variables
        warnings += security.warnings + fileWarnings
        unmetSafeguards += security.unmetSafeguards
        firstUsers = security.firstUsers
    }

    /// `key` and its synonyms.
    static func keys(like key: String) -> [String] {
        [key] + synonyms.filter { $0.contains(key) }.joined()
    }

    /// Whether `key` would win over `other`, if it came later in the same file.
    static func key(_ key: String, overrides other: String) -> Bool {
        key == other || synonyms.contains { $0.drop { $0 != key }.contains(other) }
    }

    /// Applies the rules for a file to the variables, each as one line: they may be written for Kafka too.
    private mutating func check(_ variables: [SettingVariable]) {
        var properties = JavaProperties()
        for variable in variables {
            let descriptor = SettingTable.descriptor(variable.key, .broker)
            properties[variable.key] =
                (try? descriptor?.text(fromCommandLine: variable.value)) ?? variable.value
        }
        let review = SettingsReview(file: properties.encoded())
        // Conflicts between settings are found later, together with the file and the options.
        for case .inFile(let line, let error) in review.errors {
            errors.append(.conflict("\(variables[line - 1].name): \(error)"))
        }
        let values = review.values.texts(in: .file)
        taken = variables.compactMap { variable in
            values[variable.key].map {
                SettingVariable(
                    name: variable.name, convention: variable.convention, key: variable.key, value: $0)
            }
        }
        let configuresNode = variables.contains(where: \.isSetting)
        for warning in review.warnings {
            guard let line = warning.line else { continue }
            let variable = variables[line - 1]
            switch warning.kind {
            case .ignored:
                // Settings without effect are reported with those of the options.
                if values[variable.key] == nil {
                    warnings.append("\(variable.name) is ignored: \(warning.reason)")
                }
            case .unknown:
                // Shells and applications have many variables with these prefixes.
                if configuresNode || SettingTable.nearest(to: variable.key, .broker) != nil {
                    warnings.append("\(variable.name) is ignored: \(warning.reason)")
                }
            case .repeated, .misleading, .substituted: warnings.append("\(variable.name) \(warning.reason)")
            }
        }
    }

    /// Writes what was taken, without secrets, and what was not.
    func log(to logger: Logger) {
        for variable in taken {
            logger.log(
                .info, "setting from the environment",
                [
                    LogField("variable", variable.name), LogField("key", variable.key),
                    LogField("value", variable.shownValue),
                ])
        }
        if let clusterID {
            logger.log(
                .info, "ID of a new cluster from the environment",
                [LogField("variable", clusterID.variable), LogField("value", clusterID.value)])
        }
        for warning in warnings { logger.log(.warn, "environment variable", [LogField("reason", warning)]) }
    }
}
