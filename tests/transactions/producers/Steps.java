import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.StringSerializer;

/** Runs the steps of test_late_requests.py with the Java client. */
public class Steps {
    public static void main(String[] arguments) throws Exception {
        String topic = arguments[1];
        Map<String, Object> settings = Map.of("bootstrap.servers", arguments[0], "transactional.id", topic);
        var input = new BufferedReader(new InputStreamReader(System.in));
        // The client's log must not mix with the outcomes.
        var outcomes = System.out;
        System.setOut(System.err);
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            producer.initTransactions();
            for (String line; (line = input.readLine()) != null; ) {
                String[] words = line.split(" ");
                try {
                    switch (words[0]) {
                        case "begin" -> producer.beginTransaction();
                        case "commit" -> producer.commitTransaction();
                        case "abort" -> producer.abortTransaction();
                        default -> producer.send(new ProducerRecord<>(topic, Integer.valueOf(words[1]), null, words[2])).get();
                    }
                    outcomes.println("ok");
                } catch (KafkaException | ExecutionException error) {
                    outcomes.println(error);
                }
            }
        }
    }
}
