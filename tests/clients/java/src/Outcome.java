import java.io.PrintStream;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Collection;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;
import java.util.function.BooleanSupplier;
import java.util.function.Predicate;
import java.util.stream.Collectors;

/** Prints outcome lines: `case = outcome`, free of ports, times and random ids. */
final class Outcome {
    private static final long PATIENCE_MS = 60_000;
    private static final long MAX_LOCK_WAIT_MS = 180_000;
    // The streams of the driver itself: a tool in another thread may have replaced those of System.
    private static final PrintStream OUT = System.out;
    private static final PrintStream ERR = System.err;

    private Outcome() {
    }

    static synchronized void line(String name, Object outcome) {
        OUT.println(name + " = " + String.valueOf(outcome).replace("\n", "\\n"));
        OUT.flush();
    }

    /** Runs the body; its result or its error is the outcome. */
    static void of(String name, Callable<?> body) {
        try {
            line(name, body.call());
        } catch (Throwable error) {
            line(name, error(error));
        }
    }

    /** Runs a section that prints its own lines; an error ends it and is printed as its outcome. */
    static void section(String name, Body body) {
        long started = System.currentTimeMillis();
        try {
            body.run();
            line(name, "done");
        } catch (Throwable error) {
            error.printStackTrace(ERR);
            line(name, error(error));
        }
        ERR.println(name + " took " + (System.currentTimeMillis() - started) + " ms");
    }

    static String error(Throwable error) {
        Throwable cause = error;
        while ((cause instanceof ExecutionException || cause instanceof CompletionException) && cause.getCause() != null) {
            cause = cause.getCause();
        }
        return cause.getClass().getSimpleName() + ": " + plain(String.valueOf(cause.getMessage()));
    }

    /** Replaces the parts of a text that differ from run to run. */
    static String plain(String text) {
        return text.replace(System.getenv("DATA_DIR"), "DATA").replaceAll("127\\.0\\.0\\.1:[0-9]+", "HOST:PORT")
            .replaceAll("127\\.0\\.0\\.1", "HOST")
            .replaceAll("[0-9]+ ?ms\\b", "N ms")
            .replaceAll("localhost:[0-9]+", "HOST:PORT")
            .replaceAll("-[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}", "-UUID");
    }

    /** Waits until the condition holds; `step` runs before each further check. */
    static void until(String what, BooleanSupplier condition, Body step) throws Exception {
        long deadline = System.currentTimeMillis() + PATIENCE_MS;
        while (!condition.getAsBoolean()) {
            if (System.currentTimeMillis() > deadline) {
                throw new IllegalStateException("never came: " + what);
            }
            step.run();
        }
    }

    /** Asks until the answer fits, and returns that answer. */
    static <T> T eventually(String what, Callable<T> ask, Predicate<T> fits) throws Exception {
        long deadline = System.currentTimeMillis() + PATIENCE_MS;
        T answer = ask.call();
        while (!fits.test(answer)) {
            if (System.currentTimeMillis() > deadline) {
                throw new IllegalStateException("never came: " + what + "; the last answer was " + answer);
            }
            Thread.sleep(50);
            answer = ask.call();
        }
        return answer;
    }

    /** Holds back the suite's restarts: without idempotence, a change of leader can double or lose records, in Kafka too. */
    static void withoutRestartsIf(boolean needed, Body body) throws Exception {
        String lock = System.getenv("RESTART_LOCK");
        if (!needed || lock == null) {
            body.run();
            return;
        }
        long deadline = System.currentTimeMillis() + MAX_LOCK_WAIT_MS;
        while (true) {
            try {
                Files.createDirectory(Path.of(lock));
                break;
            } catch (FileAlreadyExistsException held) {
                if (System.currentTimeMillis() > deadline) {
                    throw held;
                }
                Thread.sleep(20);
            }
        }
        try {
            body.run();
        } finally {
            Files.delete(Path.of(lock));
        }
    }

    static String sorted(Collection<?> values) {
        return values.stream().map(String::valueOf).sorted().collect(Collectors.joining(", ", "[", "]"));
    }

    static String sorted(Map<?, ?> values) {
        TreeMap<String, String> byText = new TreeMap<>();
        values.forEach((key, value) -> byText.put(String.valueOf(key), String.valueOf(value)));
        return byText.toString();
    }

    static String digest(byte[] bytes) {
        return bytes == null ? "null" : bytes.length + " bytes " + Integer.toHexString(Arrays.hashCode(bytes));
    }

    interface Body {
        void run() throws Exception;
    }
}
