import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.AbortTransactionSpec;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.ListConsumerGroupOffsetsOptions;
import org.apache.kafka.clients.admin.ListTransactionsOptions;
import org.apache.kafka.clients.admin.TransactionDescription;
import org.apache.kafka.clients.admin.TransactionState;
import org.apache.kafka.clients.consumer.ConsumerGroupMetadata;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;

/** Transactions of the Java client, which speaks version 2 (KIP-890). Each section has one name for its cases, topic, group and transactional id. */
final class TransactionCases {
    private static final Admin ADMIN = Brokers.admin();

    private TransactionCases() {
    }

    /** Runs beside the driver's other sections, because Kafka looks for expired transactions only every ten seconds. */
    static Thread startTimeouts() {
        Thread thread = new Thread(() -> Outcome.section("txn-timeout", () -> timeouts("txn-timeout")));
        thread.start();
        return thread;
    }

    static void run() {
        Outcome.section("txn-ends", () -> ends("txn-ends"));
        Outcome.section("txn-classic", () -> offsets("txn-classic", "classic"));
        Outcome.section("txn-consumer", () -> offsets("txn-consumer", "consumer"));
        Outcome.section("txn-fenced", () -> fencing("txn-fenced"));
        Outcome.section("txn-admin", () -> administration("txn-admin"));
        Outcome.section("txn-forced", () -> forcedAbort("txn-forced"));
    }

    private static void ends(String name) throws Exception {
        Brokers.create(ADMIN, name, 3);
        try (var producer = producer(name); var plain = Brokers.producer()) {
            begin(producer, name, "committed", 0, 1, 2);
            producer.commitTransaction();
            begin(producer, name, "aborted", 0, 1);
            producer.abortTransaction();
            begin(producer, name, "last", 1, 2);
            plain.send(new ProducerRecord<>(name, 2, null, Brokers.bytes("plain"))).get();
            read(name + ".open", name, 3);
            producer.commitTransaction();
            await(name, TransactionState.COMPLETE_COMMIT);
            read(name + ".ended", name, 3);
            producer.beginTransaction();
            attempt(name + ".empty", producer::commitTransaction);
        }
        attempt(name + ".timeout-too-long", () -> producer(name, "transaction.timeout.ms", "900001").close());
    }

    private static void offsets(String name, String protocol) throws Exception {
        Brokers.create(ADMIN, name, 1);
        TopicPartition partition = new TopicPartition(name, 0);
        try (var producer = producer(name); var consumer = Brokers.consumer("group.id", name, "group.protocol", protocol, "fetch.max.wait.ms", "20")) {
            consumer.subscribe(List.of(name));
            Outcome.until("an assignment", () -> !consumer.assignment().isEmpty(), () -> consumer.poll(Duration.ofMillis(20)));
            begin(producer, name, "first", 0);
            producer.sendOffsetsToTransaction(Map.of(partition, new OffsetAndMetadata(1, "note")), consumer.groupMetadata());
            Outcome.line(name + ".pending", committed(partition, false));
            producer.commitTransaction();
            Outcome.line(name + ".committed", committed(partition, true));

            ConsumerGroupMetadata member = consumer.groupMetadata();
            Map<String, ConsumerGroupMetadata> senders = new TreeMap<>(Map.of(
                "member", member,
                "stale-generation", metadata(name, member.generationId() - 1, member.memberId()),
                "future-generation", metadata(name, member.generationId() + 9, member.memberId()),
                "unknown-member", metadata(name, member.generationId(), "nobody"),
                "no-member", metadata(name, -1, "")));
            for (var sender : senders.entrySet()) {
                producer.beginTransaction();
                attempt(name + "." + sender.getKey(), () -> producer.sendOffsetsToTransaction(Map.of(partition, new OffsetAndMetadata(2)), sender.getValue()));
                producer.abortTransaction();
            }
            Outcome.line(name + ".aborted", committed(partition, true));
        }
    }

    private static void fencing(String name) throws Exception {
        Brokers.create(ADMIN, name, 1);
        try (var first = producer(name)) {
            begin(first, name, "first", 0);
            try (var second = producer(name)) {
                attempt(name + ".commit", first::commitTransaction);
                begin(second, name, "second", 0);
                second.commitTransaction();
                await(name, TransactionState.COMPLETE_COMMIT);
                begin(second, name, "third", 0);
                attempt(name + ".by-admin", () -> ADMIN.fenceProducers(List.of(name)).all().get());
                await(name, TransactionState.EMPTY);
                attempt(name + ".by-admin.send", () -> send(second, name, "late", 0));
                attempt(name + ".by-admin.abort", second::abortTransaction);
            }
        }
        read(name, name, 1);
    }

