import io.apicurio.registry.utils.converter.avro.AvroData;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import org.apache.avro.generic.GenericDatumWriter;
import org.apache.avro.io.EncoderFactory;
import org.apache.kafka.connect.data.Schema;
import org.apache.kafka.connect.data.Struct;

/** Apicurio's schemas and values in Confluent's framing. Apicurio's own converter needs its own registry. */
public class AvroConverter extends FramedConverter {
    private final AvroData translation = new AvroData(100);

    @Override
    String schemaType() {
        return "AVRO";
    }

    @Override
    String schemaText(Schema schema) {
        return translation.fromConnectSchema(schema).toString();
    }

    @Override
    void write(Struct value, ByteArrayOutputStream out) throws IOException {
        var writer = new GenericDatumWriter<>(translation.fromConnectSchema(value.schema()));
        writer.write(translation.fromConnectData(value.schema(), value), EncoderFactory.get().directBinaryEncoder(out, null));
    }
}
