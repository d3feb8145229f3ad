import com.amazonaws.services.schemaregistry.deserializers.protobuf.ProtobufSchemaParser;
import com.amazonaws.services.schemaregistry.serializers.GlueSchemaRegistryKafkaSerializer;
import com.amazonaws.services.schemaregistry.serializers.json.JsonDataWithSchema;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.google.protobuf.Descriptors.Descriptor;
import com.google.protobuf.DynamicMessage;
import com.google.protobuf.TextFormat;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.Map;
import org.apache.avro.Schema;
import org.apache.avro.generic.GenericDatumReader;
import org.apache.avro.io.DecoderFactory;
import software.amazon.awssdk.auth.credentials.EnvironmentVariableCredentialsProvider;

/** Answers each line of JSON with the bytes that AWS's serializer writes, in hex. The argument is the endpoint of Glue. */
public class Serializer {
    public static void main(String[] arguments) throws Exception {
        var serializers = new HashMap<Map<String, Object>, GlueSchemaRegistryKafkaSerializer>();
        var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line; (line = input.readLine()) != null; ) {
            JsonNode request = new ObjectMapper().readTree(line);
            Map<String, Object> config = Map.of(
                "endpoint", arguments[0],
                "region", System.getenv("AWS_REGION"),
                "schemaAutoRegistrationEnabled", "true",
                "registry.name", request.get("registry").asText(),
                "dataFormat", request.get("format").asText(),
                "compression", request.get("compression").asText());
            var serializer = serializers.computeIfAbsent(
                config, it -> new GlueSchemaRegistryKafkaSerializer(EnvironmentVariableCredentialsProvider.create(), it));
            System.out.println(HexFormat.of().formatHex(serializer.serialize(request.get("name").asText(), value(request))));
        }
    }

    private static Object value(JsonNode request) throws Exception {
        String schema = request.get("schema").asText();
        String text = request.get("value").asText();
        switch (request.get("format").asText()) {
            case "AVRO":
                Schema parsed = new Schema.Parser().parse(schema);
                return new GenericDatumReader<>(parsed).read(null, DecoderFactory.get().jsonDecoder(parsed, text));
            case "JSON":
                return JsonDataWithSchema.builder(schema, text).build();
            default:
                Descriptor type = null;
                for (String name : request.get("message").asText().split("\\.")) {
                    type = type == null
                        ? ProtobufSchemaParser.parse(schema, "test.proto").findMessageTypeByName(name)
                        : type.findNestedTypeByName(name);
                }
                DynamicMessage.Builder message = DynamicMessage.newBuilder(type);
                TextFormat.merge(text, message);
                return message.build();
        }
    }
}
