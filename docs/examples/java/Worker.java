import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Works on the queue photos, until Ctrl-C. A job is the number of a photo. */
public class Worker {
    static final String BOOTSTRAP = System.getenv().getOrDefault("WEIR_BOOTSTRAP", "localhost:9092");

    public static void main(String[] args) throws Exception {
        Map<String, Object> config = Map.of(
            "bootstrap.servers", BOOTSTRAP,
            "group.id", "photos",
            "share.acknowledgement.mode", "explicit");
        try (var worker = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            worker.subscribe(List.of("photos"));
            while (true) {
                for (var job : worker.poll(Duration.ofSeconds(1))) {
                    try {
                        System.out.println("resized photo " + Integer.parseInt(job.value()));
                        worker.acknowledge(job, AcknowledgeType.ACCEPT);
                    } catch (NumberFormatException error) {
                        worker.acknowledge(job, AcknowledgeType.REJECT);
                    }
                }
                worker.commitSync().values().forEach(result -> result.ifPresent(System.err::println));
            }
        }
    }
}
