import java.util.List;
import java.util.Objects;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.StreamsGroupDescription;
import org.apache.kafka.clients.admin.StreamsGroupMemberAssignment.TaskIds;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.GroupState;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.streams.KafkaStreams.State;

/**
 * The clients suite's driver for Kafka Streams with `group.protocol=streams` (KIP-1071), and for Apache Kafka's tool for its groups. Which instance
 * gets which task is each broker's choice, and is not compared. The suite `frameworks` adds faults.
 */
public final class StreamsProtocol extends ToolCalls {
    private static final String NAME = "kip1071-counts";
    /** Keys of both partitions of the store. */
    private static final List<String> KEYS = List.of("a", "b", "c", "d");
    private static final Main GROUPS = org.apache.kafka.tools.streams.StreamsGroupCommand::main;
    private static final Admin ADMIN = Brokers.admin();
    private static final KafkaProducer<byte[], byte[]> PRODUCER = Brokers.producer();

    private StreamsProtocol() {
    }

    public static void main(String[] arguments) throws Exception {
        takeExits();
        Sections.start("counts", StreamsProtocol::counts);
        Sections.start("shutdown", StreamsProtocol::lateTopicAndShutdown);
        Sections.finish();
    }

    private static void counts() throws Exception {
        Brokers.configure(ADMIN, new ConfigResource(ConfigResource.Type.GROUP, NAME), "streams.num.standby.replicas", "1");
        Brokers.create(ADMIN, NAME, 2);
        try (StreamsInstance first = new StreamsInstance(NAME, "first", true)) {
            try (StreamsInstance second = new StreamsInstance(NAME, "second", true)) {
                send(NAME, KEYS);
                awaitGroup(NAME);
                Outcome.line("counts.tasks", Outcome.eventually("equal shares", () -> tasks(NAME), "Stable [2+1, 2+1]"::equals));
                for (String key : KEYS) {
                    Outcome.line("counts.query." + key, query(key, first, second));
                }
                Outcome.line("counts.topology", describe(NAME).subtopologies().stream().map(String::valueOf).sorted().toList());
                internalTopics();
            }
            send(NAME, KEYS);
            Outcome.line("counts.alone", Outcome.eventually("all tasks", () -> tasks(NAME), "Stable [4+0]"::equals));
            for (String key : KEYS) {
                Outcome.line("counts.alone." + key, Outcome.eventually("the count", () -> first.count(key, false), count -> count != null && count > 1));
            }
            toolsAtMembers();
        }
        Outcome.eventually("an empty group", () -> describe(NAME).groupState(), GroupState.EMPTY::equals);
        toolsAtEmptyGroup();
    }

    /** Asks as an application does: both instances name the same hosts, and the count is at the active task and at its standby. */
    private static String query(String key, StreamsInstance first, StreamsInstance second) throws Exception {
        var hosts = Outcome.eventually("the hosts of " + key, () -> List.of(first.hostsOf(key), second.hostsOf(key)),
            both -> both.get(0).equals(both.get(1)) && both.get(0).standbyHosts().size() == 1).get(0);
        StreamsInstance active = hosts.activeHost().host().equals(first.host) ? first : second;
        StreamsInstance standby = hosts.standbyHosts().iterator().next().host().equals(first.host) ? first : second;
        return "partition " + hosts.partition() + (active == standby ? ", one host" : ", two hosts")
            + ", active " + Outcome.eventually("the count", () -> active.count(key, false), Objects::nonNull)
            + ", standby " + Outcome.eventually("its copy", () -> standby.count(key, true), Objects::nonNull);
    }

    private static void internalTopics() throws Exception {
        for (String topic : List.of(NAME + "-counts-changelog", NAME + "-counts-repartition")) {
            int partitions = ADMIN.describeTopics(List.of(topic)).allTopicNames().get().get(topic).partitions().size();
            var resource = new ConfigResource(ConfigResource.Type.TOPIC, topic);
            var configs = ADMIN.describeConfigs(List.of(resource)).all().get().get(resource).entries().stream()
                .filter(entry -> entry.source().name().equals("DYNAMIC_TOPIC_CONFIG")).map(entry -> entry.name() + "=" + entry.value());
            Outcome.line("counts.topic." + topic, partitions + " " + Outcome.sorted(configs.toList()));
        }
    }

