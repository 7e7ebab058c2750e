import Base
internal import ClusterRules
internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
import DMQClient
internal import Settings

/// Points out a mistyped `dmq.leader.rack`. Brokers accept it, because the rack may start later.
enum LeaderRackWarning {
    static func show(for settings: [(name: String, value: String)], _ admin: Admin) async {
        guard let text = settings.last(where: { $0.name == TopicSettings.leaderRack.name })?.value,
            let rack = String(settingText: text), !rack.isEmpty,
            let cluster = try? await admin.describeCluster(includesFenced: true)
        else { return }
        let racks = NameSet(cluster.brokers.compactMap(\.rack))
        if racks.contains(rack) { return }
        let known = shortList(racks.sorted().map { quotedText($0) }, limit: 10)
        let hint = racks.isEmpty ? "set \(BrokerSettings.rack.name) on the brokers" : "choose one of \(known)"
        Terminal.complain("warning: no broker has the rack \(quotedText(rack)); \(hint)")
    }
}
