import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.connect.data.Schema;
import org.apache.kafka.connect.data.SchemaAndValue;
import org.apache.kafka.connect.data.Struct;
import org.apache.kafka.connect.errors.DataException;
import org.apache.kafka.connect.storage.Converter;

/** Registers each schema under the topic's subject, and writes a zero byte and the schema's id before the payload. */
public abstract class FramedConverter implements Converter {
    private static final HttpClient HTTP = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
    private static final ObjectMapper JSON = new ObjectMapper();
    private static final int MAX_ATTEMPTS = 300;

    private final Map<List<Object>, Integer> ids = new HashMap<>();
    private String[] registries;
    private String suffix;

    abstract String schemaType();

    abstract String schemaText(Schema schema);

    abstract void write(Struct value, ByteArrayOutputStream out) throws IOException;

    @Override
    public void configure(Map<String, ?> settings, boolean isKey) {
        registries = settings.get("schema.registry.url").toString().split(",");
        suffix = isKey ? "-key" : "-value";
    }

    @Override
    public byte[] fromConnectData(String topic, Schema schema, Object value) {
        if (value == null) {
            return null;
        }
        try {
            var key = List.<Object>of(topic, schema);
            if (!ids.containsKey(key)) {
                ids.put(key, register(topic + suffix, schemaText(schema)));
            }
            var out = new ByteArrayOutputStream();
            out.write(ByteBuffer.allocate(5).putInt(1, ids.get(key)).array());
            write((Struct) value, out);
            return out.toByteArray();
        } catch (IOException | InterruptedException error) {
            throw new DataException(error);
        }
    }

    /** Tries the nodes in turn, because some are being killed. */
    private int register(String subject, String text) throws IOException, InterruptedException {
        var body = HttpRequest.BodyPublishers.ofString(JSON.writeValueAsString(Map.of("schema", text, "schemaType", schemaType())));
        for (int attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
            var url = URI.create(registries[attempt % registries.length] + "/subjects/" + subject + "/versions");
            var request = HttpRequest.newBuilder(url).header("Content-Type", "application/json").timeout(Duration.ofSeconds(20));
            try {
                var answer = HTTP.send(request.POST(body).build(), HttpResponse.BodyHandlers.ofString());
                if (answer.statusCode() == 200) {
                    return JSON.readTree(answer.body()).get("id").asInt();
                }
                if (answer.statusCode() < 500) {
                    throw new DataException(answer.body() + " for " + text);
                }
            } catch (IOException error) {
                System.out.println(url + ": " + error);
            }
            Thread.sleep(200);
        }
        throw new DataException("no node has registered " + subject);
    }

    @Override
    public SchemaAndValue toConnectData(String topic, byte[] value) {
        throw new UnsupportedOperationException("for source connectors only");
    }
}
