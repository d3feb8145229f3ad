import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.ByteBuffer;
import java.util.Map;
import org.apache.avro.Schema;
import org.apache.avro.generic.GenericDatumWriter;
import org.apache.avro.generic.GenericRecordBuilder;
import org.apache.avro.io.EncoderFactory;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Registers an Avro schema, and writes a record in Confluent's wire format to the topic users. */
public class WithSchema {
    static final String BOOTSTRAP = System.getenv().getOrDefault("WEIR_BOOTSTRAP", "localhost:9092");
    static final String REGISTRY = System.getenv().getOrDefault("WEIR_REGISTRY", "http://localhost:9080");
    static final Schema USER = new Schema.Parser().parse("""
        {"type": "record", "name": "User", "fields": [{"name": "name", "type": "string"}, {"name": "age", "type": "int"}]}""");

    /** Returns the id of the schema, which is registered if it is new. */
    static int register(String subject, Schema schema) throws IOException, InterruptedException {
        var json = new ObjectMapper();
        var request = HttpRequest.newBuilder(URI.create(REGISTRY + "/subjects/" + subject + "/versions"))
            .header("Content-Type", "application/json")
            .POST(HttpRequest.BodyPublishers.ofString(json.writeValueAsString(Map.of("schema", schema.toString()))));
        var response = HttpClient.newHttpClient().send(request.build(), HttpResponse.BodyHandlers.ofString());
        if (response.statusCode() != 200) {
            throw new IOException(response.body());
        }
        return json.readTree(response.body()).get("id").asInt();
    }

    public static void main(String[] args) throws Exception {
        var user = new GenericRecordBuilder(USER).set("name", "ada").set("age", 36).build();
        var value = new ByteArrayOutputStream();
        // A zero byte and the schema's id precede the Avro data.
        value.write(ByteBuffer.allocate(5).put((byte) 0).putInt(register("users-value", USER)).array());
        new GenericDatumWriter<>(USER).write(user, EncoderFactory.get().directBinaryEncoder(value, null));

        Map<String, Object> config = Map.of("bootstrap.servers", BOOTSTRAP);
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new ByteArraySerializer())) {
            var written = producer.send(new ProducerRecord<>("users", value.toByteArray())).get();
            System.out.println("wrote offset " + written.offset());
        }
    }
}
