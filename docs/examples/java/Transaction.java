import java.util.Map;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/** Writes a debit and a credit in one transaction. */
public class Transaction {
    static final String BOOTSTRAP = System.getenv().getOrDefault("WEIR_BOOTSTRAP", "localhost:9092");

    public static void main(String[] args) throws Exception {
        Map<String, Object> config = Map.of("bootstrap.servers", BOOTSTRAP, "transactional.id", "transfers");
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            producer.initTransactions();
            producer.beginTransaction();
            try {
                producer.send(new ProducerRecord<>("debits", "ada", "10")).get();
                producer.send(new ProducerRecord<>("credits", "bob", "10")).get();
            } catch (ExecutionException error) {
                producer.abortTransaction();
                throw error;
            }
            producer.commitTransaction();
            System.out.println("committed");
        }
    }
}