    /** Two transactions expire. The producer of one then commits, and that of the other sends. */
    private static void timeouts(String name) throws Exception {
        Brokers.create(ADMIN, name, 2);
        String[] brief = {"transaction.timeout.ms", "3000"};
        try (var committer = producer(name + "-commit", brief); var sender = producer(name + "-send", brief)) {
            begin(committer, name, "expired", 0);
            begin(sender, name, "expired", 1);
            Outcome.line(name + ".described", text(await(name + "-commit", TransactionState.COMPLETE_ABORT)));
            await(name + "-send", TransactionState.COMPLETE_ABORT);
            read(name, name, 2);
            attempt(name + ".commit", committer::commitTransaction);
            attempt(name + ".commit.abort", committer::abortTransaction);
            attempt(name + ".commit.next", () -> begin(committer, name, "next", 0));
            attempt(name + ".send", () -> send(sender, name, "late", 1));
            attempt(name + ".send.abort", sender::abortTransaction);
            attempt(name + ".send.next", () -> begin(sender, name, "next", 1));
        }
    }

    private static void administration(String name) throws Exception {
        Brokers.create(ADMIN, name, 2);
        try (var open = producer(name + "-open"); var done = producer(name + "-done"); var idle = producer(name + "-idle")) {
            begin(done, name, "done", 0);
            done.commitTransaction();
            await(name + "-done", TransactionState.COMPLETE_COMMIT);
            begin(open, name, "open", 0, 1);
            for (String id : List.of("open", "done", "idle")) {
                Outcome.line(name + ".described." + id, text(describe(name + "-" + id)));
            }
            Outcome.of(name + ".producers", () -> producers(new TopicPartition(name, 0)));
            long producerId = describe(name + "-open").producerId();
            list(name, "all", new ListTransactionsOptions());
            list(name, "states", new ListTransactionsOptions().filterStates(List.of(TransactionState.ONGOING, TransactionState.EMPTY)));
            list(name, "producer", new ListTransactionsOptions().filterProducerIds(List.of(producerId)));
            list(name, "any-duration", new ListTransactionsOptions().filterOnDuration(0));
            list(name, "long", new ListTransactionsOptions().filterOnDuration(3_600_000));
            list(name, "pattern", new ListTransactionsOptions().filterOnTransactionalIdPattern(name + "-(open|idle)"));
            list(name, "part-of-a-name", new ListTransactionsOptions().filterOnTransactionalIdPattern("admin"));
            list(name, "broken-pattern", new ListTransactionsOptions().filterOnTransactionalIdPattern("("));
            open.abortTransaction();
        }
    }

    /** An operator writes the abort marker of one partition, without the coordinator. */
    private static void forcedAbort(String name) throws Exception {
        Brokers.create(ADMIN, name, 1);
        TopicPartition partition = new TopicPartition(name, 0);
        try (var producer = producer(name)) {
            begin(producer, name, "committed", 0);
            producer.commitTransaction();
            begin(producer, name, "hanging", 0);
            TransactionDescription open = describe(name);
            int coordinatorEpoch = ADMIN.describeProducers(List.of(partition)).all().get().get(partition).activeProducers().get(0).coordinatorEpoch().orElse(0);
            for (int behind : new int[] {1, 0}) {
                var marker = new AbortTransactionSpec(partition, open.producerId(), (short) (open.producerEpoch() - behind), coordinatorEpoch);
                attempt(name + (behind == 0 ? ".abort" : ".stale-epoch"), () -> ADMIN.abortTransaction(marker).all().get());
            }
            Outcome.of(name + ".producers", () -> producers(partition));
            read(name, name, 1);
            attempt(name + ".abort-by-producer", producer::abortTransaction);
        }
    }

    static KafkaProducer<byte[], byte[]> producer(String id, String... pairs) {
        List<String> settings = new ArrayList<>(List.of("transactional.id", id, "linger.ms", "0", "retry.backoff.ms", "20"));
        settings.addAll(List.of(pairs));
        var producer = Brokers.producer(settings.toArray(String[]::new));
        try {
            producer.initTransactions();
        } catch (RuntimeException error) {
            producer.close();
            throw error;
        }
        return producer;
    }

