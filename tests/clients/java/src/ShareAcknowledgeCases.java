import static org.apache.kafka.clients.consumer.AcknowledgeType.ACCEPT;
import static org.apache.kafka.clients.consumer.AcknowledgeType.REJECT;
import static org.apache.kafka.clients.consumer.AcknowledgeType.RELEASE;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.stream.Stream;

/** What becomes of a record that a share consumer accepts, releases or rejects, and how many records it gets at once. */
final class ShareAcknowledgeCases {
    private ShareAcknowledgeCases() {
    }

    /** A commit accepts the records of the last poll, and so does the next poll. */
    static void implicit() throws Exception {
        ShareQueue queue = new ShareQueue("share-implicit");
        queue.send("a", "b", "c");
        try (ShareMember member = queue.join("share.acknowledgement.mode", "implicit")) {
            List<String> confirmed = new CopyOnWriteArrayList<>();
            // The order of these sets differs from one JVM to the next.
            member.consumer.setAcknowledgementCommitCallback((offsets, error) ->
                confirmed.add(offsets.values().stream().map(ofPartition -> Outcome.sorted(ofPartition)).toList() + " " + error));
            var first = member.hold();
            Outcome.line("implicit.first", ShareMember.deliveries(first) + " " + Brokers.text(first.get(0).value()));
            Outcome.line("implicit.lock", member.consumer.acquisitionLockTimeoutMs());
            Outcome.line("implicit.commit", member.commit());
            queue.send("d", "e");
            Outcome.line("implicit.second", ShareMember.deliveries(member.hold()));
            Outcome.until("the second confirmation", () -> confirmed.size() == 2, member::poll);
            Outcome.line("implicit.confirmed", confirmed);
        }
        Outcome.line("implicit.lag", queue.awaitNoLag());
    }

    static void explicit() throws Exception {
        ShareQueue queue = new ShareQueue("share-explicit");
        queue.send("accepted", "released", "rejected", "last");
        var verdicts = Map.of("released#1", RELEASE, "rejected#1", REJECT);
        try (ShareMember member = queue.join()) {
            Outcome.line("explicit.deliveries", member.take(5, delivery -> verdicts.getOrDefault(delivery, ACCEPT)));
            Outcome.line("explicit.next", member.next(queue));
        }
        Outcome.line("explicit.lag", queue.awaitNoLag());
    }

    static void deliveryLimit() throws Exception {
        ShareQueue queue = new ShareQueue("share-delivery-limit");
        queue.send("poison");
        try (ShareMember member = queue.join()) {
            Outcome.line("delivery-limit.deliveries", member.take(5, delivery -> RELEASE));
            Outcome.line("delivery-limit.next", member.next(queue));
        }
        Outcome.line("delivery-limit.lag", queue.awaitNoLag());
    }

    /** By default a member gets whole batches. With `record_limit` it gets no more than it asks for. */
    static void recordLimit() throws Exception {
        for (String mode : List.of("batch_optimized", "record_limit")) {
            ShareQueue queue = new ShareQueue("share-" + mode);
            queue.send("a", "b", "c", "d", "e", "f", "g");
            try (ShareMember member = queue.join("share.acquire.mode", mode, "max.poll.records", "3")) {
                List<List<String>> polls = new ArrayList<>();
                while (polls.stream().mapToInt(List::size).sum() < 7) {
                    polls.add(member.accept(1));
                }
                Outcome.line("record-limit." + mode, polls);
            }
        }
    }

    /** One record is rejected, and one reaches the limit of deliveries. */
    static void deadLetters(String name, boolean copies) throws Exception {
        ShareQueue queue = ShareQueue.withDeadLetters("share-dead-" + name, copies);
        queue.send("accepted", "rejected", "released");
        var verdicts = Map.of("accepted#1", ACCEPT, "rejected#1", REJECT);
        try (ShareMember member = queue.join()) {
            Outcome.line("dead-letters." + name + ".deliveries", member.take(4, delivery -> verdicts.getOrDefault(delivery, RELEASE)));
        }
        for (var letter : Brokers.read("dlq." + queue.name, 2)) {
            var headers = Stream.of(letter.headers().toArray()).map(header -> header.key() + "=" + Brokers.text(header.value()).replaceAll("^\\d{13}$", "TIME")).toList();
            String offset = Brokers.text(letter.headers().lastHeader("__dlq.errors.offset").value());
            Outcome.line("dead-letters." + name + "." + offset, Brokers.text(letter.key()) + ", " + Brokers.text(letter.value()) + ", " + headers);
        }
        Outcome.line("dead-letters." + name + ".lag", queue.awaitNoLag());
    }
}
