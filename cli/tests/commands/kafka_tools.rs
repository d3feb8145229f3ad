//! Kafka's scripts by their names: what they print is what Kafka 4.3 prints, as the suite `clients` records it.

use std::io::Write;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, Stdio};

use weir_protocol::acl::STANDARD_AUTHORISER;

use crate::broker::Broker;
use crate::commands::CommandOutput;
use crate::commands::groups::{broker_with_orders, join};

/// Runs the binary under the name of a script.
pub(crate) fn script(path: &str, line: &str, input: &[u8]) -> CommandOutput {
    let mut command = Command::new(env!("CARGO_BIN_EXE_weir"));
    command.arg0(path).args(line.split_whitespace()).env_remove("WEIR_BOOTSTRAP");
    let mut child =
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("the script starts");
    // A script that reads nothing may have closed its input.
    let _ = child.stdin.take().expect("stdin is piped").write_all(input);
    child.wait_with_output().expect("the script ends").into()
}

impl Broker {
    pub(super) fn script(&self, name: &str, line: &str) -> CommandOutput {
        script(&format!("/opt/kafka/bin/{name}.sh"), &format!("--bootstrap-server {} {line}", self.address()), b"")
    }
}

/// An output whose status is not zero, as Kafka's tool tells its errors.
#[track_caller]
fn refused(output: &CommandOutput, said: &str) {
    assert_eq!((output.code, output.out.as_str()), (Some(1), said), "{output:?}");
}

#[test]
fn topics_are_managed_in_the_words_of_kafka() {
    let broker = Broker::start();
    let topics = |line: &str| broker.script("kafka-topics", line);
    topics("--list").printed("\n");
    topics("--create --topic orders --partitions 2 --config retention.ms=60000").printed("Created topic orders.\n");
    topics("--create --topic orders --if-not-exists").printed("");
    refused(
        &topics("--create --topic orders"),
        "Error while executing topic command : Topic 'orders' already exists.\n",
    );
    let dotted = topics("--create --topic orders.eu --replication-factor 1");
    assert!(
        dotted.out.starts_with("WARNING: Due to limitations") && dotted.out.ends_with("Created topic orders.eu.\n")
    );
    topics("--list").printed("orders\norders.eu\n");
    topics("--list --topic orders.+").printed("orders.eu\n");

    let described = topics("-describe --topic orders");
    let lines: Vec<_> = described.out.lines().collect();
    let (start, end) =
        ("Topic: orders\tTopicId: ", "\tPartitionCount: 2\tReplicationFactor: 1\tConfigs: retention.ms=60000");
    assert!(lines[0].starts_with(start) && lines[0].ends_with(end), "{described:?}");
    let partition = "\tTopic: orders\tPartition: 1\tLeader: 1\tReplicas: 1\tIsr: 1\tElr: \tLastKnownElr: ";
    assert_eq!(lines[2], partition);
    topics("--describe --under-replicated-partitions").printed("");

    topics("--alter --topic orders --partitions 3").printed("");
    let offsets = broker.script("kafka-get-offsets", "--topic orders --time earliest");
    offsets.printed("orders:0:0\norders:1:0\norders:2:0\n");
    topics("--delete --topic orders.*").printed("");
    refused(
        &topics("--delete --topic orders"),
        "Error while executing topic command : Topic 'orders' does not exist as expected\n",
    );
    topics("--delete --topic orders --if-exists").printed("");
}

#[test]
fn health_checks_succeed_and_tell_the_brokers() {
    let broker = Broker::start();
    let versions = broker.script("kafka-broker-api-versions", "");
    let first = format!("{} (id: 1 rack: null isFenced: false) -> (\n\tProduce(0): ", broker.address());
    assert!(versions.code == Some(0) && versions.out.starts_with(&first), "{versions:?}");
    let quorum = broker.script("kafka-metadata-quorum", "describe --status");
    assert!(quorum.code == Some(0) && quorum.out.contains("\nLeaderId:               1\n"), "{quorum:?}");
    let id = script("kafka-cluster", &format!("cluster-id --bootstrap-server {}", broker.address()), b"");
    assert!(id.code == Some(0) && id.out.starts_with("Cluster ID: "), "{id:?}");
    script("/usr/local/bin/cub", &format!("kafka-ready -b {} 1 10", broker.address()), b"").printed("");
    let waited = script("cub", &format!("kafka-ready -b {} 2 0", broker.address()), b"");
    waited.failed(1, &["Expected 2 brokers but found only 1."]);
}

