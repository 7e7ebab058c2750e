internal import Base

extension Finding.Code {
    public static let twoClusters = Self("two-clusters")
    public static let votersOutdated = Self("voters-outdated")
    public static let votersLostVolumes = Self("voters-lost-volumes")
    public static let clusterExists = Self("cluster-exists")
    public static let wrongClusterID = Self("wrong-cluster-id")
    public static let votersDiffer = Self("voters-differ")
    public static let votersNotConfigured = Self("voters-not-configured")
}

extension Finding {
    /// Nodes that should be one cluster have different ones; nil if they agree.
    public static func ofTwoClusters(_ nodes: [NodeStanding]) -> Finding? {
        // A node counts its topics as soon as it has met a rival.
        let known = nodes.filter { $0.hasData && ($0.topicCount != nil || $0.origin == nil) }
            .sorted { $0.nodeID < $1.nodeID }
        guard let best = known.min(by: { $0.outranks($1) }), known.contains(where: best.isRival) else {
            return nil
        }
        let (kept, others) = (known.filter { !best.isRival(of: $0) }, known.filter(best.isRival))
        // A broker that stays behind would bring records with the same leader epochs into the other cluster.
        func members(_ group: [NodeStanding], besides rivals: [NodeStanding]) -> [Int32] {
            let followers = Set(group.flatMap(\.followers)).subtracting(
                rivals.flatMap { $0.followers + [$0.nodeID] })
            return followers.union(group.map(\.nodeID)).sorted()
        }
        let (keptIDs, otherIDs) = (members(kept, besides: others), members(others, besides: kept))
        let (keptNodes, otherNodes) = (idList("node", keptIDs), idList("node", otherIDs))
        func describe(_ group: [NodeStanding]) -> String {
            let topics = group.compactMap(\.topicCount).max().map { $0 == 1 ? ", 1 topic" : ", \($0) topics" }
            return "(ID \(group[0].clusterID)\(topics ?? ""))"
        }
        let move = "move the log directories of \(otherNodes) aside"
        let first =
            others.contains(where: best.hasOtherOrigin)
            ? ": the one with the data is" : ", as after recover-quorum on two nodes: one is"
        var finding = Finding(
            .twoClusters, .broken, .quorum,
            "the nodes are two clusters\(first) on \(keptNodes) \(describe(kept)), "
                + "and another one on \(otherNodes) \(describe(others))",
            remedy: kept.contains { !$0.lostVoters.isEmpty }
                ? "stop all nodes, \(move), \(recovery(from: kept))"
                : "stop \(otherNodes), \(move), and start again with settings that name all voters, "
                    + "while node \(best.nodeID) runs",
            nodes: otherIDs)
        if others.contains(where: { $0.topicCount != 0 }) {
            finding.details = [
                "the other cluster may have records too; clusters cannot be merged, so save the "
                    + "records of the one that you give up with dmq backup",
                "to keep the other cluster instead, stop \(keptNodes) and move those directories aside",
            ]
        }
        return finding
    }

    /// No leader can be elected, because too many voters are empty; nil if no node says so.
    public static func ofLostVolumes(_ nodes: [NodeStanding]) -> Finding? {
        let survivors = nodes.filter { !$0.lostVoters.isEmpty }.sorted { $0.nodeID < $1.nodeID }
        guard let lost = survivors.first?.lostVoters, !nodes.contains(where: \.hasLeader) else { return nil }
        return Finding(
            .votersLostVolumes, .broken, .quorum,
            "the quorum has no majority, because the volumes of \(idList("voter", lost)) are empty; the "
                + "metadata are on \(nodeList(survivors))",
            remedy: "mount the old volumes; if they are lost, stop all nodes, \(recovery(from: survivors))",
            nodes: lost)
    }

    /// The quorum and `node` have different histories with the same leader epochs, so their logs must not
    /// meet. Only the operator knows which one is the first.
    public static func ofOutdatedVoters(beside node: Int32) -> Finding {
        var finding = Finding(
            .votersOutdated, .broken, .quorum,
            "node \(node) has halted, because voters on older volumes have begun a second history, and this "
                + "node and the quorum have different ones; its records may be missing in all topics",
            remedy: "if the running voters are the restored ones, save new records with dmq backup, stop all "
                + "nodes, and mount the later volumes; if they are lost, restore the snapshots again, "
                + recovery(on: "node \(node)"),
            nodes: [node])
        finding.details = [
            "if several nodes have halted, recover only the best one (see --dry-run); it needs the "
                + "controller role",
            "to keep the quorum's history instead, stop node \(node), move its log directories aside with "
                + "metadata.log.dir, and start it again; this gives up its replicas, so first check that "
                + "each partition has a leader on another node",
        ]
        return finding
    }

