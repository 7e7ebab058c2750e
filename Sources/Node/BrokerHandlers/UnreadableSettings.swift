internal import Base
internal import BrokerCore
internal import ClusterMetadata
internal import Security
internal import Settings

/// Finds the stored settings of topics and brokers whose values this release cannot read, for health.
enum UnreadableSettings {
    /// Bounds the response. Further ones are shown when these are corrected.
    static let lineLimit = 100

    /// A line for each setting whose topic or broker the caller may describe.
    static func text(_ context: RequestContext) -> String {
        let stored = context.core.metadata.configurations
        var lines: [String] = []
        for resource in stored.resources {
            guard let scope = resource.type.settingScope else { continue }
            for (name, value) in stored[resource] {
                guard let setting = SettingTable.descriptor(name, scope),
                    setting.text(fromStored: value) == nil
                else { continue }
                let isVisible =
                    scope == .topic
                    ? context.allows(.describe, .topic, resource.name, isNoted: false)
                    : context.allowsOnCluster(.describe, isNoted: false)
                if isVisible { lines.append("\(name) of \(resource)") }
            }
        }
        return lines.sorted().prefix(lineLimit).joined(separator: "\n")
    }
}
