import java.util.ArrayList;
import java.util.List;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.ListTransactionsOptions;
import org.apache.kafka.clients.admin.TransactionState;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.errors.ApplicationRecoverableException;
import org.apache.kafka.common.errors.InvalidRegularExpression;

/** Commits, aborts, fencing, and a copy from one topic to another that repeats nothing. */
final class Transactions {
    private static final String COMMITTED = "isolation.level=read_committed";

    static void run(String groupProtocol) throws Exception {
        commitAbortAndFence();
        copy(groupProtocol);
    }

    private static int countMatching(Admin admin, String pattern) throws Exception {
        var options = new ListTransactionsOptions().filterOnTransactionalIdPattern(pattern);
        return admin.listTransactions(options).all().get().size();
    }

    private static void commitAbortAndFence() throws Exception {
        var partitions = Scenario.createTopic("payments", 1);
        try (var first = Scenario.producer("transactional.id=payer");
                var second = Scenario.producer("transactional.id=payer");
                var admin = Scenario.admin()) {
            first.initTransactions();
            for (var value : List.of("committed", "aborted", "open")) {
                first.beginTransaction();
                first.send(new ProducerRecord<>("payments", value)).get();
                if (value.equals("committed")) first.commitTransaction();
                if (value.equals("aborted")) first.abortTransaction();
            }
            var open = admin.describeTransactions(List.of("payer")).description("payer").get();
            Scenario.expectEqual("state", TransactionState.ONGOING, open.state());
            Scenario.expectEqual("partitions", partitions, List.copyOf(open.topicPartitions()));
            var listed = admin.listTransactions().all().get().stream().map(each -> each.transactionalId());
            Scenario.expectEqual("transactions", List.of("payer"), listed.toList());
            Scenario.expectEqual("IDs that match", 1, countMatching(admin, "pa[xy].*"));
            Scenario.expectEqual("IDs that match in part", 0, countMatching(admin, "pay"));
            Scenario.expectError(InvalidRegularExpression.class, () -> countMatching(admin, "(pay"));
            var producers = admin.describeProducers(partitions).partitionResult(partitions.get(0)).get();
            Scenario.expectEqual(
                    "start of the open transaction", 4L,
                    producers.activeProducers().get(0).currentTransactionStartOffset().getAsLong());
            Scenario.expectEqual(
                    "before the open transaction", List.of("committed"),
                    Scenario.values(Scenario.readAll(partitions, COMMITTED)));

            second.initTransactions();
            // ProducerFencedException or InvalidProducerEpochException.
            Scenario.expectError(ApplicationRecoverableException.class, first::commitTransaction);
            second.beginTransaction();
            second.send(new ProducerRecord<>("payments", "successor"));
            second.commitTransaction();
        }
        Scenario.await("the last commit", () -> Scenario.readAll(partitions, COMMITTED).size() >= 2);
        Scenario.expectEqual(
                "committed records", List.of("committed", "successor"),
                Scenario.values(Scenario.readAll(partitions, COMMITTED)));
        Scenario.expectEqual(
                "all records", List.of("committed", "aborted", "open", "successor"),
                Scenario.values(Scenario.readAll(partitions)));
    }

    /** Every third transaction is aborted, and its records are read again from the committed offsets. */
    private static void copy(String groupProtocol) throws Exception {
        Scenario.createTopic("input", 3);
        var output = Scenario.createTopic("output", 3);
        var expected = IntStream.range(0, 100).mapToObj(Integer::toString).sorted().toList();
        try (var producer = Scenario.producer()) {
            for (var value : expected) producer.send(new ProducerRecord<>("input", value, value));
        }
        var copied = new ArrayList<String>();
        int[] transactionCount = {0};
        try (var producer = Scenario.producer("transactional.id=copier");
                var consumer = Scenario.consumer(
                        "group.id=copiers", "group.protocol=" + groupProtocol, "enable.auto.commit=false",
                        "max.poll.records=10", COMMITTED)) {
            producer.initTransactions();
            consumer.subscribe(List.of("input"));
            Scenario.await("the copy", () -> {
                var records = consumer.poll(Scenario.POLL);
                if (records.isEmpty()) return false;
                producer.beginTransaction();
                records.forEach(each -> producer.send(new ProducerRecord<>("output", each.key(), each.value())));
                producer.sendOffsetsToTransaction(records.nextOffsets(), consumer.groupMetadata());
                if (++transactionCount[0] % 3 == 0) {
                    producer.flush();
                    producer.abortTransaction();
                    consumer.committed(consumer.assignment())
                            .forEach((partition, last) -> consumer.seek(partition, last == null ? 0 : last.offset()));
                } else {
                    producer.commitTransaction();
                    records.forEach(each -> copied.add(each.value()));
                }
                return copied.size() >= expected.size();
            });
        }
        Scenario.await("the last commit", () -> Scenario.readAll(output, COMMITTED).size() >= expected.size());
        var found = Scenario.values(Scenario.readAll(output, COMMITTED));
        Scenario.expectEqual("copied records", expected, found.stream().sorted().toList());
    }
}
