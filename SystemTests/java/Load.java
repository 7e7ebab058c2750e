import java.util.concurrent.ConcurrentLinkedQueue;
import org.apache.kafka.clients.producer.ProducerRecord;

/** Writes keyed records of 1 KiB for tools/bench. */
final class Load {
    /** As fast as it can, until it is killed. */
    static void run(String topic) {
        var value = "x".repeat(1024);
        try (var producer = Scenario.producer()) {
            for (long number = 0; ; number++) {
                producer.send(new ProducerRecord<>(topic, Long.toString(number), value));
            }
        }
    }

    /** At a fixed rate, with the output of Benchmarks/scenarios/paced_producer.py. */
    static void pace(String topic, int rate, double seconds) throws InterruptedException {
        var value = "x".repeat(1024);
        var times = new ConcurrentLinkedQueue<String>();
        var producer = Scenario.producer();
        producer.partitionsFor(topic);
        System.out.println("begun");
        long began = System.nanoTime();
        for (long number = 0; secondsSince(began) < seconds; number++) {
            double due = (double) number / rate;
            while (secondsSince(began) < due) Thread.sleep(2);
            producer.send(new ProducerRecord<>(topic, Long.toString(number), value), (place, error) -> {
                if (error != null) {
                    error.printStackTrace();
                    Runtime.getRuntime().halt(1);
                }
                times.add("[" + due + "," + secondsSince(began) + "]");
            });
        }
        System.out.println(times);
        // Closing would wait for the backlog of a producer that has fallen behind.
        Runtime.getRuntime().halt(0);
    }

    private static double secondsSince(long nanoseconds) {
        return (System.nanoTime() - nanoseconds) / 1e9;
    }
}
