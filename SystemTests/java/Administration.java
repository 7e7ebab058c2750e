import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.CreateTopicsOptions;
import org.apache.kafka.clients.admin.NewPartitionReassignment;
import org.apache.kafka.clients.admin.NewPartitions;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.admin.RecordsToDelete;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.ElectionType;
import org.apache.kafka.common.Node;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.TopicPartitionInfo;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.InvalidConfigurationException;
import org.apache.kafka.common.errors.InvalidReplicationFactorException;
import org.apache.kafka.common.errors.TopicExistsException;
import org.apache.kafka.common.quota.ClientQuotaAlteration;
import org.apache.kafka.common.quota.ClientQuotaEntity;
import org.apache.kafka.common.quota.ClientQuotaFilter;

/** The calls behind Kafka's command line tools, on three nodes. */
final class Administration {
    private static final TopicPartition FIRST = new TopicPartition("orders", 0);

    static void run() throws Exception {
        try (var admin = Scenario.admin()) {
            cluster(admin);
            topics(admin);
            settings(admin);
            offsets(admin);
            reassignment(admin);
            quotas(admin);
            admin.deleteTopics(List.of("orders")).all().get();
            Scenario.await("the deletion", () -> admin.listTopics().names().get().isEmpty());
        }
    }

    private static List<TopicPartitionInfo> partitions(Admin admin) throws Exception {
        return admin.describeTopics(List.of("orders")).allTopicNames().get().get("orders").partitions();
    }

    private static void cluster(Admin admin) throws Exception {
        Scenario.await("three brokers", () -> admin.describeCluster().nodes().get().size() == 3);
        Scenario.expectEqual("voters", 3, admin.describeMetadataQuorum().quorumInfo().get().voters().size());
        var features = admin.describeFeatures().featureMetadata().get().finalizedFeatures();
        Scenario.expectEqual("transaction.version", (short) 2, features.get("transaction.version").maxVersionLevel());
    }

    private static void topics(Admin admin) throws Exception {
        var orders = List.of(new NewTopic("orders", 2, (short) 3).configs(Map.of("retention.ms", "3600000")));
        admin.createTopics(orders, new CreateTopicsOptions().validateOnly(true)).all().get();
        var created = admin.createTopics(orders);
        Scenario.expectEqual("setting", "3600000", created.config("orders").get().get("retention.ms").value());
        Scenario.expectError(TopicExistsException.class, () -> admin.createTopics(orders).all().get());
        Scenario.expectError(
                InvalidReplicationFactorException.class,
                () -> admin.createTopics(List.of(new NewTopic("wide", 1, (short) 4))).all().get());
        admin.createPartitions(Map.of("orders", NewPartitions.increaseTo(4))).all().get();
        Scenario.await("four partitions", () -> partitions(admin).size() == 4);
        var id = created.topicId("orders").get();
        Scenario.await("the topic's ID", () -> admin.listTopics().listings().get().stream()
                .anyMatch(topic -> topic.topicId().equals(id)));
    }

    private static void set(Admin admin, ConfigResource resource, String key, String value) throws Exception {
        var change = new AlterConfigOp(new ConfigEntry(key, value), AlterConfigOp.OpType.SET);
        admin.incrementalAlterConfigs(Map.of(resource, List.of(change))).all().get();
    }

    private static void settings(Admin admin) throws Exception {
        var topic = new ConfigResource(ConfigResource.Type.TOPIC, "orders");
        set(admin, topic, "segment.bytes", "2000000");
        set(admin, new ConfigResource(ConfigResource.Type.BROKER, ""), "message.max.bytes", "500000");
        Scenario.expectError(InvalidConfigurationException.class, () -> set(admin, topic, "retention.ms", "long"));
        Scenario.await("the settings", () -> {
            var found = admin.describeConfigs(List.of(topic)).all().get().get(topic);
            return found.get("segment.bytes").value().equals("2000000")
                    && found.get("max.message.bytes").source() == ConfigEntry.ConfigSource.DYNAMIC_DEFAULT_BROKER_CONFIG;
        });
        var broker = new ConfigResource(ConfigResource.Type.BROKER, "2");
        var ofBroker = admin.describeConfigs(List.of(broker)).all().get().get(broker);
        Scenario.expectEqual("node.id", "2", ofBroker.get("node.id").value());
    }

    private static long offset(Admin admin, OffsetSpec spec) throws Exception {
        return admin.listOffsets(Map.of(FIRST, spec)).partitionResult(FIRST).get().offset();
    }

    private static void offsets(Admin admin) throws Exception {
        long now = System.currentTimeMillis();
        try (var producer = Scenario.producer()) {
            for (int age : List.of(50, 40, 30, 0, 20)) {
                producer.send(new ProducerRecord<>("orders", 0, now - age, "key", "value"));
            }
        }
        Scenario.expectEqual("latest", 5L, offset(admin, OffsetSpec.latest()));
        Scenario.expectEqual("newest time", 3L, offset(admin, OffsetSpec.maxTimestamp()));
        Scenario.expectEqual("by time", 1L, offset(admin, OffsetSpec.forTimestamp(now - 45)));
        admin.deleteRecords(Map.of(FIRST, RecordsToDelete.beforeOffset(2))).all().get();
        Scenario.expectEqual("earliest", 2L, offset(admin, OffsetSpec.earliest()));
        Scenario.expectEqual("pending upload", -1L, offset(admin, OffsetSpec.earliestPendingUpload()));
        for (var directories : admin.describeLogDirs(List.of(1, 2, 3)).allDescriptions().get().values()) {
            var replica = directories.values().iterator().next().replicaInfos().get(FIRST);
            Scenario.expectEqual("the replica has bytes", true, replica.size() > 0);
        }
    }

    private static void reassignment(Admin admin) throws Exception {
        int leader = partitions(admin).get(0).leader().id();
        var target = List.of(leader % 3 + 1, leader);
        admin.alterPartitionReassignments(Map.of(FIRST, Optional.of(new NewPartitionReassignment(target))))
                .all().get();
        Scenario.await("the new replicas", () -> admin.listPartitionReassignments().reassignments().get().isEmpty()
                && partitions(admin).get(0).replicas().stream().map(Node::id).toList().equals(target));
        admin.electLeaders(ElectionType.PREFERRED, Set.of(FIRST)).partitions().get();
        Scenario.await("the preferred leader", () -> partitions(admin).get(0).leader().id() == target.get(0));
    }

    private static void quotas(Admin admin) throws Exception {
        var client = new ClientQuotaEntity(Map.of(ClientQuotaEntity.CLIENT_ID, "reports"));
        var limit = new ClientQuotaAlteration.Op("producer_byte_rate", 1e6);
        admin.alterClientQuotas(List.of(new ClientQuotaAlteration(client, List.of(limit)))).all().get();
        Scenario.await("the quota", () -> admin.describeClientQuotas(ClientQuotaFilter.all()).entities().get()
                .equals(Map.of(client, Map.of("producer_byte_rate", 1e6))));
    }
}
