import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.Metric;
import org.apache.kafka.common.MetricName;

/** The Java client at a secured broker: each mechanism, certificates, logins that fail, and sessions that are renewed under traffic. */
public final class JavaLogins {
    private static final Map<String, String> USERS = Map.of("PLAIN", "paula", "SCRAM-SHA-256", "sam", "SCRAM-SHA-512", "sam", "OAUTHBEARER", "olivia");
    private static final int RENEWALS = 2;

    private JavaLogins() {
    }

    public static void main(String[] arguments) {
        try {
            mechanisms();
            certificates();
            renewals();
            fileOfInit();
        } catch (Exception error) {
            error.printStackTrace();
            System.exit(1);
        }
        System.exit(0);
    }

    private static Login login(String listener, String mechanism) {
        String user = USERS.get(mechanism);
        return mechanism.equals("OAUTHBEARER") ? new Login(listener).token("good") : new Login(listener).password(mechanism, user, Login.secret(user));
    }

    private static void mechanisms() throws Exception {
        for (String mechanism : USERS.keySet()) {
            for (String listener : List.of("SASL_PLAINTEXT", "SASL_SSL")) {
                login(listener, mechanism).accepted(listener + "." + mechanism, USERS.get(mechanism));
            }
            if (!mechanism.equals("OAUTHBEARER")) {
                Outcome.line("wrong password." + mechanism, new Login("SASL_SSL").password(mechanism, USERS.get(mechanism), Login.secret("wrong")).refusal("paula"));
                Outcome.line("unknown user." + mechanism, new Login("SASL_SSL").password(mechanism, "nobody", Login.secret("wrong")).refusal("paula"));
            }
        }
        for (String token : List.of("wrong-audience", "wrong-issuer", "wrong-key", "expired")) {
            Outcome.line("token." + token, new Login("SASL_SSL").token(token).refusal("olivia"));
        }
        Outcome.line("mechanism not offered", login("RENEWING", "SCRAM-SHA-256").refusal("sam"));
    }

    private static void certificates() throws Exception {
        for (String version : List.of("TLSv1.2", "TLSv1.3")) {
            new Login("SSL").certificate("carol").with("ssl.enabled.protocols", version).accepted("certificate." + version, "carol");
        }
        new Login("SSL").certificate("unmapped").accepted("certificate.no rule fits", "ulla");
        login("SASL_SSL", "PLAIN").certificate("carol").accepted("certificate.SASL names the user", "paula");
        // With TLS 1.3 the client has sent its first request by the time of the refusal, so it may see a reset and try again.
        for (String name : List.of("expired", "forged", "none")) {
            Login login = new Login("SSL").with("ssl.enabled.protocols", "TLSv1.2");
            Outcome.line("certificate." + name, (name.equals("none") ? login : login.certificate(name)).refusal("carol"));
        }
    }

    /** Only the run at Weir has the node that `weir security init` has made. */
    private static void fileOfInit() throws Exception {
        String folder = System.getenv("INIT_CLIENTS"), name = "file of init";
        if (folder == null) {
            return;
        }
        Login login = new Login(Path.of(folder, "client.properties"));
        try (KafkaProducer<String, String> producer = login.producer()) {
            login.readBack(name, "greetings", producer.send(new ProducerRecord<>("greetings", name)).get().offset());
        }
        Outcome.line(name, "written and read");
    }

    private static void renewals() throws Exception {
        List<Callable<Void>> each = new ArrayList<>();
        for (String mechanism : List.of("PLAIN", "SCRAM-SHA-512", "OAUTHBEARER")) {
            Login login = login("RENEWING", mechanism);
            each.add(() -> renewal("renewal." + mechanism, login, USERS.get(mechanism)));
        }
        for (Future<Void> done : Executors.newCachedThreadPool().invokeAll(each)) {
            done.get();
        }
    }

    /** Writes and reads without a pause until both clients have renewed their sessions. */
    private static Void renewal(String name, Login login, String topic) throws Exception {
        List<String> written = new ArrayList<>();
        List<String> read = new ArrayList<>();
        try (KafkaProducer<String, String> producer = login.producer();
             KafkaConsumer<String, String> consumer = login.consumerAt(topic, producer.send(new ProducerRecord<>(topic, name)).get().offset())) {
            Outcome.Body poll = () -> consumer.poll(Duration.ofMillis(20)).forEach(record -> {
                if (name.equals(record.key())) {
                    read.add(record.value());
                }
            });
            String renewed = "successful-reauthentication-total";
            Outcome.until("renewals", () -> Math.min(metric(producer.metrics(), renewed), metric(consumer.metrics(), renewed)) >= RENEWALS, () -> {
                written.add(String.valueOf(written.size()));
                producer.send(new ProducerRecord<>(topic, name, written.get(written.size() - 1)));
                poll.run();
            });
            producer.flush();
            Outcome.until("the records", () -> read.size() >= written.size(), poll);
            String failed = "failed-reauthentication-total";
            Outcome.line(name, "read as written: " + read.equals(written) + ", failed: " + (metric(producer.metrics(), failed) + metric(consumer.metrics(), failed)));
        }
        return null;
    }

    private static double metric(Map<MetricName, ? extends Metric> metrics, String name) {
        return metrics.values().stream().filter(metric -> metric.metricName().name().equals(name)).mapToDouble(metric -> (Double) metric.metricValue()).sum();
    }
}
