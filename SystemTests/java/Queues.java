import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.LongStream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.ListGroupsOptions;
import org.apache.kafka.clients.admin.ListShareGroupOffsetsSpec;
import org.apache.kafka.clients.admin.ShareGroupDescription;
import org.apache.kafka.clients.admin.SharePartitionOffsetInfo;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.GroupState;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.GroupIdNotFoundException;
import org.apache.kafka.common.errors.GroupNotEmptyException;
import org.apache.kafka.common.errors.InvalidRecordStateException;
import org.apache.kafka.common.serialization.StringDeserializer;

/** KafkaShareConsumer, and the calls of Admin for share groups. Each group reads the topic of its name. */
final class Queues {
    private static final int RECORD_COUNT = 10;
    private static final int LOCK_MILLISECONDS = 15_000;

    private final Admin admin;
    private final String name;
    private final TopicPartition partition;

    static void run(String name) throws Exception {
        try (var admin = Scenario.admin()) {
            var queue = new Queues(admin, name);
            switch (name) {
                case "acknowledge" -> queue.acknowledge();
                case "renew" -> queue.renew();
                case "administer" -> queue.administer();
                default -> throw new IllegalArgumentException("no scenario " + name);
            }
        }
    }

    /** Creates a topic with one batch. */
    private Queues(Admin admin, String name) throws Exception {
        this.admin = admin;
        this.name = name;
        configure("share.auto.offset.reset=earliest", "share.record.lock.duration.ms=" + LOCK_MILLISECONDS);
        partition = Scenario.createTopic(name, 1).get(0);
        try (var producer = Scenario.producer("linger.ms=60000", "compression.type=lz4")) {
            for (int number = 0; number < RECORD_COUNT; number++) {
                producer.send(new ProducerRecord<>(name, "job " + number));
            }
        }
    }

    /** In strict mode a member gets part of a batch. Only released records return. */
    private void acknowledge() throws Exception {
        var deliveries = new ArrayList<String>();
        try (var member = member("share.acquire.mode=record_limit", "max.poll.records=3")) {
            while (deliveries.size() <= RECORD_COUNT) {
                var records = receive(member);
                Scenario.expectEqual("at most three records", true, records.size() <= 3);
                for (var record : records) {
                    var delivery = record.offset() + "/" + record.deliveryCount().orElseThrow();
                    deliveries.add(delivery);
                    Scenario.expectEqual("value", "job " + record.offset(), record.value());
                    member.acknowledge(record, switch (delivery) {
                        case "1/1" -> AcknowledgeType.RELEASE;
                        case "2/1" -> AcknowledgeType.REJECT;
                        default -> AcknowledgeType.ACCEPT;
                    });
                }
                commit(member);
            }
        }
        deliveries.sort(null);
        Scenario.expectEqual(
                "deliveries", "0/1 1/1 1/2 2/1 3/1 4/1 5/1 6/1 7/1 8/1 9/1", String.join(" ", deliveries));
        awaitPosition(RECORD_COUNT, 0);
    }

    /** One member renews its locks, and keeps them while the younger locks of another expire. */
    private void renew() throws Exception {
        String[] half = {"share.acquire.mode=record_limit", "max.poll.records=5"};
        try (var busy = member(half); var stuck = member(half); var heir = member()) {
            var renewed = receive(busy);
            Scenario.expectEqual("lock", Optional.of(LOCK_MILLISECONDS), busy.acquisitionLockTimeoutMs());
            var expiring = receive(stuck);
            var inherited = new ArrayList<ConsumerRecord<String, String>>();
            Scenario.await("the expiry", () -> {
                renewed.forEach(record -> busy.acknowledge(record, AcknowledgeType.RENEW));
                commit(busy);
                heir.poll(Scenario.POLL.multipliedBy(10)).forEach(inherited::add);
                expectOffsets(0, 5, receive(busy));
                return !inherited.isEmpty();
            });
            expectOffsets(5, RECORD_COUNT, inherited);
            expiring.forEach(stuck::acknowledge);
            Scenario.expectError(InvalidRecordStateException.class, () -> commit(stuck));
            inherited.forEach(heir::acknowledge);
            commit(heir);
            awaitPosition(0, 5);
            renewed.forEach(busy::acknowledge);
            commit(busy);
            awaitPosition(RECORD_COUNT, 0);
        }
    }

