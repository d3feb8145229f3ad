import com.google.protobuf.CodedOutputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.math.BigDecimal;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import org.apache.kafka.connect.data.Decimal;
import org.apache.kafka.connect.data.Field;
import org.apache.kafka.connect.data.Schema;
import org.apache.kafka.connect.data.Struct;
import org.apache.kafka.connect.errors.DataException;

/**
 * Writes Debezium's events in the layout of Confluent's converter with `optional.for.nullables=true`: structs are nested
 * messages, decimals are `confluent.type.Decimal`, and Debezium's names for dates and times are lost.
 */
public class ProtobufConverter extends FramedConverter {
    @Override
    String schemaType() {
        return "PROTOBUF";
    }

    @Override
    String schemaText(Schema schema) {
        var space = schema.name().substring(0, schema.name().lastIndexOf('.'));
        var message = message(schema);
        var imports = message.contains("confluent.type") ? "import \"confluent/type/decimal.proto\";\n" : "";
        return "syntax = \"proto3\";\npackage " + space + ";\n" + imports + message;
    }

    private static String message(Schema struct) {
        var fields = new StringBuilder();
        var nested = new LinkedHashMap<String, String>();
        for (Field field : struct.fields()) {
            var isList = field.schema().type() == Schema.Type.ARRAY;
            var item = isList ? field.schema().valueSchema() : field.schema();
            var label = isList ? "repeated " : item.isOptional() ? "optional " : "";
            fields.append(label + type(item) + " " + field.name() + " = " + (field.index() + 1) + options(item) + ";\n");
            if (item.type() == Schema.Type.STRUCT) {
                nested.put(type(item), message(item));
            }
        }
        return "message " + type(struct) + " {\n" + fields + String.join("", nested.values()) + "}\n";
    }

    private static String type(Schema schema) {
        return switch (schema.type()) {
            case INT8, INT16, INT32 -> "int32";
            case INT64 -> "int64";
            case FLOAT32 -> "float";
            case FLOAT64 -> "double";
            case BOOLEAN -> "bool";
            case STRING -> "string";
            case BYTES -> Decimal.LOGICAL_NAME.equals(schema.name()) ? "confluent.type.Decimal" : "bytes";
            case STRUCT -> schema.name().substring(schema.name().lastIndexOf('.') + 1);
            case ARRAY, MAP -> throw new DataException("no Protobuf for " + schema);
        };
    }

    private static String options(Schema schema) {
        var entry = "{ key: \"%s\", value: \"%s\" }";
        var entries = new ArrayList<String>();
        if (schema.type() == Schema.Type.INT16) {
            entries.add(entry.formatted("connect.type", "int16"));
        } else if (Decimal.LOGICAL_NAME.equals(schema.name())) {
            entries.add(entry.formatted("precision", schema.parameters().get("connect.decimal.precision")));
            entries.add(entry.formatted("scale", schema.parameters().get("scale")));
        }
        return entries.isEmpty() ? "" : " [(confluent.field_meta) = { params: " + entries + " }]";
    }

    @Override
    void write(Struct value, ByteArrayOutputStream out) throws IOException {
        // The index of the first message.
        out.write(0);
        out.write(encode(value.schema().fields().stream().map(value::get).toList()));
    }

    /** The fields of a message, numbered from 1. */
    private static byte[] encode(List<?> fields) throws IOException {
        var bytes = new ByteArrayOutputStream();
        var out = CodedOutputStream.newInstance(bytes);
        for (int index = 0; index < fields.size(); index++) {
            encode(index + 1, fields.get(index), out);
        }
        out.flush();
        return bytes.toByteArray();
    }

    private static void encode(int number, Object value, CodedOutputStream out) throws IOException {
        if (value instanceof List<?> items) {
            for (Object item : items) {
                encode(number, item, out);
            }
        } else if (value instanceof Struct struct) {
            out.writeByteArray(number, encode(struct.schema().fields().stream().map(struct::get).toList()));
        } else if (value instanceof BigDecimal decimal) {
            out.writeByteArray(number, encode(List.of(decimal.unscaledValue().toByteArray(), decimal.precision(), decimal.scale())));
        } else if (value instanceof Float real) {
            out.writeFloat(number, real);
        } else if (value instanceof Double real) {
            out.writeDouble(number, real);
        } else if (value instanceof Number integer) {
            out.writeInt64(number, integer.longValue());
        } else if (value instanceof Boolean truth) {
            out.writeBool(number, truth);
        } else if (value instanceof String text) {
            out.writeString(number, text);
        } else if (value instanceof ByteBuffer buffer) {
            out.writeByteBuffer(number, buffer);
        } else if (value != null) {
            out.writeByteArray(number, (byte[]) value);
        }
    }
}