#[test]
fn settings_are_shown_and_changed() {
    let broker = Broker::start();
    broker.weir("topic create orders");
    let configs = |line: &str| broker.script("kafka-configs", line);
    let altered = configs(
        "--alter --entity-type topics --entity-name orders --add-config retention.ms=2000,cleanup.policy=[compact,delete]",
    );
    altered.printed("Completed updating config for topic orders.\n");
    configs("--alter --topic orders --delete-config cleanup.policy")
        .printed("Completed updating config for topic orders.\n");
    configs("--describe --topic orders").printed(
        "Dynamic configs for topic orders are:\n  retention.ms=2000 sensitive=false \
         synonyms={DYNAMIC_TOPIC_CONFIG:retention.ms=2000}\n",
    );
    let refused = configs("--alter --topic orders --add-config retention.ms=never");
    refused.failed(1, &["Invalid value never for configuration retention.ms"]);
}

#[test]
fn records_go_through_the_console_tools() {
    let broker = Broker::start();
    let connection = format!("--bootstrap-server {} --topic greetings", broker.address());
    let keyed = format!("{connection} --property parse.key=true --property key.separator=:");
    script("kafka-console-producer", &keyed, b"a:hello\r\nb:world\n").printed("");
    let consumed = broker.script("kafka-console-consumer", "--topic greetings --from-beginning --max-messages 2");
    consumed.printed("hello\nworld\n");
    assert!(consumed.err.ends_with("Processed a total of 2 messages\n"), "{consumed:?}");
    let shown = "--topic greetings --partition 0 --offset 1 --timeout-ms 5000 --property print.key=true --property print.offset=true";
    broker.script("kafka-console-consumer", shown).printed("Offset:1\tb\tworld\n");

    let connection = format!("--bootstrap-server {} --topic notes", broker.address());
    let headers = format!("{connection} --property parse.headers=true --reader-property null.marker=NULL");
    script("kafka-console-producer", &headers, b"a:1,b:2\tNULL\n").printed("");
    let shown = "--topic notes --from-beginning --max-messages 1 --formatter-property print.headers=true";
    broker.script("kafka-console-consumer", shown).printed("a:1,b:2\tnull\n");
}

#[test]
fn the_console_consumer_goes_on_where_its_group_stopped() {
    let broker = broker_with_orders();
    let consume = |line: &str| broker.script("kafka-console-consumer", &format!("--topic orders {line}"));
    let first = consume("--from-beginning --group billing --max-messages 3");
    assert_eq!((first.code, first.out.lines().count()), (Some(0), 3), "{first:?}");
    let second = consume("--from-beginning --consumer-property group.id=billing --timeout-ms 5000");
    let mut all: Vec<_> = first.out.lines().chain(second.out.lines()).collect();
    all.sort_unstable();
    assert_eq!(all, ["a", "b", "c", "d"], "{second:?}");
    assert!(second.err.ends_with("Processed a total of 1 messages\n"), "{second:?}");
    consume("--group billing --timeout-ms 300").printed("");
    consume("--group billing --partition 0").failed(1, &["--group", "--partition"]);
}

#[test]
fn a_group_of_the_console_consumer_stays_where_it_is_without_commits() {
    let broker = broker_with_orders();
    let line =
        "--topic orders --group billing --from-beginning --max-messages 4 --command-property enable.auto.commit=false";
    for _ in 0..2 {
        let read = broker.script("kafka-console-consumer", line);
        assert_eq!((read.code, read.out.lines().count()), (Some(0), 4), "{read:?}");
    }
}

#[test]
fn the_console_consumer_tells_that_it_waits_for_a_topic() {
    let broker = Broker::start_with(&["auto.create.topics.enable=false".to_owned()]);
    let waited = broker.script("kafka-console-consumer", "--topic nowhere --timeout-ms 2000");
    waited.printed("");
    assert!(waited.err.contains("there is no topic nowhere yet"), "{waited:?}");
}

