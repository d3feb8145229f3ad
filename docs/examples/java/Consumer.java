import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Reads the topic purchases in the group shipping, until Ctrl-C. */
public class Consumer {
    static final String BOOTSTRAP = System.getenv().getOrDefault("WEIR_BOOTSTRAP", "localhost:9092");

    public static void main(String[] args) throws Exception {
        Map<String, Object> config = Map.of(
            "bootstrap.servers", BOOTSTRAP,
            "group.id", "shipping",
            "group.protocol", "consumer",
            "auto.offset.reset", "earliest",
            "enable.auto.commit", false);
        try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of("purchases"));
            while (true) {
                var records = consumer.poll(Duration.ofSeconds(1));
                records.forEach(record -> System.out.println(record.key() + " bought " + record.value()));
                consumer.commitSync(records.nextOffsets());
            }
        }
    }
}
