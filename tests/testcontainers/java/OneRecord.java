import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.function.Supplier;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.testcontainers.containers.GenericContainer;
import org.testcontainers.kafka.ConfluentKafkaContainer;
import org.testcontainers.kafka.KafkaContainer;
import org.testcontainers.utility.DockerImageName;

/** OneRecord IMAGE MODE VALUE: starts the image with a class of Testcontainers, writes a record, and prints what a group reads. */
public final class OneRecord {
    private static final String TOPIC = "greetings";

    @SuppressWarnings("deprecation")
    public static void main(String[] arguments) throws Exception {
        var apache = DockerImageName.parse(arguments[0]).asCompatibleSubstituteFor("apache/kafka");
        var confluent = DockerImageName.parse(arguments[0]).asCompatibleSubstituteFor("confluentinc/cp-kafka");
        switch (arguments[1]) {
            case "apache" -> {
                var kafka = new KafkaContainer(apache);
                run(kafka, kafka::getBootstrapServers, arguments[2]);
            }
            case "confluent" -> {
                var kafka = new ConfluentKafkaContainer(confluent);
                run(kafka, kafka::getBootstrapServers, arguments[2]);
            }
            case "zookeeper" -> {
                var kafka = new org.testcontainers.containers.KafkaContainer(confluent);
                run(kafka, kafka::getBootstrapServers, arguments[2]);
            }
            default -> throw new IllegalArgumentException("no such mode: " + arguments[1]);
        }
    }

    private static void run(GenericContainer<?> kafka, Supplier<String> bootstrap, String value) throws Exception {
        try (kafka) {
            kafka.start();
            write(bootstrap.get(), value);
            System.out.println(read(bootstrap.get()));
        }
    }

    private static void write(String bootstrap, String value) throws Exception {
        Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap);
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            producer.send(new ProducerRecord<>(TOPIC, value)).get();
        }
    }

    private static String read(String bootstrap) {
        Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "group.id", "readers", "auto.offset.reset", "earliest");
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(TOPIC));
            return consumer.poll(Duration.ofSeconds(30)).iterator().next().value();
        }
    }
}
