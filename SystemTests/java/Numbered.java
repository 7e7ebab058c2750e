import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import org.apache.kafka.clients.producer.Callback;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.errors.TimeoutException;

/** Writes numbered records until a file appears. numbered_producers.py explains the numbers and the output. */
record Numbered(KafkaProducer<String, String> producer, String topic, String name, Path end) {
    private static final int RECORD_MILLISECONDS = 12;
    private static final int RECORDS_PER_KEY = 8, KEYS = 31, RECORDS_PER_AGE = 200, RECORDS_PER_TRANSACTION = 24;
    private static final long OLD_MILLISECONDS = Duration.ofDays(2).toMillis();

    static void run(String topic, String name, String kind, Path end) throws InterruptedException {
        boolean isTransactional = kind.equals("transactional");
        var producer = Scenario.producer(isTransactional ? "transactional.id=" + name : "enable.idempotence=true");
        var numbered = new Numbered(producer, topic, name, end);
        try {
            if (isTransactional) numbered.writeTransactions();
            else numbered.writeIdempotently();
        } catch (KafkaException | IllegalStateException error) {
            System.out.println("fatal " + error + ", caused by " + error.getCause());
            throw error;
        }
        producer.close();
    }

    private void writeIdempotently() throws InterruptedException {
        for (int number = 0; !Files.exists(end); number++) {
            var stored = "stored " + number + " " + (number + 1);
            send(number, (place, error) -> System.out.println(error == null ? stored : "refused " + error));
        }
    }

    private void writeTransactions() throws InterruptedException {
        repeat(producer::initTransactions);
        for (int index = 0; !Files.exists(end); index++) {
            int first = index * RECORDS_PER_TRANSACTION, next = first + RECORDS_PER_TRANSACTION;
            boolean isCommitted = false;
            producer.beginTransaction();
            try {
                for (int number = first; number < next; number++) send(number, null);
                producer.flush();
                if (index % 4 != 3) {
                    repeat(producer::commitTransaction);
                    isCommitted = true;
                }
            } catch (KafkaException error) {
                // After a fatal error the abort fails too.
                System.out.println("abortable " + error + ", caused by " + error.getCause());
            }
            if (!isCommitted) repeat(producer::abortTransaction);
            System.out.println((isCommitted ? "stored " : "aborted ") + first + " " + next);
        }
    }

    private void send(int number, Callback callback) throws InterruptedException {
        long timestamp = System.currentTimeMillis() - (number / RECORDS_PER_AGE % 3 == 1 ? OLD_MILLISECONDS : 0);
        var key = Integer.toString(number / RECORDS_PER_KEY % KEYS);
        producer.send(new ProducerRecord<>(topic, null, timestamp, key, name + " " + number), callback);
        Thread.sleep(RECORD_MILLISECONDS);
    }

    private static void repeat(Runnable call) {
        while (true) {
            try {
                call.run();
                return;
            } catch (TimeoutException error) {
                // The outcome is unknown, and the client allows no other call.
            }
        }
    }
}