#[test]
fn groups_are_shown_reset_and_deleted_in_the_words_of_kafka() {
    let broker = broker_with_orders();
    let groups = |line: &str| broker.script("kafka-consumer-groups", line);
    groups("--list").printed("");
    let consumed = broker.weir("consume orders --group billing --from earliest -e");
    assert_eq!(consumed.out.lines().count(), 4, "{consumed:?}");
    groups("--list").printed("billing\n");
    groups("--list --state stable,empty").printed(
        "GROUP                     STATE               \n\
         billing                   Empty               \n",
    );

    let described = groups("--describe --group billing");
    described.printed(
        "\n\
         GROUP           TOPIC           PARTITION  CURRENT-OFFSET  LOG-END-OFFSET  LAG             CONSUMER-ID     HOST            CLIENT-ID\n\
         billing         orders          0          3               3               0               -               -               -\n\
         billing         orders          1          1               1               0               -               -               -\n",
    );
    assert_eq!(described.err, "\nConsumer group 'billing' has no active members.\n");
    groups("--describe --group nobody").printed("\nError: Consumer group 'nobody' does not exist.\n");
    groups("--describe").failed(1, &["--group", "`weir group`"]);

    let reset = |line: &str| groups(&format!("--reset-offsets --group billing {line}"));
    reset("--topic orders:0 --shift-by -1 --execute").printed(
        "\n\
         GROUP           TOPIC           PARTITION  NEW-OFFSET\n\
         billing         orders          0          2\n",
    );
    let exported = reset("--all-topics --to-current --export");
    exported.printed("orders,0,2\norders,1,1\n\n");
    assert!(exported.err.starts_with("WARN: No action will be performed"), "{exported:?}");

    groups("--reset-offsets --group nobody --all-topics --to-earliest --execute")
        .printed("\nGROUP           TOPIC           PARTITION  NEW-OFFSET\n");
    groups("--delete --group billing --topic orders:0").failed(1, &["--topic"]);

    groups("--delete-offsets --group billing --topic orders:1").printed(
        "Request succeeded for deleting offsets from group billing.\n\n\
         TOPIC           PARTITION  STATUS         \n\
         orders          1          Successful     \n",
    );
    groups("--delete --group billing").printed("Deletion of requested consumer groups ('billing') was successful.\n");
    groups("--delete --group billing").printed(
        "\nError: Deletion of some consumer groups failed:\n\
         * Group 'billing' could not be deleted due to: The group id does not exist. (GROUP_ID_NOT_FOUND)\n",
    );
}

#[test]
fn a_group_with_members_is_described_and_not_reset() {
    let broker = broker_with_orders();
    join(&broker, "app");
    let groups = |line: &str| broker.script("kafka-consumer-groups", line);
    let described = groups("--describe --group app");
    let lines: Vec<Vec<&str>> = described.out.lines().map(|line| line.split_whitespace().collect()).collect();
    assert_eq!(lines.len(), 4, "{described:?}");
    assert_eq!(
        (&lines[2][..6], &lines[2][7..]),
        (&["app", "orders", "0", "-", "3", "-"][..], &["/127.0.0.1", "app"][..])
    );
    let members = groups("--describe --all-groups --members --verbose");
    assert!(members.code == Some(0) && members.out.contains(" orders:0,1 "), "{members:?}");
    let state = groups("--describe --group app --state");
    assert!(state.out.contains(&format!("{}  (1)", broker.address())) && state.out.contains(" Stable "), "{state:?}");
    let reset = groups("--reset-offsets --group app --all-topics --to-earliest --execute");
    let refused =
        "\nError: Assignments can only be reset if the group 'app' is inactive, but the current state is Stable.\n";
    assert!(reset.code == Some(0) && reset.out.starts_with(refused), "{reset:?}");
}

#[test]
fn every_script_has_help_and_a_version() {
    let scripts = [
        "cub",
        "ub",
        "kafka-acls",
        "kafka-broker-api-versions",
        "kafka-cluster",
        "kafka-configs",
        "kafka-console-consumer",
        "kafka-console-producer",
        "kafka-consumer-groups",
        "kafka-features",
        "kafka-get-offsets",
        "kafka-log-dirs",
        "kafka-metadata-quorum",
        "kafka-run-class",
        "kafka-server-start",
        "kafka-storage",
        "kafka-topics",
        "kafka-transactions",
    ];
    for name in scripts {
        let version = script(name, "--version", b"");
        assert!(version.code == Some(0) && version.out.starts_with("4.4.0 (Weir "), "{name}: {version:?}");
        let help = script(name, "--help", b"");
        assert!(help.code == Some(0) && !help.out.is_empty(), "{name}: {help:?}");
    }
}

