import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.ConsumerGroupDescription;
import org.apache.kafka.clients.admin.ListGroupsOptions;
import org.apache.kafka.clients.admin.MemberToRemove;
import org.apache.kafka.clients.admin.RemoveMembersFromConsumerGroupOptions;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.common.GroupState;
import org.apache.kafka.common.GroupType;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.UnknownTopicOrPartitionException;

/** Admin calls for a group of the consumer protocol, with members and without. */
final class AdminConsumerGroupCases {
    private static final Admin ADMIN = ConsumerProtocol.ADMIN;
    private static final String NAME = "kip848-admin";
    private static final TopicPartition READ = new TopicPartition(NAME, 0);
    private static final TopicPartition UNREAD = new TopicPartition(NAME + "-unread", 0);

    private AdminConsumerGroupCases() {
    }

    static void run() throws Exception {
        ConsumerProtocol.createWithLongSession(NAME, NAME, 2);
        Brokers.create(ADMIN, UNREAD.topic(), 1);
        // The offsets make a classic group, which the first member takes over.
        Outcome.of("admin.alter-offsets.new", () -> alterInNewTopics(Map.of(READ, new OffsetAndMetadata(0), UNREAD, new OffsetAndMetadata(7, "seven"))));
        try (Member member = new Member(new Ledger(), NAME, "a", "group.instance.id", "instance", "client.rack", "rack").reading(NAME)) {
            Member.settle(2, member);
            live();
        }
        // The static member has stopped, and keeps its partitions until it is removed.
        Outcome.of("admin.remove.unknown", () -> remove("stranger"));
        Outcome.of("admin.remove", () -> remove("instance"));
        empty();
    }

    private static void live() {
        Outcome.of("admin.describe", () -> plain(ConsumerProtocol.stable(NAME, 1)));
        Outcome.of("admin.describe.as-classic", () -> ADMIN.describeClassicGroups(List.of(NAME)).all().get());
        Outcome.of("admin.list", () -> list(new ListGroupsOptions()));
        for (GroupType type : List.of(GroupType.CONSUMER, GroupType.CLASSIC)) {
            Outcome.of("admin.list." + type, () -> list(new ListGroupsOptions().withTypes(Set.of(type))));
        }
        for (GroupState state : List.of(GroupState.STABLE, GroupState.RECONCILING, GroupState.EMPTY)) {
            Outcome.of("admin.list." + state, () -> list(new ListGroupsOptions().inGroupStates(Set.of(state))));
        }
        Outcome.of("admin.alter-offsets.live", () -> alter(Map.of(READ, new OffsetAndMetadata(1))));
        Outcome.of("admin.delete-offsets.read", () -> deleteOffset(READ));
        Outcome.of("admin.delete-offsets.unread", () -> deleteOffset(UNREAD));
        Outcome.of("admin.delete.live", () -> ADMIN.deleteConsumerGroups(List.of(NAME)).all().get());
    }

    private static void empty() {
        Outcome.of("admin.describe.empty", () -> plain(ConsumerProtocol.stable(NAME, 0)));
        Outcome.of("admin.list.now-empty", () -> list(new ListGroupsOptions().inGroupStates(Set.of(GroupState.EMPTY))));
        Outcome.of("admin.alter-offsets", () -> alter(Map.of(UNREAD, new OffsetAndMetadata(3, "three"))));
        Outcome.of("admin.delete-offsets", () -> deleteOffset(READ));
        Outcome.of("admin.delete", () -> ADMIN.deleteConsumerGroups(List.of(NAME)).all().get());
        Outcome.of("admin.offsets.deleted", AdminConsumerGroupCases::offsets);
        Outcome.of("admin.describe.deleted", () -> plain(ConsumerProtocol.describe(NAME)));
    }

    private static String plain(ConsumerGroupDescription group) {
        return group.type() + " " + group.groupState() + " simple " + group.isSimpleConsumerGroup() + " assignor " + group.partitionAssignor() + " members "
            + group.members().stream().map(member -> member.clientId() + "/" + member.groupInstanceId() + "/" + member.rackId() + "/" + member.host() + "/"
                + Brokers.partitions(member.assignment().topicPartitions()) + "/" + member.targetAssignment().map(target -> Brokers.partitions(target.topicPartitions()))
                + " in the group's epoch " + member.memberEpoch().equals(group.groupEpoch())).toList();
    }

    private static String list(ListGroupsOptions options) throws Exception {
        return Outcome.sorted(ADMIN.listGroups(options).all().get().stream().filter(group -> group.groupId().equals(NAME))
            .map(group -> group.type() + " " + group.protocol() + " " + group.groupState()).toList());
    }

    private static String offsets() throws Exception {
        return Outcome.sorted(ADMIN.listConsumerGroupOffsets(NAME).partitionsToOffsetAndMetadata().get());
    }

    private static String alter(Map<TopicPartition, OffsetAndMetadata> offsets) throws Exception {
        ADMIN.alterConsumerGroupOffsets(NAME, offsets).all().get();
        return offsets();
    }

    /** The coordinator may learn of a topic later than the broker that has described it. */
    private static String alterInNewTopics(Map<TopicPartition, OffsetAndMetadata> offsets) throws Exception {
        return Outcome.eventually("a coordinator that knows the topics", () -> {
            try {
                return alter(offsets);
            } catch (ExecutionException error) {
                if (error.getCause() instanceof UnknownTopicOrPartitionException) {
                    return null;
                }
                throw error;
            }
        }, Objects::nonNull);
    }

    private static String deleteOffset(TopicPartition partition) throws Exception {
        ADMIN.deleteConsumerGroupOffsets(NAME, Set.of(partition)).all().get();
        return offsets();
    }

    private static int remove(String instance) throws Exception {
        ADMIN.removeMembersFromConsumerGroup(NAME, new RemoveMembersFromConsumerGroupOptions(List.of(new MemberToRemove(instance)))).all().get();
        return ConsumerProtocol.describe(NAME).members().size();
    }
}