    /// An empty node can neither join the cluster that `holder` has, nor found one beside it.
    public static func ofEmptyNode(_ own: NodeStanding, beside holder: NodeStanding) -> Finding {
        guard own.clusterID == holder.clusterID else {
            return Finding(
                .wrongClusterID, .broken, .quorum,
                "node \(own.nodeID) is empty and has the cluster ID \(own.clusterID), but node "
                    + "\(holder.nodeID) has the data of cluster \(holder.clusterID)",
                remedy: "if it is to join that cluster, stop node \(own.nodeID), move its log directories "
                    + "aside, and run dmq cluster format --cluster-id \(holder.clusterID) with its settings",
                nodes: [own.nodeID])
        }
        return Finding(
            .clusterExists, .broken, .quorum,
            "node \(own.nodeID) is empty, and founds no cluster because node \(holder.nodeID) has the data "
                + "of one",
            remedy: "start the voters on their old volumes; if most of those are lost, stop all nodes and "
                + "run dmq cluster recover-quorum on one that has the metadata",
            nodes: [own.nodeID])
    }

    /// Empty voters found no cluster, because a voter that does not answer may have one.
    public static func ofMissingFounders(_ ids: [Int32]) -> Finding {
        Finding(
            .noQuorumLeader, .broken, .quorum,
            "a new cluster needs all its voters once, and there is no answer from \(idList("voter", ids))",
            remedy: "start all voters; if no cluster has existed before and a voter cannot run yet, restart "
                + "the others with dmq.quorum.founding.wait.ms=0",
            nodes: ids)
    }

    /// A node without a leader needs voters that were only taken out of its settings.
    public static func ofUnlistedVoters(_ ids: [Int32], node: Int32) -> Finding {
        Finding(
            .votersDiffer, .broken, .quorum,
            "node \(node) has no leader, and its quorum includes \(idList("voter", ids)), which its "
                + "controller.quorum.voters lacks",
            remedy: "start all voters; to have fewer, run dmq cluster remove-controller ID before you stop "
                + "one; if they are gone for good, run dmq cluster recover-quorum",
            nodes: ids)
    }

    /// Running nodes are voters only in the settings.
    /// - Parameter address: that of the first, which the command cannot find out unless it is a broker.
    public static func ofListedObservers(_ ids: [Int32], address: String?) -> Finding? {
        guard let first = ids.first else { return nil }
        return Finding(
            .votersDiffer, .advice, .quorum,
            "controller.quorum.voters names \(idList("node", ids)), but the quorum does not",
            remedy: "dmq cluster add-controller \(first)"
                + (address.map { " --address \(shellWord($0))" } ?? ""), nodes: ids)
    }

    /// A node's settings name no other controller, although its cluster has some.
    /// - Parameter addresses: those of the voters.
    public static func ofUnconfiguredVoters(node: Int32, addresses: [String]) -> Finding {
        Finding(
            .votersNotConfigured, .advice, .quorum,
            "the settings of node \(node) name no other voter, so with an empty disk it would found a second "
                + "cluster at its address",
            remedy:
                "give it controller.quorum.bootstrap.servers=\(addresses.joined(separator: ",")) in place "
                + "of any controller.quorum.voters, and restart it",
            nodes: [node])
    }

    private static func nodeList(_ nodes: [NodeStanding]) -> String { idList("node", nodes.map(\.nodeID)) }

    private static func recovery(from survivors: [NodeStanding]) -> String {
        let place = survivors.count == 1 ? "" : "the best (see --dry-run) of "
        return recovery(on: place + nodeList(survivors))
    }

    private static func recovery(on place: String) -> String {
        "run dmq cluster recover-quorum on \(place), start it and then the "
            + "others, and run dmq cluster add-controller for each former voter"
    }
}
