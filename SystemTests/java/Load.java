import org.apache.kafka.clients.producer.ProducerRecord;

/** Writes keyed records of 1 KiB as fast as it can, until it is killed. tools/bench zones counts them. */
final class Load {
    static void run(String topic) {
        var value = "x".repeat(1024);
        try (var producer = Scenario.producer()) {
            for (long number = 0; ; number++) {
                producer.send(new ProducerRecord<>(topic, Long.toString(number), value));
            }
        }
    }
}
