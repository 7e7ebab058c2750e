internal import BrokerCore

/// Replication, groups and the controller.
extension NodeMetrics {
    /// Partitions are counted as Kafka's metrics of the same names do, such as UnderReplicatedPartitions.
    func writeReplication(_ writer: inout some MetricWriter) {
        let led = replication.led
        writer.write("dmq_leader_partitions", .gauge, "partitions that this node leads", led.total)
        writer.write(
            "dmq_under_replicated_partitions", .gauge,
            "partitions led here with replicas that are not in sync", led.underReplicated)
        writer.write(
            "dmq_under_min_isr_partitions", .gauge,
            "partitions led here with fewer in-sync replicas than min.insync.replicas", led.underMinimum)
        writer.write(
            "dmq_at_min_isr_partitions", .gauge,
            "partitions led here with as many in-sync replicas as min.insync.replicas", led.atMinimum)
        writer.write(
            "dmq_reassigning_partitions", .gauge,
            "partitions led here whose replicas move between brokers", led.reassigning)
        writer.write(
            "dmq_offline_replicas", .gauge, "replicas of this node whose logs cannot be used",
            replication.offlineReplicaCount)
        writer.write(
            "dmq_cluster_offline_partitions", .gauge, "partitions of the cluster without a leader",
            replication.cluster.offline)
        writer.write(
            "dmq_isr_shrinks_total", .counter, "partitions led here that lost an in-sync replica",
            lanes.reduce(0) { $0 + $1.inSyncChanges.shrinkCount })
        writer.write(
            "dmq_isr_expansions_total", .counter, "partitions led here that got an in-sync replica back",
            lanes.reduce(0) { $0 + $1.inSyncChanges.expansionCount })
        writer.write(
            "dmq_streamed_replicas", .gauge, "partitions followed here whose leaders push their records",
            lanes.reduce(0) { $0 + $1.streamedCount })
        writer.write(
            "dmq_lost_committed_records_total", .counter,
            "committed or possibly committed records that replicas here cut off for a new leader",
            lanes.reduce(0) { $0 + $1.lostRecordCount })
        writer.write(
            "dmq_replication_sent_bytes_total", .counter, "bytes of records sent to followers",
            lanes.reduce(0) { $0 + $1.counts.replicatedByteCount.sent })
        writer.write(
            "dmq_replication_received_bytes_total", .counter, "bytes of records received as a follower",
            lanes.reduce(0) { $0 + $1.counts.replicatedByteCount.received })
        writeFollowers(&writer)
    }

    /// Followers that have not fetched from this node yet have no samples.
    private func writeFollowers(_ writer: inout some MetricWriter) {
        func labels(_ follower: FollowerLag) -> [MetricLabel] {
            [
                ("partition", "\(follower.partition)"), ("topic", follower.topic),
                ("replica", "\(follower.broker)"),
            ]
        }
        writer.write(
            "dmq_replica_lag_records", .gauge, "records that a follower of a partition led here lacks",
            replication.followers, labels
        ) { $0.missingRecordCount.map { Int($0) } }
        writer.begin(
            MetricFamily(
                "dmq_replica_lag_seconds", .gauge,
                "time since a follower of a partition led here had all records"))
        for follower in replication.followers {
            guard let milliseconds = follower.milliseconds else { continue }
            writer.sample(labels(follower), Double(milliseconds) / 1000)
        }
    }

    func writeGroups(_ writer: inout some MetricWriter) {
        func labels(_ lag: ConsumerLag) -> [MetricLabel] { [("group", lag.group), ("topic", lag.topic)] }
        writer.write(
            "dmq_consumer_lag_records", .gauge,
            """
            records that a read_committed consumer of the group has yet to read; dmq group and REST count \
            offsets instead
            """,
            lags.lags,
            labels
        ) { Int($0.recordCount) }
        writer.begin(
            MetricFamily(
                "dmq_consumer_lag_seconds", .gauge, "age of the oldest record that the group has not read"))
        for lag in lags.lags { writer.sample(labels(lag), Double(lag.milliseconds) / 1000) }
        writer.write(
            "dmq_consumer_lag_unknown_partitions", .gauge,
            "partitions of groups whose leaders have not said how much there is to read",
            lags.unknownPartitionCount)
        writer.write(
            "dmq_groups", .gauge, "groups whose coordinator is here", lanes.reduce(0) { $0 + $1.groupCount })
        writer.write(
            "dmq_group_members", .gauge, "consumers in these groups", lanes.reduce(0) { $0 + $1.memberCount })
        writer.write(
            "dmq_group_rebalances_total", .counter, "times that these groups have divided partitions anew",
            lanes.reduce(0) { $0 + $1.counts.rebalanceCount })
    }

    func writeController(_ writer: inout some MetricWriter) {
        guard let controller = status.controller else { return }
        writer.write("dmq_raft_leader", .gauge, "the node that leads the quorum", Int(controller.leaderID))
        writer.write("dmq_raft_term", .gauge, "the epoch of its leadership", Int(controller.epoch))
        writer.write("dmq_raft_voters", .gauge, "voters of the quorum", controller.voterIDs.count)
        writer.write(
            "dmq_raft_commit_index", .gauge, "the offset behind the last committed metadata record",
            Int(controller.committedOffset))
        writer.write(
            "dmq_raft_log_end_offset", .gauge, "the offset behind the last metadata record",
            Int(controller.endOffset))
        writer.write(
            "dmq_controller_failed", .gauge, "1 when the controller has stopped deciding",
            controller.failure == nil ? 0 : 1)
        writer.write(
            "dmq_controller_active", .gauge, "1 on the node whose controller decides",
            controller.isActive ? 1 : 0)
        writer.write("dmq_controller_brokers", .gauge, "registered brokers", controller.brokerCount)
        writer.write(
            "dmq_controller_fenced_brokers", .gauge, "registered brokers that do not take part",
            controller.fencedBrokerCount)
        writer.write(
            "dmq_controller_demoted_brokers", .gauge,
            "brokers that get no leaderships because they are or were unreachable, slow or full",
            controller.demotedBrokerCount)
        writer.write(
            "dmq_broker_demotion_faults", .gauge,
            "while this broker is demoted: how many faults it has had in a row; otherwise 0",
            controller.ownFaultCount)
        writer.write(
            "dmq_broker_silent_peers", .gauge, "active brokers that do not answer this one",
            controller.silentPeerCount)
        writer.write(
            "dmq_broker_cut_off", .gauge, "1 while this broker is cut off and has stepped down as a leader",
            controller.isCutOff ? 1 : 0)
        writer.write("dmq_controller_topics", .gauge, "topics of the cluster", controller.topicCount)
        writer.write(
            "dmq_controller_partitions", .gauge, "partitions of the cluster", controller.partitionCount)
    }
}
