internal import RecordFormat

extension Consequence {
    /// The partitions that a text names.
    private static let namedCount = 10

    private func list(_ partitions: [TopicPartition]) -> String {
        shortList(partitions, limit: Self.namedCount)
    }

    /// What would stop working, as half a sentence.
    public var text: String {
        switch self {
        case .noMajority(let leftCount, let voterCount, _, _):
            "the metadata quorum would have no majority, with \(leftCount) of \(voterCount) voters"
        case .noVoter(let id): "node \(id) is the only voter"
        case .twoVoters: "two voters tolerate no failure: each needs the other for a majority"
        case .noLeader(let found): "no replica could lead \(list(found.partitions))"
        case .recordsMissing(let found):
            "only incomplete replicas would be left of \(list(found.partitions))"
        case .noWrites(let found): "acks=all would be refused for \(list(found.partitions))"
        case .onlyReplicaStops(let partitions): "the only replica would be offline of \(list(partitions))"
        case .neededReplicaStops(let partitions):
            "acks=all needs all replicas, and would be refused for \(list(partitions))"
        case .lastCopy(let id, let partitions):
            "broker \(id) may have the last copy of partitions without a leader: \(list(partitions))"
        case .replicasStay(let id, let count):
            "broker \(id) still has \(count) replica\(count == 1 ? "" : "s"), so these partitions lack a copy"
        case .voteStays(let id): "node \(id) is still a voter, and counts as one that has failed"
        case .fewOpenBrokers(0): "no broker takes new replicas, so no topic or partition can be created"
        case .fewOpenBrokers(let count):
            "topics with more than \(count) replica\(count == 1 ? "" : "s") cannot be created or enlarged"
        case .noPlace(let partitions): "there is no other broker for \(list(partitions))"
        case .noSource(let partitions): "without a leader nothing can be copied of \(list(partitions))"
        case .movesWait(let ids): "some moves wait for offline replicas on \(brokerList(ids))"
        case .setAsideStays(let count):
            "the broker has \(count) lost record\(count == 1 ? "" : "s") set aside, which no move copies"
        case .protectedOnOneDisk(let topic):
            "topic \(topic) is protected, and this would leave its records on a single disk"
        case .oneReplica(let topic): "with one replica, topic \(topic) loses its records if a disk fails"
        case .allReplicasNeeded(let topic, let count):
            "topic \(topic) refuses acks=all while one of its \(count) replicas is down"
        case .stateLost(let topic, let contents):
            "\(topic) is an internal topic: it stores \(contents), which would be lost"
        case .nodesLockedOut(let principal, _):
            "nodes that connect as \(principal) would lack ClusterAction, and could not vote or replicate"
        case .loginLost(let user, let nodes):
            "\(user) is the login of \(idList("node", nodes)), whose new connections would fail"
        case .clientsStalled(let name, let rate):
            "\(name) is in bytes per second, and at \(rate) clients time out"
        case .throttleStays(let name):
            "\(name) stays until it is removed, and also slows replicas that catch up after a restart"
        case .copiesThrottled(let rate):
            "a replication throttle limits the copies to \(rate) bytes per second"
        }
    }

    /// How to go on, as half a sentence.
    public var remedy: String {
        switch self {
        case .noMajority(_, _, _, true), .noVoter, .twoVoters:
            "add voters with dmq cluster add-controller ID"
        case .noMajority(_, _, let missing, _):
            missing.isEmpty
                ? "stop fewer nodes at a time" : "first start or replace \(idList("voter", missing))"
        case .noLeader(let found), .noWrites(let found):
            found.brokers.isEmpty
                ? "stop fewer brokers at a time"
                : "wait until the replicas on \(brokerList(found.brokers.sorted())) are in sync"
        case .recordsMissing(let found):
            "wait until the replicas on \(brokerList(found.brokers.sorted())) are repaired"
        case .onlyReplicaStops: "add replicas with dmq topic alter TOPIC --replicas 3"
        case .oneReplica(let topic): "dmq topic alter \(topic) --replicas 3 adds replicas"
        case .neededReplicaStops, .allReplicasNeeded: "add a replica, or lower min.insync.replicas"
        case .lastCopy: "start it, or see dmq runbook no-leader"
        case .replicasStay(let id, _): "move them with dmq broker drain \(id)"
        case .voteStays(let id): "give its vote to another node with dmq broker replace \(id) NEW"
        case .fewOpenBrokers: "dmq broker uncordon ID ends a cordon"
        case .noPlace: "brokers that are cordoned or offline take no replicas; see dmq broker list"
        case .noSource: "dmq cluster health names the cause"
        case .movesWait: "start them, replace their failed disks, or drain them too"
        case .setAsideStays: "run dmq set-aside restore before you stop it for good"
        case .protectedOnOneDisk(let topic):
            "if you mean it, first run dmq config set --topic \(topic) dmq.protected=false"
        case .stateLost: "add --force to the dmq command if you mean it"
        case .nodesLockedOut(let principal, true): "first add \(principal) to super.users on all nodes"
        case .nodesLockedOut(let principal, false):
            "first add \(principal) to super.users on all nodes, or allow it with "
                + "dmq acl add \(shellWord(principal)) all cluster"
        case .loginLost: "first restart the nodes with another user"
        case .clientsStalled(let name, _): "for more, write a unit, as in \(name)=10MB"
        case .throttleStays(let name): "when the move is done, remove it by setting \(name)= without a value"
        case .copiesThrottled: "if it is left from an earlier move, remove it with dmq config set"
        }
    }
}
