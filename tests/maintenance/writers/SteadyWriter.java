import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/** The writer for Java's client. writer.py describes the arguments and the output. */
public final class SteadyWriter {
    public static void main(String[] arguments) throws Exception {
        Map<String, Object> settings = Map.of("bootstrap.servers", arguments[0], "client.id", arguments[1]);
        String topic = arguments[2];
        int partitions = Integer.parseInt(arguments[3]);
        long rate = Long.parseLong(arguments[4]);
        long tickMs = Long.parseLong(arguments[5]);
        var input = CompletableFuture.runAsync(() -> new java.util.Scanner(System.in).hasNext());
        long sent = 0;
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            long began = System.nanoTime();
            while (!input.isDone()) {
                long due = Math.min(TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - began) * rate / 1000, sent + rate);
                while (sent < due) {
                    long number = sent++;
                    String digits = Long.toString(number);
                    String value = "0".repeat(100 - digits.length()) + digits;
                    producer.send(new ProducerRecord<>(topic, (int) (number % partitions), null, value), (metadata, error) -> {
                        if (error != null) {
                            System.out.println("failed " + number + " " + error.getClass().getSimpleName());
                        }
                    });
                }
                Thread.sleep(tickMs);
            }
        }
        System.out.println("sent " + sent);
    }
}
