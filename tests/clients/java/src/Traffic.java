import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;

/** A producer that writes to every partition of a topic at a steady rate. */
final class Traffic implements AutoCloseable {
    // One request at a time: where a new partition refuses the first batch and takes the second, Kafka refuses the first for good.
    private final KafkaProducer<byte[], byte[]> producer = Brokers.producer("max.in.flight.requests.per.connection", "1");
    private final ScheduledExecutorService clock = Executors.newSingleThreadScheduledExecutor();
    private final AtomicLong sent = new AtomicLong();
    private final int partitions;

    Traffic(String topic, int partitions) {
        this.partitions = partitions;
        clock.scheduleWithFixedDelay(() -> {
            for (int partition = 0; partition < partitions; partition++) {
                producer.send(new ProducerRecord<>(topic, partition, null, Brokers.bytes("v" + sent.getAndIncrement())));
            }
        }, 0, 100, TimeUnit.MILLISECONDS);
    }

    /** Waits until the group has read more than has been written so far. */
    void awaitProgress(Ledger ledger) throws Exception {
        long wanted = sent.get() + partitions;
        Outcome.until("new records", () -> ledger.records() >= wanted, () -> Thread.sleep(10));
    }

    /** Ends the traffic, and waits until the group has read all of it. */
    void drain(Ledger ledger) throws Exception {
        close();
        Outcome.until("every record", () -> ledger.records() == sent.get(), () -> Thread.sleep(10));
    }

    @Override
    public void close() throws Exception {
        clock.shutdown();
        clock.awaitTermination(60, TimeUnit.SECONDS);
        producer.close();
    }
}
