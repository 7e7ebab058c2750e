import java.io.FileReader;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Properties;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.RetriableException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Runs Kafka's Java client against a cluster: java Scenario CLIENT.properties NAME [ARGUMENT...].
 * Clients have their default settings, unless a scenario is about one.
 */
public final class Scenario {
    static final Duration PATIENCE = Duration.ofSeconds(120);
    static final Duration POLL = Duration.ofMillis(100);
    private static final Properties COMMON = new Properties();

    interface Action {
        void run() throws Exception;
    }

    public static void main(String[] arguments) {
        try (var file = new FileReader(arguments[0])) {
            COMMON.load(file);
            switch (arguments[1]) {
                case "producer" -> Producing.run();
                case "transactions" -> Transactions.run(arguments[2]);
                case "groups" -> Groups.run(arguments[2]);
                case "queues" -> Queues.run(arguments[2]);
                case "steady" -> Steady.run(arguments[2], Path.of(arguments[3]));
                case "numbered" -> Numbered.run(arguments[2], arguments[3], arguments[4], Path.of(arguments[5]));
                case "admin" -> Administration.run();
                case "exchange" -> Access.exchange();
                case "permissions" -> Access.permissions();
                case "load" -> Load.run(arguments[2]);
                case "pace" ->
                    Load.pace(arguments[2], Integer.parseInt(arguments[3]), Double.parseDouble(arguments[4]));
                default -> throw new IllegalArgumentException("no scenario " + arguments[1]);
            }
        } catch (Throwable error) {
            error.printStackTrace();
            // Threads of clients that are still open would keep the process alive.
            System.exit(1);
        }
    }

    /** The common properties, and further ones as NAME=VALUE. */
    static Map<String, Object> properties(String... further) {
        var result = new HashMap<String, Object>();
        COMMON.forEach((name, value) -> result.put((String) name, value));
        for (var pair : further) result.put(pair.split("=", 2)[0], pair.split("=", 2)[1]);
        return result;
    }

    static Admin admin(String... further) {
        return Admin.create(properties(further));
    }

    static KafkaProducer<String, String> producer(String... further) {
        return new KafkaProducer<>(properties(further), new StringSerializer(), new StringSerializer());
    }

    static KafkaConsumer<String, String> consumer(String... further) {
        var properties = properties(further);
        properties.putIfAbsent("auto.offset.reset", "earliest");
        return new KafkaConsumer<>(properties, new StringDeserializer(), new StringDeserializer());
    }

    static List<TopicPartition> createTopic(String name, int partitionCount) throws Exception {
        try (var admin = admin()) {
            admin.createTopics(List.of(new NewTopic(name, partitionCount, (short) -1))).all().get();
        }
        return IntStream.range(0, partitionCount).mapToObj(number -> new TopicPartition(name, number)).toList();
    }

    /** The records of the partitions, up to their present ends. */
    static List<ConsumerRecord<String, String>> readAll(Collection<TopicPartition> partitions, String... further)
            throws Exception {
        var records = new ArrayList<ConsumerRecord<String, String>>();
        try (var consumer = consumer(further)) {
            consumer.assign(partitions);
            var ends = consumer.endOffsets(partitions);
            await("the ends of the partitions", () -> {
                consumer.poll(POLL).forEach(records::add);
                return partitions.stream().allMatch(each -> consumer.position(each) >= ends.get(each));
            });
        }
        return records;
    }

    static List<String> values(List<ConsumerRecord<String, String>> records) {
        return records.stream().map(ConsumerRecord::value).toList();
    }

    /** Repeats a condition, also after errors of a broker whose metadata lags behind. */
    static void await(String what, Callable<Boolean> condition) throws Exception {
        long deadline = System.nanoTime() + PATIENCE.toNanos();
        Throwable last = null;
        while (System.nanoTime() < deadline) {
            try {
                if (condition.call()) return;
            } catch (ExecutionException error) {
                if (!(error.getCause() instanceof RetriableException)) throw error;
                last = error;
            }
            Thread.sleep(50);
        }
        throw new AssertionError("timed out waiting for " + what, last);
    }

    static void expectEqual(String what, Object expected, Object found) {
        if (!Objects.equals(expected, found)) {
            throw new AssertionError(what + ": expected " + expected + ", found " + found);
        }
    }

    /** The action must throw this exception, or one that it has caused. */
    static void expectError(Class<? extends Throwable> expected, Action action) {
        try {
            action.run();
        } catch (Exception error) {
            for (Throwable cause = error; cause != null; cause = cause.getCause()) {
                if (expected.isInstance(cause)) return;
            }
            throw new AssertionError("expected " + expected.getSimpleName(), error);
        }
        throw new AssertionError("expected " + expected.getSimpleName() + ", but the call succeeded");
    }
}
