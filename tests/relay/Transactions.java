import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Takes the bootstrap servers, a client id and a topic. Each line of the input is a transaction: "commit" or "abort", and its
 * values. Prints "done" after each, and the committed values at the end.
 */
public class Transactions {
    public static void main(String[] arguments) throws Exception {
        String topic = arguments[2];
        Map<String, Object> settings = Map.of(
            "bootstrap.servers", arguments[0], "client.id", arguments[1], "transactional.id", topic, "batch.size", 4096,
            "metadata.max.age.ms", 300, "isolation.level", "read_committed", "auto.offset.reset", "earliest");
        var input = new BufferedReader(new InputStreamReader(System.in));
        int committed = 0;
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            producer.initTransactions();
            for (String line; (line = input.readLine()) != null; ) {
                var words = List.of(line.split(" "));
                producer.beginTransaction();
                words.stream().skip(1).forEach(value -> producer.send(new ProducerRecord<>(topic, value)));
                producer.flush();
                if (words.get(0).equals("commit")) {
                    producer.commitTransaction();
                    committed += words.size() - 1;
                } else {
                    producer.abortTransaction();
                }
                System.out.println("done");
            }
        }
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.assign(List.of(new TopicPartition(topic, 0)));
            while (committed > 0) {
                var records = consumer.poll(Duration.ofSeconds(1));
                records.forEach(record -> System.out.println(record.value()));
                committed -= records.count();
            }
        }
    }
}
