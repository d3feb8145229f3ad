import org.apache.kafka.common.GroupState;
import org.apache.kafka.common.GroupType;

/** Members come and go under traffic: in a group of the consumer protocol, and in one that changes its protocol and changes it back. */
final class HandoverCases {
    private static final int PARTITIONS = 6;

    private HandoverCases() {
    }

    static void handover() throws Exception {
        String name = "kip848-handover";
        Brokers.create(ConsumerProtocol.ADMIN, name, PARTITIONS);
        Ledger ledger = new Ledger();
        try (Traffic traffic = new Traffic(name, PARTITIONS); Member first = new Member(ledger, name, "a").reading(name)) {
            share(traffic, ledger, first);
            try (Member second = new Member(ledger, name, "b").reading(name)) {
                share(traffic, ledger, first, second);
                try (Member third = new Member(ledger, name, "c").reading(name)) {
                    share(traffic, ledger, first, second, third);
                    Outcome.line("handover.moved", first.revoked() + " " + second.revoked() + " " + third.revoked());
                    first.close();
                    share(traffic, ledger, second, third);
                }
                share(traffic, ledger, second);
                traffic.drain(ledger);
            }
        }
        Outcome.line("handover.faults", ledger.faults());
        Outcome.line("handover.repeats", "read twice " + ledger.repeats());
    }

    /** A classic member's commit may be refused during a rebalance, so records may be read twice here; committed ones may not. */
    static void migration(String kind, String assignor) throws Exception {
        String name = "kip848-" + kind;
        Brokers.create(ConsumerProtocol.ADMIN, name, PARTITIONS);
        Ledger ledger = new Ledger();
        try (Traffic traffic = new Traffic(name, PARTITIONS); Member oldest = Member.classic(ledger, name, "a", assignor).reading(name)) {
            share(traffic, ledger, oldest);
            try (Member old = Member.classic(ledger, name, "b", assignor).reading(name)) {
                share(traffic, ledger, oldest, old);
                Outcome.line(kind + ".classic", members(name, GroupType.CLASSIC, 2));
                try (Member upgraded = new Member(ledger, name, "c").reading(name)) {
                    share(traffic, ledger, oldest, old, upgraded);
                    Outcome.line(kind + ".mixed", members(name, GroupType.CONSUMER, 3));
                    oldest.close();
                    old.close();
                    share(traffic, ledger, upgraded);
                    Outcome.line(kind + ".upgraded", members(name, GroupType.CONSUMER, 1));
                    try (Member back = Member.classic(ledger, name, "d", assignor).reading(name)) {
                        share(traffic, ledger, upgraded, back);
                        Outcome.line(kind + ".mixed-again", members(name, GroupType.CONSUMER, 2));
                        upgraded.close();
                        share(traffic, ledger, back);
                        Outcome.line(kind + ".downgraded", members(name, GroupType.CLASSIC, 1));
                        traffic.drain(ledger);
                    }
                }
            }
        }
        Outcome.line(kind + ".faults", ledger.faults());
    }

    /** Waits until the members have equal shares, and read. */
    private static void share(Traffic traffic, Ledger ledger, Member... members) throws Exception {
        Member.settle(PARTITIONS / members.length, members);
        traffic.awaitProgress(ledger);
    }

    private static String members(String group, GroupType type, int count) throws Exception {
        var described = ConsumerProtocol.await(group, now -> now.type() == type && now.groupState() == GroupState.STABLE && now.members().size() == count
            && now.members().stream().allMatch(member -> member.assignment().topicPartitions().size() == PARTITIONS / count));
        return described.partitionAssignor() + " " + Outcome.sorted(described.members().stream().map(member -> member.clientId() + " upgraded " + member.upgraded()).toList());
    }
}
