import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.RemoveMembersFromConsumerGroupOptions;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.consumer.SubscriptionPattern;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.GroupState;
import org.apache.kafka.common.errors.GroupNotEmptyException;

/** Members join and leave a group of one protocol, and read each record once. */
final class Groups {
    private static final String GROUP = "readers";
    private final String protocol;
    private final List<KafkaConsumer<String, String>> members = new ArrayList<>();
    private final List<Integer> received = new ArrayList<>();
    private int sentCount;

    private Groups(String protocol) {
        this.protocol = protocol;
    }

    static void run(String protocol) throws Exception {
        var groups = new Groups(protocol);
        groups.rebalance();
        groups.staticMemberWithPattern();
        groups.removeDynamicMember();
    }

    private KafkaConsumer<String, String> consumer(String group, String further) {
        return Scenario.consumer("group.id=" + group, "group.protocol=" + protocol, further);
    }

    private void join() {
        var member = consumer(GROUP, "enable.auto.commit=false");
        member.subscribe(List.of("events"));
        members.add(member);
    }

    private void poll() {
        for (var member : members) {
            member.poll(Scenario.POLL).forEach(record -> received.add(Integer.parseInt(record.value())));
        }
    }

    /** Waits until the members have equal shares, then has them read and commit new records. */
    private void exchange() throws Exception {
        Scenario.await("equal shares", () -> {
            poll();
            return members.stream().allMatch(member -> member.assignment().size() == 6 / members.size());
        });
        try (var producer = Scenario.producer()) {
            for (int count = 0; count < 60; count++, sentCount++) {
                producer.send(new ProducerRecord<>("events", sentCount % 6, null, Integer.toString(sentCount)));
            }
        }
        Scenario.await("the records", () -> {
            poll();
            return received.size() >= sentCount;
        });
        members.forEach(KafkaConsumer::commitSync);
        Collections.sort(received);
        Scenario.expectEqual("records", IntStream.range(0, sentCount).boxed().toList(), received);
    }

    private void rebalance() throws Exception {
        var partitions = Scenario.createTopic("events", 6);
        try (var admin = Scenario.admin()) {
            join();
            exchange();
            join();
            exchange();
            var group = admin.describeConsumerGroups(List.of(GROUP)).all().get().get(GROUP);
            Scenario.expectEqual("type", protocol, group.type().toString().toLowerCase());
            Scenario.expectEqual(
                    "shares", List.of(3, 3),
                    group.members().stream().map(each -> each.assignment().topicPartitions().size()).toList());
            Scenario.expectError(
                    GroupNotEmptyException.class, () -> admin.deleteConsumerGroups(List.of(GROUP)).all().get());
            members.remove(0).close();
            exchange();
            members.remove(0).close();

            var offsets = admin.listConsumerGroupOffsets(GROUP).partitionsToOffsetAndMetadata().get();
            for (var partition : partitions) Scenario.expectEqual("offset", 30L, offsets.get(partition).offset());
            var listed = admin.listGroups().all().get().iterator().next();
            Scenario.expectEqual(
                    "group", List.of(GROUP, GroupState.EMPTY), List.of(listed.groupId(), listed.groupState().get()));
            admin.alterConsumerGroupOffsets(GROUP, Map.of(partitions.get(0), new OffsetAndMetadata(29))).all().get();
            // The last record of that partition is read again.
            received.remove(Integer.valueOf(sentCount - 6));
            join();
            exchange();
            members.remove(0).close();
            admin.deleteConsumerGroups(List.of(GROUP)).all().get();
            Scenario.expectEqual("groups", 0, admin.listGroups().all().get().size());
        }
    }

    /** An administrator removes a member without an instance ID by its member ID. */
    private void removeDynamicMember() throws Exception {
        try (var member = consumer("dynamic", "enable.auto.commit=false");
                var admin = Scenario.admin()) {
            member.subscribe(List.of("events"));
            Scenario.await("the assignment", () -> {
                member.poll(Scenario.POLL);
                return member.assignment().size() == 6;
            });
            admin.removeMembersFromConsumerGroup("dynamic", new RemoveMembersFromConsumerGroupOptions()).all().get();
        }
    }

    /** A static member stays in its group when it closes, until an administrator removes it. */
    private void staticMemberWithPattern() throws Exception {
        try (var member = consumer("static", "group.instance.id=first")) {
            if (protocol.equals("consumer")) {
                member.subscribe(new SubscriptionPattern("eve.*"));
            } else {
                member.subscribe(Pattern.compile("eve.*"));
            }
            Scenario.await("the matching topic", () -> {
                member.poll(Scenario.POLL);
                return member.assignment().size() == 6;
            });
        }
        try (var admin = Scenario.admin()) {
            var group = admin.describeConsumerGroups(List.of("static")).all().get().get("static");
            Scenario.expectEqual(
                    "members", List.of("first"),
                    group.members().stream().map(each -> each.groupInstanceId().get()).toList());
            admin.removeMembersFromConsumerGroup("static", new RemoveMembersFromConsumerGroupOptions()).all().get();
            group = admin.describeConsumerGroups(List.of("static")).all().get().get("static");
            Scenario.expectEqual("members after the removal", 0, group.members().size());
        }
    }
}