#[test]
fn what_is_not_understood_names_the_command_to_use() {
    let zookeeper = script("kafka-topics", "--zookeeper zookeeper:2181 --list", b"");
    zookeeper.failed(1, &["--bootstrap-server HOST:PORT", "`weir topic`"]);
    script("kafka-log-dirs.sh", "--describe", b"").failed(1, &["`weir cluster dirs`"]);
    script("kafka-dump-log.sh", "--files 0.log", b"").failed(1, &["weir log dump"]);
    let authoriser = script("kafka-acls", "--authorizer-properties zookeeper.connect=z:2181 --list", b"");
    authoriser.failed(1, &["--bootstrap-server HOST:PORT", "`weir acl`"]);
    let id = script("kafka-storage", "random-uuid", b"");
    assert_eq!((id.code, id.out.trim_end().len()), (Some(0), 22), "{id:?}");
    script("kafka-storage.sh", "format -t id -c server.properties", b"").printed("");
}

#[test]
fn the_classes_behind_the_scripts_are_understood() {
    let broker = broker_with_orders();
    let line = format!("--broker-list {} --topic orders --time -1 --offsets 1", broker.address());
    let run = |class: &str| script("/opt/kafka/bin/kafka-run-class.sh", &format!("{class} {line}"), b"");
    run("kafka.tools.GetOffsetShell").printed("orders:0:3\norders:1:1\n");
    run("kafka.tools.JmxTool").failed(1, &["GetOffsetShell", "ConsumerGroupCommand"]);
}

const GROUP_COMMAND: &str = "org.apache.kafka.tools.consumer.group.ConsumerGroupCommand";
/// Kafka's own tools, with the classes behind the scripts. They are compared where `tests/run` has installed their jars.
const OWN_TOOLS: [(&str, &str, &str); 12] = [
    ("kafka-features", "org.apache.kafka.tools.FeatureCommand", "upgrade --feature group.version=1 --dry-run"),
    ("kafka-transactions", "org.apache.kafka.tools.TransactionsCommand", "list"),
    ("kafka-acls", "org.apache.kafka.tools.AclCommand", "--list"),
    ("kafka-topics", "org.apache.kafka.tools.TopicCommand", "--describe --topic orders"),
    ("kafka-topics", "org.apache.kafka.tools.TopicCommand", "--create --topic orders"),
    ("kafka-configs", "org.apache.kafka.tools.ConfigCommand", "--describe --all --topic orders"),
    ("kafka-consumer-groups", GROUP_COMMAND, "--list --state --type"),
    ("kafka-consumer-groups", GROUP_COMMAND, "--describe --all-groups"),
    ("kafka-consumer-groups", GROUP_COMMAND, "--describe --group billing --state --verbose"),
    (
        "kafka-consumer-groups",
        GROUP_COMMAND,
        "--reset-offsets --group billing --topic orders:0 --to-earliest --dry-run",
    ),
    ("kafka-get-offsets", "org.apache.kafka.tools.GetOffsetShell", "--topic orders"),
    ("kafka-metadata-quorum", "org.apache.kafka.tools.MetadataQuorumCommand", "describe --status"),
];

#[test]
fn output_and_status_are_those_of_kafkas_own_tools() {
    let tests = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests");
    let cache = std::env::var_os("WEIR_TESTS_CACHE").map_or_else(|| tests.join(".cache"), Into::into);
    let jars = cache.join("java/lib");
    if !jars.exists() {
        return;
    }
    let broker = Broker::start_with(&[
        format!("authorizer.class.name={STANDARD_AUTHORISER}"),
        "super.users=User:ANONYMOUS".to_owned(),
    ]);
    assert_eq!(broker.weir("acl allow app --operation describe-configs --topic orders").code, Some(0));
    broker.weir("topic create orders --partitions 2 --config retention.ms=60000");
    broker.produce("orders --partition 0", b"a\nb\n").printed("");
    broker.weir("consume orders --group billing --from earliest -n 1").printed("a\n");
    // Kafka's tools give up after 5 s, which many JVMs at once need for their start alone.
    for tools in OWN_TOOLS.chunks(2) {
        std::thread::scope(|scope| {
            for &(name, class, line) in tools {
                let (broker, jars, tests) = (&broker, &jars, &tests);
                scope.spawn(move || {
                    let mut java = Command::new("java");
                    java.args(["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"]).arg("-cp").arg(jars.join("*"));
                    java.arg(format!(
                        "-Dlog4j2.configurationFile={}",
                        tests.join("clients/java/log4j2.properties").display()
                    ));
                    java.args([class, "--bootstrap-server", broker.address()]).args(line.split(' '));
                    let own: CommandOutput = java.output().expect("java starts").into();
                    let ours = broker.script(name, line);
                    assert_eq!((ours.code, ours.out), (own.code, own.out), "{name} {line}");
                });
            }
        });
    }
}
