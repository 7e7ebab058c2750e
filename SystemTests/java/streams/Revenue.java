import java.time.Duration;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.KeyValue;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.kstream.JoinWindows;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.TimeWindows;

/**
 * An instance of a Kafka Streams application. It joins orders with their payments, and writes the count and
 * the sum for each customer and minute. Its arguments are settings, as KEY=VALUE.
 */
public final class Revenue {
    private static final Duration WINDOW = Duration.ofMinutes(1);
    // No record may be dropped as late, in whichever order the partitions are read.
    private static final Duration GRACE = Duration.ofDays(1);

    public static void main(String[] arguments) throws InterruptedException {
        var settings = new Properties();
        settings.put("default.key.serde", Serdes.StringSerde.class);
        settings.put("default.value.serde", Serdes.StringSerde.class);
        for (var argument : arguments) {
            var pair = argument.split("=", 2);
            settings.put(pair[0], pair[1]);
        }
        var streams = new KafkaStreams(topology(), settings);
        Runtime.getRuntime().addShutdownHook(new Thread(streams::close));
        streams.start();
        var printed = "";
        while (streams.state() != KafkaStreams.State.ERROR) {
            var status = status(streams);
            if (!status.equals(printed)) {
                System.out.println(status);
                printed = status;
            }
            Thread.sleep(100);
        }
        System.exit(1);
    }

    private static Topology topology() {
        var builder = new StreamsBuilder();
        KStream<String, String> orders = builder.stream("orders");
        KStream<String, String> payments = builder.stream("payments");
        orders.join(payments, KeyValue::pair, JoinWindows.ofTimeDifferenceAndGrace(WINDOW, GRACE))
            .map((order, customerAndAmount) -> customerAndAmount)
            .groupByKey()
            .windowedBy(TimeWindows.ofSizeAndGrace(WINDOW, GRACE))
            .aggregate(() -> "0 0", (customer, amount, total) -> add(amount, total))
            .toStream((key, total) -> key.key() + " " + key.window().start())
            .to("revenue");
        return builder.build();
    }

    private static String add(String amount, String total) {
        var parts = total.split(" ");
        return (Long.parseLong(parts[0]) + 1) + " " + (Long.parseLong(parts[1]) + Long.parseLong(amount));
    }

    private static String status(KafkaStreams streams) {
        var threads = streams.metadataForLocalThreads();
        var active = threads.stream().mapToInt(thread -> thread.activeTasks().size()).sum();
        var standby = threads.stream().mapToInt(thread -> thread.standbyTasks().size()).sum();
        return "state=" + streams.state() + " active=" + active + " standby=" + standby;
    }
}
