internal import CommandLineKit
package import DMQClient
import SystemIO

/// The cluster and the credentials of a command. The first row that applies decides:
///
/// | given | source |
/// | --- | --- |
/// | `--profile` | that profile, changed by `--bootstrap` and `-X`; no variables |
/// | an address or a file, by option or variable | these alone; the file of profiles is not read |
/// | `DMQ_PROFILE`, or a current profile | that profile, changed by `-X` |
/// | nothing | `defaultBootstrap` |
package struct ClusterChoice {
    static let defaultBootstrap = "127.0.0.1:9092"
    static let bootstrapVariable = "DMQ_BOOTSTRAP"
    static let propertiesVariable = "DMQ_CONFIG"
    package static let profileVariable = "DMQ_PROFILE"

    package let properties: ClientProperties
    package let bootstrapServers: [String]
    /// The name of the current profile, if nothing else has chosen the cluster.
    package private(set) var currentProfile: String?

    /// The parameters are the values of `--profile`, `--bootstrap`, `--config` and `-X`.
    package init(profile: String?, bootstrap: String? = nil, file: String? = nil, pairs: [String] = []) throws
    {
        let changes = try ClientProperties(pairs: pairs).values
        var base = ClientProperties()
        if let profile {
            if file != nil {
                throw CommandLineError.badValue(
                    option: "--profile", value: profile,
                    reason: "a file of client properties is given as well; change single ones with -X")
            }
            base = try ProfileStore.read().profile(profile).properties(below: changes)
        } else if bootstrap != nil || file != nil || changes[Profile.addressName] != nil {
            if let path = file ?? Self.environment(Self.propertiesVariable) { try base.read(file: path) }
        } else if let variable = Self.overridingVariable {
            if Self.environment(Self.profileVariable) != nil {
                Terminal.complain("warning: \(Self.profileVariable) has no effect while \(variable) is set")
            }
            if let path = Self.environment(Self.propertiesVariable) { try base.read(file: path) }
        } else {
            let profiles = try ProfileStore.read()
            if let name = profiles.selectedName {
                base = try profiles.profile(name).properties(below: changes)
                if Self.environment(Self.profileVariable) == nil { currentProfile = name }
            }
        }
        properties = try ClientProperties(base.values.merging(changes) { $1 }).withJavaOptions()
        let address = bootstrap ?? Self.environment(Self.bootstrapVariable) ?? Self.defaultBootstrap
        bootstrapServers =
            (bootstrap == nil ? properties.bootstrapServers : nil)
            ?? address.split(separator: ",").map(String.init)
    }

    /// A variable that is set, and takes precedence over the current profile.
    package static var overridingVariable: String? {
        [bootstrapVariable, propertiesVariable].first { environment($0) != nil }
    }

    /// An empty variable counts as not set.
    package static func environment(_ name: String) -> String? {
        ProcessEnvironment.value(name).flatMap { $0.isEmpty ? nil : $0 }
    }
}

extension ClientProperties {
    /// - Parameter pairs: `NAME=VALUE`, with the names of Kafka, librdkafka or rpk.
    package init(pairs: [String]) throws(ClientError) {
        self.init()
        try set(pairs: try pairs.map(RpkHabits.property))
    }
}

extension ProfileFile {
    /// The profile of commands that name no cluster.
    package var selectedName: String? {
        ClusterChoice.environment(ClusterChoice.profileVariable) ?? currentName
    }
}
