import java.util.Properties;
import java.util.concurrent.CountDownLatch;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.utils.Bytes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.state.KeyValueStore;

/**
 * A Kafka Streams application that counts the numbers of each key exactly once, and writes `NUMBER COUNT` for each. The numbers pass a
 * repartition topic, and the counts lie in RocksDB. It ends with status 1 at any error that Streams does not handle itself.
 *
 * <p>Arguments: BOOTSTRAP APPLICATION_ID GROUP_PROTOCOL INPUT OUTPUT STATE_DIR.
 */
public final class CountedNumbers {
    private CountedNumbers() {
    }

    public static void main(String[] arguments) throws InterruptedException {
        Properties properties = new Properties();
        properties.put("bootstrap.servers", arguments[0]);
        properties.put("application.id", arguments[1]);
        properties.put("group.protocol", arguments[2]);
        properties.put("state.dir", arguments[5]);
        properties.put("processing.guarantee", "exactly_once_v2");
        properties.put("default.key.serde", Serdes.StringSerde.class);
        properties.put("default.value.serde", Serdes.StringSerde.class);
        properties.put("commit.interval.ms", "500");
        // An instance that comes back gets tasks at once.
        properties.put("acceptable.recovery.lag", "1000000");
        if (arguments[2].equals("classic")) {
            // The partitions of an instance that was killed are free again sooner.
            properties.put("session.timeout.ms", "6000");
            properties.put("heartbeat.interval.ms", "1000");
        }

        StreamsBuilder builder = new StreamsBuilder();
        builder.<String, String>stream(arguments[3])
            .groupBy((key, number) -> "key-" + key)
            .aggregate(() -> "none 0", (key, number, last) -> number + " " + (Long.parseLong(last.split(" ")[1]) + 1),
                Materialized.<String, String, KeyValueStore<Bytes, byte[]>>as("counts").withCachingDisabled())
            .toStream()
            .to(arguments[4]);

        KafkaStreams streams = new KafkaStreams(builder.build(), properties);
        CountDownLatch failed = new CountDownLatch(1);
        streams.setStateListener((state, before) -> {
            if (state == KafkaStreams.State.ERROR) {
                failed.countDown();
            }
        });
        streams.start();
        failed.await();
        System.exit(1);
    }
}
