import java.util.Map;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/** Writes one record to the topic purchases. */
public class Producer {
    static final String BOOTSTRAP = System.getenv().getOrDefault("WEIR_BOOTSTRAP", "localhost:9092");

    public static void main(String[] args) throws Exception {
        Map<String, Object> config = Map.of("bootstrap.servers", BOOTSTRAP);
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            var written = producer.send(new ProducerRecord<>("purchases", "ada", "tea")).get();
            System.out.println("wrote offset " + written.offset());
        }
    }
}
