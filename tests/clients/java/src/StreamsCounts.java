import java.util.List;
import java.util.Properties;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.utils.Bytes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.state.KeyValueStore;
import org.apache.kafka.streams.state.Stores;

/**
 * The clients suite's driver for Kafka Streams with `exactly_once_v2`: an application counts records, and fails in the middle of a transaction.
 * Its successor restores the counts from the changelog, and must count every record once. The suite `frameworks` does more.
 */
public final class StreamsCounts {
    private static final String INPUT = "streams-input";
    private static final String OUTPUT = "streams-output";
    /** Records of each step of the driver. */
    private static final int RECORDS = 6;
    /** Whether the application fails at its next record. */
    private static final AtomicBoolean FAILS = new AtomicBoolean();

    private StreamsCounts() {
    }

    public static void main(String[] arguments) {
        Outcome.section("exactly-once", StreamsCounts::exactlyOnce);
        System.exit(0);
    }

    private static void exactlyOnce() throws Exception {
        try (Admin admin = Brokers.admin(); KafkaProducer<byte[], byte[]> producer = Brokers.producer()) {
            Brokers.create(admin, INPUT, 1);
            Brokers.create(admin, OUTPUT, 1);
            send(producer);
            try (KafkaStreams first = start(100)) {
                Outcome.line("exactly-once.first", read(RECORDS, "read_committed"));
            }

            // This one commits too seldom to commit before it fails.
            try (KafkaStreams failing = start(60_000)) {
                send(producer);
                Outcome.line("exactly-once.uncommitted", read(2 * RECORDS, "read_uncommitted"));
                FAILS.set(true);
                send(producer);
                Outcome.until("the failure", () -> failing.state() == KafkaStreams.State.ERROR, () -> Thread.sleep(10));
            }

            FAILS.set(false);
            try (KafkaStreams successor = start(100)) {
                Outcome.line("exactly-once.committed", read(3 * RECORDS, "read_committed"));
            }
            Outcome.line("exactly-once.with-aborted", read(4 * RECORDS, "read_uncommitted"));
        }
    }

    private static KafkaStreams start(int commitIntervalMs) {
        // A static member takes the place of its predecessor at once.
        Properties properties = Brokers.with("application.id", "streams-counts", "group.instance.id", "only",
            "processing.guarantee", "exactly_once_v2", "state.dir", System.getenv("SCRATCH_DIR"),
            "commit.interval.ms", String.valueOf(commitIntervalMs), "producer.transaction.timeout.ms", "120000",
            "default.key.serde", Serdes.StringSerde.class.getName(), "default.value.serde", Serdes.StringSerde.class.getName());
        Materialized<String, Long, KeyValueStore<Bytes, byte[]>> store = Materialized.as(Stores.inMemoryKeyValueStore("counts"));
        StreamsBuilder builder = new StreamsBuilder();
        builder.<String, String>stream(INPUT)
            .peek((key, value) -> {
                if (FAILS.get()) {
                    throw new IllegalStateException("the planned failure");
                }
            })
            .groupByKey()
            .count(store.withCachingDisabled())
            .toStream()
            .mapValues((key, count) -> key + count)
            .to(OUTPUT);
        KafkaStreams streams = new KafkaStreams(builder.build(), properties);
        streams.start();
        return streams;
    }

    private static void send(KafkaProducer<byte[], byte[]> producer) throws Exception {
        for (int index = 0; index < RECORDS; index++) {
            producer.send(new ProducerRecord<>(INPUT, Brokers.bytes(index % 2 == 0 ? "a" : "b"), Brokers.bytes("counted"))).get();
        }
    }

    private static List<String> read(int count, String isolation) throws Exception {
        return Brokers.read(OUTPUT, count, "isolation.level", isolation).stream().map(ConsumerRecord::value).map(Brokers::text).toList();
    }
}
