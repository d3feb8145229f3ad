import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.TransactionState;
import org.apache.kafka.clients.producer.ProducerRecord;

/** `kafka-transactions.sh` at an open transaction, and the dump tool at the records which transactions leave. */
final class TransactionTools extends ToolCalls {
    private static final String NAME = "txn-tools";
    private static final String COMPLETE_ABORT = "CompleteAbort";
    private static final Path DATA = Path.of(System.getenv("DATA_DIR"));

    private TransactionTools() {
    }

    static void run() throws Exception {
        try (Admin admin = Brokers.admin()) {
            Brokers.create(admin, NAME, 1);
        }
        try (var producer = TransactionCases.producer(NAME)) {
            TransactionCases.begin(producer, NAME, "committed", 0);
            producer.commitTransaction();
            TransactionCases.begin(producer, NAME, "aborted", 0);
            describe();
            producer.abortTransaction();
        }
        TransactionCases.await(NAME, TransactionState.COMPLETE_ABORT);
        dump("kafka-dump-log.transaction-state", "__transaction_state-" + Math.abs(NAME.hashCode()) % 2, COMPLETE_ABORT,
            TransactionTools::state, "--transaction-log-decoder");
        dump("kafka-dump-log.markers", NAME + "-0", "ABORT",
            line -> line.startsWith("|") || line.startsWith("baseOffset") ? line.replaceAll("(producerId|CreateTime|crc|coordinatorEpoch): [0-9]+", "$1: N") : null,
            "--print-data-log");
        abort("txn-hanging");
    }

    /** A committed record and its marker have the offsets 0 and 1, so the open transaction begins at 2. */
    private static void abort(String name) throws Exception {
        Main main = org.apache.kafka.tools.TransactionsCommand::main;
        try (Admin admin = Brokers.admin()) {
            Brokers.create(admin, name, 1);
        }
        try (var producer = TransactionCases.producer(name); var plain = Brokers.producer()) {
            TransactionCases.begin(producer, name, "committed", 0);
            producer.commitTransaction();
            TransactionCases.begin(producer, name, "hanging", 0);
            plain.send(new ProducerRecord<>(name, 0, null, Brokers.bytes("behind"))).get();
            tool("kafka-transactions.abort-wrong-offset", main, with("abort", "--topic", name, "--partition", "0", "--start-offset", "0"));
            TransactionCases.read("kafka-transactions.before-abort", name, 1);
            tool("kafka-transactions.abort", main, with("abort", "--topic", name, "--partition", "0", "--start-offset", "2"));
            TransactionCases.read("kafka-transactions.after-abort", name, 1);
            producer.abortTransaction();
        }
    }

    private static void describe() {
        Main main = org.apache.kafka.tools.TransactionsCommand::main;
        tool("kafka-transactions.list", line -> line.startsWith(NAME) || line.startsWith("TransactionalId") ? without(line, 1, 2) : null, main, with("list"));
        tool("kafka-transactions.describe", line -> without(line, 0, 2, 6, 7), main, with("describe", "--transactional-id", NAME));
        tool("kafka-transactions.describe-unknown", main, with("describe", "--transactional-id", NAME + "-unknown"));
        tool("kafka-transactions.describe-producers", line -> without(line, 0, 2, 4), main, with("describe-producers", "--topic", NAME, "--partition", "0"));
        // Without a timeout every open transaction is a candidate, and the tool asks its coordinator.
        tool("kafka-transactions.find-hanging", main, with("find-hanging", "--topic", NAME, "--max-transaction-timeout", "0"));
    }

    /** The key and value of a state record. Kafka repeats the producer id as the previous one where there was no other; Weir leaves that field out. */
    private static String state(String line) {
        if (!line.contains(NAME)) {
            return null;
        }
        return line.replaceAll("^.*? key: ", "").replaceAll("(\"producerId\":([0-9]+),)\"previousProducerId\":\\2,", "$1")
            .replaceAll("(\"(producerId|\\w+TimestampMs)\":)[0-9]+", "$1N");
    }

    /** Replaces the numbers in those columns of a table that hold ids and times. */
    private static String without(String line, int... columns) {
        String[] cells = line.split("\\s+");
        for (int column : columns) {
            if (column < cells.length) {
                cells[column] = cells[column].replaceAll("^[0-9]+$", "N");
            }
        }
        return String.join(" ", cells);
    }

    /** The log may be that of a follower, so the tool reads it until a line contains `last`. */
    private static void dump(String name, String partition, String last, Plain plain, String option) throws Exception {
        List<String> records = new ArrayList<>();
        Outcome.until("the last record of " + partition, () -> records.stream().anyMatch(record -> record.contains(last)), () -> {
            try (Stream<Path> files = Files.list(DATA.resolve(partition))) {
                String logs = String.join(",", files.map(Path::toString).filter(file -> file.endsWith(".log")).sorted().toList());
                records.clear();
                records.addAll(lines(name, "", plain, org.apache.kafka.tools.DumpLogSegments::main, "--files", logs, option));
            }
        });
        for (int index = 0; index < records.size(); index++) {
            Outcome.line(name + "." + index, records.get(index));
        }
    }
}
