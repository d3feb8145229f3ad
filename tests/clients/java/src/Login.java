import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.io.Writer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The configuration with which a client reaches one listener of a secured broker, and a write and a read with it. */
final class Login {
    static final Path FILES = Path.of(System.getenv("SECURED_FILES"));
    private static final String MODULES = "org.apache.kafka.common.security.";
    /** A topic that no user may write. */
    private static final String FORBIDDEN = "forbidden";

    final Properties properties = new Properties();

    /** A listener's name is its protocol, but for RENEWING and IAM. */
    Login(String listener) {
        String protocol = listener.equals("RENEWING") ? "SASL_PLAINTEXT" : listener.equals("IAM") ? "SASL_SSL" : listener;
        with("bootstrap.servers", System.getenv(listener + "_BOOTSTRAP")).with("security.protocol", protocol);
        with("ssl.truststore.type", "PEM").with("ssl.truststore.location", FILES.resolve("authority.pem").toString());
    }

    /** The settings of a file, and no others. */
    Login(Path file) throws IOException {
        try (InputStream bytes = Files.newInputStream(file)) {
            properties.load(bytes);
        }
    }

    Login with(String key, String value) {
        properties.put(key, value);
        return this;
    }

    Login module(String mechanism, String module, String options) {
        return with("sasl.mechanism", mechanism).with("sasl.jaas.config", module + " required " + options + ";");
    }

    Login password(String mechanism, String user, String password) {
        String module = mechanism.equals("PLAIN") ? "plain.PlainLoginModule" : "scram.ScramLoginModule";
        return module(mechanism, MODULES + module, "username=\"" + user + "\" password=\"" + password + "\"");
    }

    Login delegationToken(String mechanism, String id, String hmac) {
        return module(mechanism, MODULES + "scram.ScramLoginModule", "tokenauth=true username=\"" + id + "\" password=\"" + hmac + "\"");
    }

    /** The client reads the token from its file. Clients with equal JAAS lines would share a token, so the line names it. */
    Login token(String name) {
        String url = "file:" + FILES.resolve("secrets/token-" + name);
        String allowed = "org.apache.kafka.sasl.oauthbearer.allowed.urls";
        System.setProperty(allowed, url + "," + System.getProperty(allowed, url));
        return module("OAUTHBEARER", MODULES + "oauthbearer.OAuthBearerLoginModule", "token=\"" + name + "\"")
            .with("sasl.login.callback.handler.class", MODULES + "oauthbearer.OAuthBearerLoginCallbackHandler")
            .with("sasl.oauthbearer.token.endpoint.url", url);
    }

    Login certificate(String name) {
        return with("ssl.keystore.type", "PKCS12").with("ssl.keystore.location", FILES.resolve(name + ".p12").toString()).with("ssl.keystore.password", secret("store"));
    }

    static String secret(String name) {
        try {
            return Files.readString(FILES.resolve("secrets").resolve(name));
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }

    /** Writes the configuration as a file for the tools. */
    String file() throws IOException {
        Path path = Files.createTempFile(Path.of(System.getenv("SCRATCH_DIR")), "client", ".properties");
        try (Writer writer = Files.newBufferedWriter(path)) {
            properties.store(writer, null);
        }
        return path.toString();
    }

    KafkaProducer<String, String> producer() {
        return new KafkaProducer<>(properties, new StringSerializer(), new StringSerializer());
    }

    KafkaConsumer<String, String> consumerAt(String topic, long offset) {
        Properties prompt = (Properties) properties.clone();
        prompt.put("fetch.max.wait.ms", "20");
        KafkaConsumer<String, String> consumer = new KafkaConsumer<>(prompt, new StringDeserializer(), new StringDeserializer());
        consumer.assign(List.of(new TopicPartition(topic, 0)));
        consumer.seek(new TopicPartition(topic, 0), offset);
        return consumer;
    }

    /** Writes and reads `topic`, and is refused at another. Anything else is thrown, and ends the driver. */
    void accepted(String name, String topic) throws Exception {
        String refusal;
        long offset;
        try (KafkaProducer<String, String> producer = producer()) {
            offset = producer.send(new ProducerRecord<>(topic, name)).get().offset();
            refusal = refusal(producer, FORBIDDEN);
        }
        readBack(name, topic, offset);
        Outcome.line(name, "written and read; " + refusal);
    }

    /** Throws unless the record at `offset` has the value `name`. */
    void readBack(String name, String topic, long offset) throws Exception {
        List<String> values = new ArrayList<>();
        try (KafkaConsumer<String, String> consumer = consumerAt(topic, offset)) {
            Outcome.until("the record", () -> !values.isEmpty(), () -> consumer.poll(Duration.ofMillis(50)).forEach(record -> values.add(record.value())));
        }
        if (!values.get(0).equals(name)) {
            throw new IllegalStateException(name + " read " + values);
        }
    }

    /** The error with which a write to `topic` fails. */
    String refusal(String topic) throws Exception {
        // An idempotent producer reports a failed login either as it is or as the cause of its own failure.
        with("enable.idempotence", "false");
        try (KafkaProducer<String, String> producer = producer()) {
            return refusal(producer, topic);
        }
    }

    private static String refusal(KafkaProducer<String, String> producer, String topic) throws InterruptedException {
        try {
            producer.send(new ProducerRecord<>(topic, "refused")).get();
        } catch (ExecutionException error) {
            return Outcome.error(error);
        }
        throw new IllegalStateException("wrote to " + topic);
    }
}