    private static void toolsAtMembers() {
        Plain own = line -> line.startsWith(NAME) ? line : null;
        tool("tools.list", own, GROUPS, with("--list", "--state", "stable"));
        tool("tools.groups", own, org.apache.kafka.tools.GroupsCommand::main, with("--list", "--streams"));
        tool("tools.state", GROUPS, with("--describe", "--group", NAME, "--state"));
        tool("tools.members", line -> withoutIds(line.replaceAll("[0-9a-f-]{36}", "UUID")), GROUPS, with("--describe", "--group", NAME, "--members"));
        tool("tools.delete.not-empty", GROUPS, with("--delete", "--group", NAME));
    }

    private static void toolsAtEmptyGroup() throws Exception {
        tool("tools.reset", GROUPS, with("--reset-offsets", "--group", NAME, "--input-topic", NAME, "--to-earliest", "--execute"));
        tool("tools.delete-offsets", GROUPS, with("--delete-offsets", "--group", NAME, "--input-topic", NAME));
        tool("tools.delete", GROUPS, with("--delete", "--group", NAME, "--delete-all-internal-topics"));
        Outcome.of("tools.deleted", () -> describe(NAME));
    }

    /**
     * The application waits for its input topic, which Apache Kafka allows only to instances without an endpoint. Then one instance fails, and the
     * broker tells the other to shut down.
     */
    private static void lateTopicAndShutdown() throws Exception {
        String name = "kip1071-shutdown";
        var group = new ConfigResource(ConfigResource.Type.GROUP, name);
        // Kafka Streams waits only two heartbeat intervals for its input.
        Brokers.configure(ADMIN, group, "streams.heartbeat.interval.ms", "10000");
        try (StreamsInstance one = new StreamsInstance(name, "one", false)) {
            awaitGroup(name);
            Outcome.line("shutdown.without-input", tasks(name));
            Brokers.create(ADMIN, name, 1);
            Brokers.configure(ADMIN, group, "streams.heartbeat.interval.ms", "300");
            one.await(State.RUNNING);
            try (StreamsInstance other = new StreamsInstance(name, "other", false)) {
                Outcome.line("shutdown.with-input", Outcome.eventually("equal shares", () -> tasks(name), "Stable [1+0, 1+0]"::equals));
                send(name, List.of("fail"));
                Outcome.line("shutdown.states", List.of(one.await(State.ERROR), other.await(State.ERROR)));
            }
        }
    }

    private static void send(String topic, List<String> keys) throws Exception {
        for (String key : keys) {
            PRODUCER.send(new ProducerRecord<>(topic, Brokers.bytes(key), Brokers.bytes("counted"))).get();
        }
    }

    private static void awaitGroup(String name) throws Exception {
        Outcome.eventually("the group", () -> ADMIN.listGroups().all().get(), all -> all.stream().anyMatch(group -> group.groupId().equals(name)));
    }

    private static StreamsGroupDescription describe(String group) throws Exception {
        return ADMIN.describeStreamsGroups(List.of(group)).describedGroups().get(group).get();
    }

    /** The state of the group, and `ACTIVE+STANDBY` for the numbers of each member's tasks. */
    private static String tasks(String group) throws Exception {
        StreamsGroupDescription described = describe(group);
        return described.groupState() + " " + Outcome.sorted(described.members().stream()
            .map(member -> count(member.assignment().activeTasks()) + "+" + count(member.assignment().standbyTasks())).toList());
    }

    private static int count(List<TaskIds> tasks) {
        return tasks.stream().mapToInt(ids -> ids.partitions().size()).sum();
    }
}