    private void administer() throws Exception {
        Scenario.Action rewind = () -> admin.alterShareGroupOffsets(name, Map.of(partition, 4L)).all().get();
        Scenario.Action forget = () -> admin.deleteShareGroupOffsets(name, Set.of(name)).all().get();
        Scenario.Action delete = () -> admin.deleteShareGroups(List.of(name)).all().get();
        try (var member = member("client.id=worker")) {
            receive(member).forEach(member::acknowledge);
            awaitPosition(0, RECORD_COUNT);
            commit(member);
            Scenario.expectEqual("groups", List.of(name), listed());
            Scenario.expectEqual("state", GroupState.STABLE, described().groupState());
            var only = described().members().iterator().next();
            Scenario.expectEqual("client", "worker", only.clientId());
            Scenario.expectEqual("assignment", Set.of(partition), only.assignment().topicPartitions());
            for (var action : List.of(rewind, forget, delete)) {
                Scenario.expectError(GroupNotEmptyException.class, action);
            }
        }
        awaitEmptyGroup();
        rewind.run();
        awaitPosition(4, RECORD_COUNT - 4);
        consumeFrom(4);

        forget.run();
        Scenario.expectEqual("position", null, position());
        consumeFrom(0);

        delete.run();
        Scenario.expectEqual("groups", List.of(), listed());
        Scenario.expectError(GroupIdNotFoundException.class, this::described);
        consumeFrom(0);
    }

    private void consumeFrom(long offset) throws Exception {
        try (var member = member("share.acknowledgement.mode=implicit")) {
            expectOffsets(offset, RECORD_COUNT, receive(member));
            commit(member);
        }
        awaitPosition(RECORD_COUNT, 0);
        awaitEmptyGroup();
    }

    private KafkaShareConsumer<String, String> member(String... further) {
        var properties = Scenario.properties(further);
        properties.put("group.id", name);
        properties.putIfAbsent("share.acknowledgement.mode", "explicit");
        var member = new KafkaShareConsumer<>(properties, new StringDeserializer(), new StringDeserializer());
        member.subscribe(List.of(name));
        return member;
    }

    private static List<ConsumerRecord<String, String>> receive(KafkaShareConsumer<String, String> member)
            throws Exception {
        var records = new ArrayList<ConsumerRecord<String, String>>();
        // A poll that begins while a response arrives makes the client fetch, and so lock, further records.
        Scenario.await("records", () -> {
            member.poll(Scenario.PATIENCE).forEach(records::add);
            return !records.isEmpty();
        });
        return records;
    }

    private static void commit(KafkaShareConsumer<String, String> member) {
        for (var error : member.commitSync().values()) {
            if (error.isPresent()) throw error.get();
        }
    }

    private static void expectOffsets(long first, long end, List<ConsumerRecord<String, String>> records) {
        Scenario.expectEqual(
                "offsets", LongStream.range(first, end).boxed().toList(),
                records.stream().map(ConsumerRecord::offset).toList());
    }

    private void configure(String... settings) throws Exception {
        var changes = Arrays.stream(settings)
                .map(pair -> new ConfigEntry(pair.split("=")[0], pair.split("=")[1]))
                .map(entry -> new AlterConfigOp(entry, AlterConfigOp.OpType.SET))
                .toList();
        var group = new ConfigResource(ConfigResource.Type.GROUP, name);
        admin.incrementalAlterConfigs(Map.of(group, changes)).all().get();
    }

    private List<String> listed() throws Exception {
        var groups = admin.listGroups(ListGroupsOptions.forShareGroups()).all().get();
        return groups.stream().map(group -> group.groupId()).toList();
    }

    private ShareGroupDescription described() throws Exception {
        return admin.describeShareGroups(List.of(name)).all().get().get(name);
    }

    private SharePartitionOffsetInfo position() throws Exception {
        var groups = admin.listShareGroupOffsets(Map.of(name, new ListShareGroupOffsetsSpec())).all().get();
        return groups.get(name).get(partition);
    }

    private void awaitPosition(long startOffset, long lag) throws Exception {
        Scenario.await("start offset " + startOffset + " and lag " + lag, () -> {
            var found = position();
            return found != null && found.startOffset() == startOffset && found.lag().equals(Optional.of(lag));
        });
    }

    private void awaitEmptyGroup() throws Exception {
        Scenario.await("an empty group", () -> described().groupState() == GroupState.EMPTY);
    }
}