    static void begin(KafkaProducer<byte[], byte[]> producer, String topic, String value, int... partitions) throws Exception {
        producer.beginTransaction();
        for (int partition : partitions) {
            send(producer, topic, value, partition);
        }
    }

    private static void send(KafkaProducer<byte[], byte[]> producer, String topic, String value, int partition) throws Exception {
        producer.send(new ProducerRecord<>(topic, partition, null, Brokers.bytes(value))).get();
    }

    /** Prints the end offsets and the records before them, at both isolation levels. */
    static void read(String name, String topic, int count) throws Exception {
        List<TopicPartition> partitions = IntStream.range(0, count).mapToObj(index -> new TopicPartition(topic, index)).toList();
        for (String level : List.of("read_committed", "read_uncommitted")) {
            try (var consumer = Brokers.consumer("isolation.level", level, "fetch.max.wait.ms", "20")) {
                consumer.assign(partitions);
                Map<TopicPartition, Long> ends = consumer.endOffsets(partitions);
                List<String> records = new ArrayList<>();
                Outcome.until("the end of " + topic, () -> partitions.stream().allMatch(each -> consumer.position(each) >= ends.get(each)),
                    () -> consumer.poll(Duration.ofMillis(20)).forEach(each -> records.add(each.partition() + "@" + each.offset() + " " + Brokers.text(each.value()))));
                Outcome.line(name + "." + level, Outcome.sorted(records) + " ends " + partitions.stream().map(ends::get).toList());
            }
        }
    }

    /** The offset of the group that has the topic's name. */
    private static String committed(TopicPartition partition, boolean requireStable) throws Exception {
        var options = new ListConsumerGroupOffsetsOptions().requireStable(requireStable);
        Callable<OffsetAndMetadata> ask = () -> ADMIN.listConsumerGroupOffsets(partition.topic(), options).partitionsToOffsetAndMetadata().get().get(partition);
        OffsetAndMetadata[] offset = {ask.call()};
        // The client leaves out an offset that is not stable yet.
        Outcome.until("a stable offset", () -> offset[0] != null || !requireStable, () -> offset[0] = ask.call());
        return offset[0] == null ? "none" : offset[0].offset() + " " + offset[0].metadata();
    }

    @SuppressWarnings("removal")
    private static ConsumerGroupMetadata metadata(String group, int generation, String member) {
        return new ConsumerGroupMetadata(group, generation, member, Optional.empty());
    }

    private static TransactionDescription describe(String id) throws Exception {
        return ADMIN.describeTransactions(List.of(id)).description(id).get();
    }

    static TransactionDescription await(String id, TransactionState state) throws Exception {
        TransactionDescription[] last = {describe(id)};
        Outcome.until(state + " of " + id, () -> last[0].state() == state, () -> {
            Thread.sleep(50);
            last[0] = describe(id);
        });
        return last[0];
    }

    private static String text(TransactionDescription described) {
        return described.state() + " producer epoch " + described.producerEpoch() + " timeout " + described.transactionTimeoutMs()
            + " started " + described.transactionStartTimeMs().isPresent() + " " + Outcome.sorted(described.topicPartitions());
    }

    private static String producers(TopicPartition partition) throws Exception {
        return Outcome.sorted(ADMIN.describeProducers(List.of(partition)).all().get().get(partition).activeProducers().stream()
            .map(state -> "epoch " + state.producerEpoch() + " sequence " + state.lastSequence() + " has a marker " + state.coordinatorEpoch().isPresent()
                + " open at " + state.currentTransactionStartOffset()).toList());
    }

    private static void list(String name, String filter, ListTransactionsOptions options) {
        attempt(name + ".listed." + filter, () -> Outcome.line(name + ".listed." + filter, Outcome.sorted(ADMIN.listTransactions(options).all().get().stream()
            .filter(listing -> listing.transactionalId().startsWith(name)).map(listing -> listing.transactionalId() + " " + listing.state()).toList())));
    }

    /** Prints `ok`, or the error and its cause without producer ids, broker ids and coordinator epochs. */
    private static void attempt(String name, Outcome.Body body) {
        try {
            body.run();
            Outcome.line(name, "ok");
        } catch (Exception error) {
            Throwable cause = error instanceof ExecutionException ? null : error.getCause();
            String text = Outcome.error(error) + (cause == null ? "" : " caused by " + cause.getClass().getSimpleName());
            Outcome.line(name, text.replaceAll("(?i)(producer ?id[= ]|producer |broker |coordinatorEpoch=)[0-9]+", "$1N"));
        }
    }
}
