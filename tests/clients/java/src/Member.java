import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BiConsumer;
import java.util.function.BooleanSupplier;
import org.apache.kafka.clients.consumer.CommitFailedException;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.consumer.SubscriptionPattern;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.RebalanceInProgressException;

/**
 * An application in a group: it polls in a thread of its own, and commits before it gives a partition up.
 *
 * Let a member settle before the next one joins its group. Until the Java client knows the names of its topics, it reports that it owns nothing, and
 * then takes the partitions that it was first given. Meanwhile a coordinator, Kafka's too, may give them to a newer member: both own them for a moment.
 */
final class Member implements ConsumerRebalanceListener, AutoCloseable {
    private final String name;
    private final Ledger ledger;
    private final KafkaConsumer<byte[], byte[]> consumer;
    private final Map<TopicPartition, OffsetAndMetadata> uncommitted = new HashMap<>();
    private final AtomicInteger revoked = new AtomicInteger();
    private final CompletableFuture<String> end = new CompletableFuture<>();
    private volatile boolean isClosing;

    /** A member of the consumer protocol, unless the settings name another. */
    Member(Ledger ledger, String group, String name, String... settings) {
        List<String> pairs = new ArrayList<>(List.of("group.id", group, "client.id", name, "group.protocol", "consumer", "allow.auto.create.topics", "false",
            "fetch.max.wait.ms", "250"));
        pairs.addAll(List.of(settings));
        this.name = name;
        this.ledger = ledger;
        this.consumer = Brokers.consumer(pairs.toArray(String[]::new));
    }

    static Member classic(Ledger ledger, String group, String name, String assignor) {
        return new Member(ledger, group, name, "group.protocol", "classic", "heartbeat.interval.ms", "300", "session.timeout.ms", "6000",
            "partition.assignment.strategy", "org.apache.kafka.clients.consumer." + assignor);
    }

    Member reading(String... topics) {
        return start((consumer, listener) -> consumer.subscribe(List.of(topics), listener));
    }

    Member matching(String expression) {
        return start((consumer, listener) -> consumer.subscribe(new SubscriptionPattern(expression), listener));
    }

    private Member start(BiConsumer<KafkaConsumer<byte[], byte[]>, ConsumerRebalanceListener> subscribe) {
        new Thread(() -> {
            String outcome = "closed";
            try (consumer) {
                subscribe.accept(consumer, this);
                while (!isClosing) {
                    poll();
                }
            } catch (Throwable error) {
                outcome = Outcome.error(error);
            }
            end.complete(outcome);
        }).start();
        return this;
    }

    private void poll() {
        for (var record : consumer.poll(Duration.ofMillis(100))) {
            TopicPartition partition = new TopicPartition(record.topic(), record.partition());
            ledger.read(name, partition, record.offset());
            uncommitted.put(partition, new OffsetAndMetadata(record.offset() + 1));
        }
    }

    @Override
    public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
        ledger.assigned(name, partitions);
    }

    @Override
    public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
        try {
            if (!uncommitted.isEmpty()) {
                consumer.commitSync(uncommitted);
                ledger.committed(uncommitted);
                uncommitted.clear();
            }
        } catch (RebalanceInProgressException | CommitFailedException refused) {
            // The next owner reads these records again, and the ledger counts them.
        }
        onPartitionsLost(partitions);
    }

    @Override
    public void onPartitionsLost(Collection<TopicPartition> partitions) {
        uncommitted.keySet().removeAll(partitions);
        revoked.addAndGet(partitions.size());
        ledger.released(name, partitions);
    }

    Set<TopicPartition> owned() {
        return ledger.ownedBy(name);
    }

    /** The number of partitions that the member has given up or lost so far. */
    int revoked() {
        return revoked.get();
    }

    /** Waits for the end of the member's thread, and returns the error that ended it. */
    String end() throws Exception {
        return end.get(60, TimeUnit.SECONDS);
    }

    /** Waits until each of the members owns `count` partitions. */
    static void settle(int count, Member... members) throws Exception {
        await(count + " partitions for each of " + members.length, () -> Arrays.stream(members).allMatch(member -> member.owned().size() == count), members);
    }

    /** Waits until the condition holds. If it never does, or a member's thread ends, the error tells the state of each member. */
    static void await(String what, BooleanSupplier condition, Member... members) throws Exception {
        try {
            Outcome.until(what, condition, () -> {
                if (Arrays.stream(members).anyMatch(member -> member.end.isDone())) {
                    throw new IllegalStateException("a member ended before: " + what);
                }
                Thread.sleep(10);
            });
        } catch (IllegalStateException failure) {
            throw new IllegalStateException(failure.getMessage() + "; " + Arrays.toString(members) + "; faults " + members[0].ledger.faults());
        }
    }

    @Override
    public String toString() {
        return name + " owns " + Outcome.sorted(owned()) + " and " + (end.isDone() ? "has ended: " + end.join() : "runs");
    }

    @Override
    public void close() throws Exception {
        isClosing = true;
        end();
    }
}
