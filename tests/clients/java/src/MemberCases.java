import java.util.List;
import java.util.Map;
import java.util.Set;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.ConsumerGroupDescription;
import org.apache.kafka.clients.admin.NewPartitions;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;

/** Members of the consumer protocol: commits, expressions, assignors, static members, topics that change. */
final class MemberCases {
    private static final Admin ADMIN = ConsumerProtocol.ADMIN;
    private static final String INSTANCE = "group.instance.id";
    private static final String ASSIGNOR = "group.remote.assignor";

    private MemberCases() {
    }

    static void consume() throws Exception {
        String name = "kip848-consume";
        TopicPartition partition = new TopicPartition(name, 0);
        Brokers.create(ADMIN, name, 1);
        try (var producer = Brokers.producer()) {
            for (int index = 0; index < 20; index++) {
                producer.send(new ProducerRecord<>(name, Brokers.bytes("v" + index)));
            }
        }
        try (var consumer = Brokers.consumer("group.id", name, "group.protocol", "consumer")) {
            consumer.subscribe(List.of(name));
            Outcome.line("consume.read", Brokers.poll(consumer, 20).stream().map(record -> Brokers.text(record.value())).toList());
            consumer.commitSync(Map.of(partition, new OffsetAndMetadata(15, "note")));
            Outcome.line("consume.committed", consumer.committed(Set.of(partition)));
        }
        try (var consumer = Brokers.consumer("group.id", name, "group.protocol", "consumer", "enable.auto.commit", "true")) {
            consumer.subscribe(List.of(name));
            Outcome.line("consume.resumed", Brokers.poll(consumer, 5).stream().map(record -> record.offset()).toList());
        }
        Outcome.line("consume.committed-on-close", ADMIN.listConsumerGroupOffsets(name).partitionsToOffsetAndMetadata().get().get(partition).offset());
    }

    /**
     * Kafka resolves the expressions of a group at most every ten seconds, so this section waits for one change only. The driver `heartbeats` deletes a
     * matching topic: the Java client may then throw in its network thread, and never ask for metadata again.
     */
    static void patterns() throws Exception {
        for (String topic : List.of("kip848-match-1", "kip848-match-1-and-more", "not-kip848-match-1")) {
            Brokers.create(ADMIN, topic, 2);
        }
        Ledger ledger = new Ledger();
        try (Member first = new Member(ledger, "kip848-patterns", "a").matching("kip848-match-\\d+")) {
            Member.settle(2, first);
            Outcome.line("patterns.whole-names", Outcome.sorted(first.owned()));
            Brokers.create(ADMIN, "kip848-match-2", 2);
            Member.settle(4, first);
            Outcome.line("patterns.later", Outcome.sorted(first.owned()));
            try (Member second = new Member(ledger, "kip848-patterns", "b").matching("kip848-match-\\d+")) {
                Member.settle(2, first, second);
                Outcome.line("patterns.faults", ledger.faults());
            }
        }
    }

    static void brokenPattern() throws Exception {
        try (Member member = new Member(new Ledger(), "kip848-broken", "a").matching("kip848-(")) {
            Outcome.line("patterns.broken.end", member.end());
        }
    }

    /** Two static members stop. The later one has the broker's session and expires, while the earlier one has the long session of its group. */
    static void sessionOfTheGroup() throws Exception {
        String topic = "kip848-session";
        ConsumerProtocol.createWithLongSession("kip848-session-long", topic, 1);
        try (Member brief = new Member(new Ledger(), "kip848-session-short", "a", INSTANCE, "a").reading(topic);
             Member patient = new Member(new Ledger(), "kip848-session-long", "a", INSTANCE, "a").reading(topic)) {
            Member.settle(1, brief, patient);
        }
        ConsumerProtocol.stable("kip848-session-short", 0);
        Outcome.line("session.members", ConsumerProtocol.describe("kip848-session-long").members().size());
    }

