import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Future;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.errors.RecordTooLargeException;

/** Each record is read back with the partition, offset, time and headers that the producer was told. */
final class Producing {
    private static final int RECORDS = 600;

    static void run() throws Exception {
        for (var codec : List.of("none", "gzip", "snappy", "lz4", "zstd")) {
            roundTrip(codec, "compression.type=" + codec);
        }
        roundTrip("one-ack", "acks=1");
        try (var producer = Scenario.producer("max.request.size=4000000")) {
            var created = producer.send(new ProducerRecord<>("created-by-use", "first")).get();
            Scenario.expectEqual("first offset of a new topic", 0L, created.offset());
            var large = new ProducerRecord<String, String>("created-by-use", "x".repeat(2_000_000));
            Scenario.expectError(RecordTooLargeException.class, () -> producer.send(large).get());
            var next = producer.send(new ProducerRecord<>("created-by-use", "second")).get();
            Scenario.expectEqual("offset after a refused record", 1L, next.offset());
        }
    }

    private static void roundTrip(String topic, String setting) throws Exception {
        var partitions = Scenario.createTopic(topic, 6);
        long start = System.currentTimeMillis() - RECORDS;
        var sent = new ArrayList<Future<RecordMetadata>>();
        try (var producer = Scenario.producer(setting)) {
            for (int number = 0; number < RECORDS; number++) {
                var value = number % 100 == 99 ? null : "v\u00e4lue " + number;
                var record = new ProducerRecord<>(topic, null, start + number, "key " + number, value);
                record.headers().add("number", Integer.toString(number).getBytes());
                sent.add(producer.send(record));
            }
        }
        // With acks=1 the high watermark may still be behind.
        Scenario.await("all records", () -> Scenario.readAll(partitions).size() >= RECORDS);
        var records = Scenario.readAll(partitions);
        Scenario.expectEqual("records in " + topic, RECORDS, records.size());
        var last = new HashMap<Integer, Integer>();
        for (var record : records) {
            int number = Integer.parseInt(new String(record.headers().lastHeader("number").value()));
            var told = sent.get(number).get();
            Scenario.expectEqual(
                    "record " + number,
                    List.of(told.partition(), told.offset(), start + number, "key " + number),
                    List.of(record.partition(), record.offset(), record.timestamp(), record.key()));
            Scenario.expectEqual("value", number % 100 == 99 ? null : "v\u00e4lue " + number, record.value());
            Scenario.expectEqual("order", true, last.getOrDefault(record.partition(), -1) < number);
            last.put(record.partition(), number);
        }
        var middle = sent.get(RECORDS / 2).get();
        var partition = partitions.get(middle.partition());
        try (var consumer = Scenario.consumer()) {
            var found = consumer.offsetsForTimes(Map.of(partition, middle.timestamp())).get(partition);
            Scenario.expectEqual("offset for a time", middle.offset(), found.offset());
        }
    }
}