    static void assignors() throws Exception {
        String[] topics = {"kip848-left", "kip848-right"};
        for (String topic : topics) {
            Brokers.create(ADMIN, topic, 3);
        }
        // The range assignor sorts static members by their instance ids, and gives a member the same partitions of each topic.
        Ledger ranges = new Ledger();
        try (Member first = new Member(ranges, "kip848-range", "a", ASSIGNOR, "range", INSTANCE, "a").reading(topics)) {
            Member.settle(6, first);
            try (Member second = new Member(ranges, "kip848-range", "b", ASSIGNOR, "range", INSTANCE, "b").reading(topics)) {
                Member.await("ranges", () -> first.owned().size() == 4 && second.owned().size() == 2, first, second);
                Outcome.line("assignors.range", ConsumerProtocol.stable("kip848-range", 2).partitionAssignor() + " " + Outcome.sorted(first.owned()) + " " + Outcome.sorted(second.owned()));
            }
        }
        Ledger shares = new Ledger();
        try (Member first = new Member(shares, "kip848-uniform", "a", ASSIGNOR, "uniform").reading(topics)) {
            Member.settle(6, first);
            try (Member second = new Member(shares, "kip848-uniform", "b").reading(topics)) {
                Member.settle(3, first, second);
                Outcome.line("assignors.uniform", ConsumerProtocol.stable("kip848-uniform", 2).partitionAssignor() + ", moved " + first.revoked());
            }
            Member.settle(6, first);
            // Only one even assignment exists for these subscriptions.
            try (Member narrow = new Member(shares, "kip848-uniform", "c").reading(topics[0])) {
                Member.settle(3, first, narrow);
                Outcome.line("assignors.uniform.different-topics", Outcome.sorted(first.owned()) + " " + Outcome.sorted(narrow.owned()));
            }
        }
        Outcome.line("assignors.faults", ranges.faults() + " " + shares.faults());
        try (Member member = new Member(new Ledger(), "kip848-no-assignor", "a", ASSIGNOR, "no-such").reading(topics)) {
            Outcome.line("assignors.unknown", member.end());
        }
    }

    static void staticMembers() throws Exception {
        String name = "kip848-static";
        ConsumerProtocol.createWithLongSession(name, name, 4);
        Ledger ledger = new Ledger();
        try (Member stays = new Member(ledger, name, "a", INSTANCE, "a").reading(name)) {
            Member.settle(4, stays);
            Set<TopicPartition> before;
            ConsumerGroupDescription settled;
            try (Member restarts = new Member(ledger, name, "b", INSTANCE, "b").reading(name)) {
                Member.settle(2, stays, restarts);
                settled = ConsumerProtocol.stable(name, 2);
                before = restarts.owned();
                try (Member twin = new Member(ledger, name, "twin", INSTANCE, "b").reading(name)) {
                    Outcome.line("static.twin", twin.end().replaceAll("(?<![\\w-])[\\w-]{22}(?![\\w-])", "ID"));
                }
            }
            int revoked = stays.revoked();
            try (Member again = new Member(ledger, name, "b", INSTANCE, "b").reading(name)) {
                Member.settle(2, stays, again);
                Outcome.line("static.restarted", "same partitions " + before.equals(again.owned()) + ", the other member gave up " + (stays.revoked() - revoked)
                    + ", same epoch " + settled.groupEpoch().equals(ConsumerProtocol.stable(name, 2).groupEpoch()) + ", faults " + ledger.faults());
            }
        }
    }

    static void changedTopics() throws Exception {
        Brokers.create(ADMIN, "kip848-grows", 1);
        try (Member member = new Member(new Ledger(), "kip848-topics", "a").reading("kip848-grows", "kip848-passes")) {
            Member.settle(1, member);
            ADMIN.createPartitions(Map.of("kip848-grows", NewPartitions.increaseTo(3))).all().get();
            Member.settle(3, member);
            Outcome.line("topics.grown", Outcome.sorted(member.owned()));
            Brokers.create(ADMIN, "kip848-passes", 2);
            Member.settle(5, member);
            Outcome.line("topics.created", Outcome.sorted(member.owned()));
            ADMIN.deleteTopics(List.of("kip848-passes")).all().get();
            Member.settle(3, member);
            Outcome.line("topics.deleted", Outcome.sorted(member.owned()) + ", gave up " + member.revoked());
        }
    }
}
