//! Kafka's scripts that init containers and installation guides call: ACLs, users, quotas, features, format and start.

use std::fs;
use std::net::TcpListener;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;

use base64::prelude::{BASE64_STANDARD, Engine};
use rustix::process::{Pid, Signal, kill_process};
use weir_client::CoordinatorKind;
use weir_protocol::acl::STANDARD_AUTHORISER;
use weir_protocol::compression::Codec;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::BrokerId;
use weir_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use weir_protocol::messages::{InitProducerIdRequest, ProduceRequest, TopicName, TransactionalId};
use weir_protocol::records::BatchBuilder;
use weir_protocol::sasl::ScramMechanism;

use crate::broker::Broker;
use crate::commands::groups::{broker_with_orders, with_client};
use crate::commands::kafka_tools::script;
use crate::commands::{CommandOutput, weir};

const CLUSTER_ID: &str = "-L6g3nShT-eMCtK--X86sw";

/// A broker with a second listener, on which users log in with SCRAM.
fn broker_with_logins(more: &[String]) -> Broker {
    let settings = [
        "listeners=PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0".to_owned(),
        "sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512".to_owned(),
    ];
    Broker::start_with(&[&settings[..], more].concat())
}

fn can_log_in(broker: &Broker, user: &str, bits: u16, password: &str) -> bool {
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(file.path(), password).unwrap();
    let login = format!("--user {user} --mechanism SCRAM-SHA-{bits} --password-file {}", file.path().display());
    weir(broker.listener("SASL_PLAINTEXT"), &format!("topic list {login}"), b"").code == Some(0)
}

/// Writes a `server.properties` into `folder`, with the data beside it. Returns its path.
fn server_properties(folder: &Path, more: &str) -> String {
    let path = folder.join("server.properties");
    fs::write(&path, format!("log.dirs={}\nhttp.listener=\n{more}", folder.join("data").display())).unwrap();
    path.display().to_string()
}

fn cells(output: &CommandOutput) -> Vec<Vec<&str>> {
    assert_eq!(output.code, Some(0), "{output:?}");
    output.out.lines().map(|line| line.split_terminator('\t').map(str::trim_end).collect()).collect()
}

#[test]
fn acls_are_added_listed_and_removed_in_the_words_of_kafka() {
    let broker = Broker::start_with(&[
        format!("authorizer.class.name={STANDARD_AUTHORISER}"),
        "super.users=User:ANONYMOUS".to_owned(),
    ]);
    let acls = |line: &str| broker.script("kafka-acls", line);
    let orders = "ResourcePattern(resourceType=TOPIC, name=orders, patternType=LITERAL)";
    let prefix = "ResourcePattern(resourceType=TOPIC, name=ord, patternType=PREFIXED)";
    let write = "(principal=User:app, host=*, operation=WRITE, permissionType=ALLOW)";
    let deny = "(principal=User:eve, host=192.0.2.0/24, operation=ALL, permissionType=DENY)";
    let listed = |resources: &str, rule: &str| format!("Current ACLs for resource `{resources}`:\n\t{rule}\n\n");
    let app = "--allow-principal User:app --operation write --topic orders";

    acls("--list").printed("");
    acls(&format!("--add {app}")).printed(&format!("Adding ACLs for resource `{orders}`: \n \t{write}\n\n"));
    acls(&format!("--add {app}")).printed(&format!("Acl (pattern={orders}, entry={write}) already exists.\n"));
    acls("-add --deny-principal=User:eve --deny-host 192.0.2.0/24 --topic ord --resource-pattern-type prefixed");
    let both = listed(prefix, deny) + &listed(orders, write);
    acls("--list").printed(&both);
    acls("--list --topic orders --resource-pattern-type match").printed(&both);
    acls("--list --topic orders").printed(&listed(orders, write));
    acls("--list --principal User:eve").printed(&format!("ACLs for principal `User:eve`\n{}", listed(prefix, deny)));
    acls("--add --topic orders").failed(1, &["--allow-principal"]);
    acls(&format!("--add {app} --resource-pattern-type any")).failed(1, &["'ANY' is not valid when adding"]);

    let remove = |answer: &[u8]| {
        script("kafka-acls", &format!("--bootstrap-server {} --remove {app}", broker.address()), answer)
    };
    let question =
        format!("Are you sure you want to remove ACLs: \n \t{write}\n from resource filter `{orders}`? (y/n)\n");
    remove(b"n\n").printed(&question);
    let unanswered = remove(b"");
    assert!(unanswered.code == Some(1) && unanswered.err.contains("--force"), "{unanswered:?}");
    acls("--remove --force --allow-principal User:app --operation Read --topic orders").printed("");
    acls("--list").printed(&both);
    remove(b"y\n").printed(&question);
    acls("--list").printed(&listed(prefix, deny));
    acls("--remove --force --topic orders --resource-pattern-type match").printed("");
    acls("--list").printed("");

    let cluster = acls("--add --allow-principal User:app --operation Describe --cluster kafka-cluster");
    assert!(cluster.code == Some(0) && cluster.out.contains("resourceType=CLUSTER"), "{cluster:?}");
    let without_authoriser = Broker::start().script("kafka-acls", "--list");
    assert_eq!(without_authoriser.code, Some(1));
    assert!(without_authoriser.out.starts_with("Error while executing ACL command: "), "{without_authoriser:?}");
}

#[test]
fn a_user_of_kafka_configs_logs_in_until_its_credential_is_deleted() {
    let broker = broker_with_logins(&[]);
    let configs = |line: &str| broker.script("kafka-configs", line);
    let both = "SCRAM-SHA-256=[iterations=8192,password=a=b,c],SCRAM-SHA-512=[password=d]";
    configs(&format!("--alter --entity-type users --entity-name app --add-config {both}"))
        .printed("Completed updating config for user app.\n");
    assert!(can_log_in(&broker, "app", 256, "a=b,c") && can_log_in(&broker, "app", 512, "d"));
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(file.path(), "SCRAM-SHA-512=password=e\n").unwrap();
    configs(&format!("--alter --user bob --add-config-file {}", file.path().display()));
    assert!(can_log_in(&broker, "bob", 512, "e"));

    configs("--alter --user app --add-config producer_byte_rate=1024");
    configs("--describe --user app").printed(
        "Quota configs for user-principal 'app' are producer_byte_rate=1024.0\n\
         SCRAM credential configs for user-principal 'app' are SCRAM-SHA-256=iterations=8192, SCRAM-SHA-512=iterations=4096\n",
    );
    assert_eq!(configs("--describe --entity-type users").out.lines().count(), 3);
    configs("--describe --user nobody").printed("");
    configs("--alter --user app --delete-config SCRAM-SHA-512").printed("Completed updating config for user app.\n");
    assert!(!can_log_in(&broker, "app", 512, "d"));
    configs("--alter --user app --delete-config SCRAM-SHA-512").failed(1, &["SCRAM-SHA-512", "app"]);
    configs("--alter --user-defaults --add-config SCRAM-SHA-512=[password=d]").failed(1, &["--user-defaults"]);
    configs("--alter --client c --add-config SCRAM-SHA-512=[password=d]").failed(1, &["Only quota configs"]);
}

#[test]
fn quotas_of_every_kind_of_owner_are_set_shown_and_deleted() {
    let broker = Broker::start();
    let configs = |line: &str| broker.script("kafka-configs", line);
    let owners = [
        ("--client c", "consumer_byte_rate", "config for client c", "client-id 'c'"),
        (
            "--client-defaults",
            "consumer_byte_rate",
            "default config for clients in the cluster",
            "the default client-id",
        ),
        (
            "--user-defaults",
            "request_percentage",
            "default config for users in the cluster",
            "the default user-principal",
        ),
        (
            "--entity-type users --entity-name u --entity-type clients --entity-default",
            "producer_byte_rate",
            "config for user u",
            "user-principal 'u', the default client-id",
        ),
        ("--ip 192.0.2.7", "connection_creation_rate", "config for ip 192.0.2.7", "ip '192.0.2.7'"),
        ("--ip-defaults", "connection_creation_rate", "default config for ips in the cluster", "the default ip"),
    ];
    for (owner, quota, updated, _) in owners {
        configs(&format!("--alter {owner} --add-config {quota}=10485760"))
            .printed(&format!("Completed updating {updated}.\n"));
    }
    assert_eq!(configs("--describe --entity-type clients").out.lines().count(), 2);
    for (owner, quota, _, named) in owners {
        configs(&format!("--describe {owner}")).printed(&format!("Quota configs for {named} are {quota}=1.048576E7\n"));
        assert_eq!(configs(&format!("--alter {owner} --delete-config {quota}")).code, Some(0));
        configs(&format!("--describe {owner}")).printed("");
    }
    configs("--alter --client c --delete-config producer_byte_rate")
        .failed(1, &["Invalid config(s): producer_byte_rate"]);
    configs("--alter --client c --add-config rate=1").failed(1, &["Unexpected config names: rate"]);
    configs("--alter --ip ::1 --add-config producer_byte_rate=1").failed(1, &["Only connection quota"]);
    configs("--alter --entity-type clients --add-config producer_byte_rate=1").failed(1, &["--entity-name"]);
}

#[test]
fn groups_and_subscriptions_with_configs_are_listed_and_what_is_missing_is_said() {
    let broker = Broker::start();
    let configs = |line: &str| broker.script("kafka-configs", line);
    for (kind, setting) in [("group", "consumer.session.timeout.ms=50000"), ("client-metric", "interval.ms=60000")] {
        configs(&format!("--describe --entity-type {kind}s --entity-name a"))
            .printed(&format!("The {kind} 'a' doesn't exist and doesn't have dynamic config.\n"));
        configs(&format!("--alter --entity-type {kind}s --entity-name a --add-config {setting}"))
            .printed(&format!("Completed updating config for {kind} a.\n"));
        let listed = configs(&format!("--describe --entity-type {kind}s"));
        assert!(listed.out.starts_with(&format!("Dynamic configs for {kind} a are:\n  {setting} ")), "{listed:?}");
    }
    configs("--describe --topic a").printed("The topic 'a' doesn't exist and doesn't have dynamic config.\n");
    configs("--describe --broker 7").printed("The broker '7' doesn't exist and doesn't have dynamic config.\n");
}

#[test]
fn topics_take_their_replicas_from_the_command_line_and_are_found_by_id() {
    let broker = Broker::start();
    let topics = |line: &str| broker.script("kafka-topics", line);
    topics("--create --topic -a --replica-assignment 1,1").printed("Created topic -a.\n");
    topics("--create --topic b --if-not-exists true").printed("Created topic b.\n");
    for wrong in
        ["--create --topic c --replica-assignment 7", "--alter --topic -a --partitions 3 --replica-assignment 1,1,7"]
    {
        let refused = topics(wrong);
        assert!(refused.code == Some(1) && refused.out.contains('7'), "{refused:?}");
    }
    topics("--alter --topic -a --partitions 3 --replica-assignment 1,1,1").printed("");
    let described = topics("--describe --topic -a");
    assert!(described.out.contains("PartitionCount: 3"), "{described:?}");
    let id = cells(&described)[0][1].trim_start_matches("TopicId: ");
    topics(&format!("--describe --topic-id {id}")).printed(&described.out);
    let unknown = topics(&format!("--describe --topic-id {CLUSTER_ID}"));
    assert!(unknown.code == Some(1) && unknown.out.contains("does not exist as expected"), "{unknown:?}");
}

#[test]
fn features_are_shown_turned_off_and_on() {
    let broker = Broker::start();
    let features = |line: &str| broker.script("kafka-features", line);
    let level = |name: &str| {
        let described = features("describe").out;
        let line = described.lines().find(|line| line.starts_with(&format!("Feature: {name} "))).unwrap();
        line.split_whitespace().nth(7).unwrap().to_owned()
    };
    assert!(level("metadata.version").contains("-IV"));
    features("disable --feature group.version --dry-run").printed("group.version can be disabled.\n");
    assert_eq!(level("group.version"), "1");
    features("disable --feature group.version").printed("group.version was disabled.\n");
    assert_eq!(level("group.version"), "0");
    features("upgrade --feature group.version=1").printed("group.version was upgraded to 1.\n");
    assert_eq!(level("group.version"), "1");
    let refused = features("upgrade --feature group.version=9");
    assert!(
        refused.code == Some(1) && refused.out.starts_with("Could not upgrade group.version to 9. "),
        "{refused:?}"
    );
    let release = features("upgrade --release-version 4.1 --dry-run");
    assert!(release.code == Some(0) && release.out.contains("metadata.version can be upgraded to 27."), "{release:?}");
}

/// Leaves a transaction of the id `payments` open in `orders-1`. Returns the id of its producer.
fn open_transaction(broker: &Broker) -> i64 {
    with_client(broker, async |client| {
        let id = Some(TransactionalId("payments".into()));
        let init =
            InitProducerIdRequest::default().with_transactional_id(id.clone()).with_transaction_timeout_ms(600_000);
        let producer = client
            .ask_coordinator(CoordinatorKind::Transaction, "payments", &init, |it| ErrorCode::from_code(it.error_code));
        let producer = producer.await.unwrap();
        let mut batch = BatchBuilder::new(Codec::None)
            .producer(producer.producer_id.0, producer.producer_epoch, 0)
            .transactional(true);
        batch.append(1_000, None, Some(b"e"), &[]).unwrap();
        let partition =
            PartitionProduceData::default().with_index(1).with_records(Some(batch.build().unwrap().freeze()));
        let topic =
            TopicProduceData::default().with_name(TopicName("orders".into())).with_partition_data(vec![partition]);
        let produce = ProduceRequest::default()
            .with_transactional_id(id)
            .with_acks(-1)
            .with_timeout_ms(30_000)
            .with_topic_data(vec![topic]);
        // From this version on, the partition joins the transaction by itself.
        let answer = client.connection(BrokerId(1)).await.unwrap().call(&produce, 12).await.unwrap();
        assert_eq!(answer.responses[0].partition_responses[0].error_code, 0);
        producer.producer_id.0
    })
}

#[test]
fn a_transaction_is_listed_described_and_terminated() {
    let broker = broker_with_orders();
    let producer = open_transaction(&broker).to_string();
    let transactions = |line: &str| broker.script("kafka-transactions", line);
    let headings = ["TransactionalId", "Coordinator", "ProducerId", "TransactionState"];
    assert_eq!(
        cells(&transactions("list --transactional-id-pattern pay.*")),
        [headings, ["payments", "1", &producer, "Ongoing"]]
    );
    assert_eq!(cells(&transactions("list --transactional-id-pattern pay")), [headings]);
    assert_eq!(cells(&transactions("list --duration-filter 3600000")), [headings]);
    let described = transactions("describe --transactional-id payments");
    let row = &cells(&described)[1];
    assert_eq!((&row[..6], row[8]), (&["1", "payments", &producer, "0", "Ongoing", "600000"][..], "orders-1"));
    let producers = transactions("describe-producers --topic orders --partition 1");
    assert!(cells(&producers).iter().any(|row| row[0] == producer && row[5] == "1"), "{producers:?}");
    assert_eq!(cells(&transactions("find-hanging --broker-id 1")).len(), 1, "the coordinator knows it");
    transactions("forceTerminateTransaction --transactionalId payments").printed("");
    assert_ne!(cells(&transactions("list"))[1][3], "Ongoing");
    transactions("abort --topic orders --partition 1 --start-offset 1").failed(1, &["`weir transaction abort`"]);
}

#[test]
fn a_format_gives_the_first_start_its_users_and_its_id() {
    let folder = tempfile::tempdir().unwrap();
    let (config, data) = (server_properties(folder.path(), ""), folder.path().join("data"));
    let storage = |line: &str| script("kafka-storage.sh", &format!("{line} -c {config}"), b"");
    assert_eq!(storage("info").code, Some(1));
    let salted = BASE64_STANDARD.encode(ScramMechanism::Sha512.salt_password(b"hunter3", b"salt", 8192).expose());
    let arguments = folder.path().join("arguments");
    fs::write(&arguments, "--add-scram\nSCRAM-SHA-256=[name=cy,password=hunter 4]\n").unwrap();
    let formatted = storage(&format!(
        "format -t {CLUSTER_ID} --standalone --add-scram SCRAM-SHA-256=[name=al,password=hunter1] \
         --add-scram=SCRAM-SHA-512=[name=al,password=\"hunter,2\"] @{} \
         -S SCRAM-SHA-512=[name=bo,iterations=8192,salt=\"c2FsdA==\",saltedpassword=\"{salted}\"]",
        arguments.display()
    ));
    assert!(formatted.code == Some(0) && formatted.out.starts_with("Formatting metadata directory "), "{formatted:?}");
    assert_eq!(storage(&format!("format -g -t={CLUSTER_ID}")).code, Some(0), "and the users stay");
    for file in fs::read_dir(&data).unwrap() {
        let stored = fs::read_to_string(file.unwrap().path()).unwrap();
        assert!(!stored.contains("hunter") && !stored.contains(&salted), "{stored}");
    }
    assert_eq!(storage("info").code, Some(0));

    let set = "sasl.scram.first.credentials=SCRAM-SHA-512=[name=di,password=hunter5]".to_owned();
    let mut broker = broker_with_logins(&[format!("log.dirs={}", data.display()), set]);
    let users = [
        ("al", 256, "hunter1"),
        ("al", 512, "hunter,2"),
        ("bo", 512, "hunter3"),
        ("cy", 256, "hunter 4"),
        ("di", 512, "hunter5"),
    ];
    for (user, bits, password) in users {
        assert!(can_log_in(&broker, user, bits, password), "{user} with {password}");
    }
    let id = script("kafka-cluster", &format!("cluster-id -b {} -c /dev/null", broker.address()), b"");
    id.printed(&format!("Cluster ID: {CLUSTER_ID}\n"));
    assert!(storage("info").out.contains(&format!("Found metadata: {{cluster.id={CLUSTER_ID}, directory.id=")));

    let late = "format -t other --add-scram SCRAM-SHA-512=[name=ed,password=hunter6]";
    storage(late).failed(1, &["already formatted", "`weir user create`"]);
    storage(&format!("{late} --ignore-formatted")).printed("All of the log directories are already formatted.\n");
    assert_eq!(broker.script("kafka-configs", "--alter --user bo --delete-config SCRAM-SHA-512").code, Some(0));
    broker.restart_after(std::time::Duration::ZERO);
    assert!(can_log_in(&broker, "al", 256, "hunter1"));
    assert!(!can_log_in(&broker, "bo", 512, "hunter3") && !can_log_in(&broker, "ed", 512, "hunter6"));
}

#[test]
fn a_format_binds_no_node_of_several_to_an_id_and_drops_no_user() {
    let folder = tempfile::tempdir().unwrap();
    let quorum = "listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:1\ncontroller.listener.names=CONTROLLER\n\
                  controller.quorum.voters=1@127.0.0.1:1,2@127.0.0.1:2,3@127.0.0.1:3\n";
    let config = server_properties(folder.path(), quorum);
    let formatted = script("kafka-storage", &format!("format -t {CLUSTER_ID} -c {config} -r 3.9"), b"");
    assert!(formatted.code == Some(0) && formatted.err.contains("CLUSTER_ID"), "{formatted:?}");
    assert!(formatted.err.contains("--release-version") && !folder.path().join("data").exists(), "{formatted:?}");
    let user = "SCRAM-SHA-512=[name=al,password=hunter1]";
    script("kafka-storage", &format!("format -t id -c {config}.missing -S {user}"), b"").failed(1, &[".missing"]);
    script("kafka-storage", &format!("format -t id -c {config} --add-scrams {user}"), b"").failed(1, &["--add-scrams"]);
}

/// Kills a process in the background when the test ends.
struct Daemon(Pid);

impl Drop for Daemon {
    fn drop(&mut self) {
        // It may have ended by itself; the test has failed by then.
        let _ = kill_process(self.0, Signal::KILL);
    }
}

#[test]
fn a_broker_runs_in_the_background_after_its_script_has_ended() {
    let folder = tempfile::tempdir().unwrap();
    let address = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
    let config = server_properties(folder.path(), "");
    let start = |setting: &str| -> CommandOutput {
        let mut command = Command::new(env!("CARGO_BIN_EXE_weir"));
        command.arg0(folder.path().join("bin/kafka-server-start.sh")).env_remove("LOG_DIR").env("WEIR_LOG", "info");
        command.args(["-daemon", &config, "--override", setting]).output().unwrap().into()
    };
    start("num.partitions=none").failed(1, &["num.partitions"]);
    let started = start(&format!("listeners=PLAINTEXT://{address}"));
    let id = started.err.split([' ', ',']).find_map(|word| word.parse().ok()).and_then(Pid::from_raw);
    let _daemon = Daemon(id.unwrap_or_else(|| panic!("{started:?}")));
    started.printed("");
    script("kafka-topics", &format!("--bootstrap-server {address} --list"), b"").printed("\n");
    assert_ne!(fs::read_to_string(folder.path().join("logs/kafkaServer.out")).unwrap(), "");
}

#[test]
fn no_script_repeats_a_secret() {
    let (broker, folder) = (Broker::start(), tempfile::tempdir().unwrap());
    let config = server_properties(folder.path(), "");
    let broken = folder.path().join("broken.properties");
    fs::write(&broken, "ssl.keystore.key=-----BEGIN PRIVATE KEY-----\nhunter2\n").unwrap();
    let alter = format!("kafka-configs --bootstrap-server {} --alter", broker.address());
    let format = format!("kafka-storage format -t id -c {config}");
    for line in [
        format!("{alter} --user a --add-config SCRAM-SHA-256=[pasword=hunter2]"),
        format!("{alter} --user a --add-config SCRAM-SHA-256=[password=my hunter2]"),
        format!("{alter} --user a --add-config SCRAM-SHA-256=[iterations=hunter2,password=hunter2]"),
        format!("{alter} --user a --add-config SCRAM-SHA-256=password=my,hunter2=x"),
        format!("{alter} --user a --add-config SCRAM-SHA-1=[password=hunter2]"),
        format!("{alter} --user a --add-config producer_byte_rate=[password=hunter2]"),
        format!("{alter} --user a --delete-config SCRAM-SHA-256=[password=hunter2]"),
        format!("{alter} --user a SCRAM-SHA-256=[password=hunter2]"),
        format!("{alter} --entity-type SCRAM-SHA-256=[password=hunter2]"),
        format!("{alter} --topic t --add-config SCRAM-SHA-256=[password=hunter2]"),
        format!("{alter} --broker 1 --add-config ssl.key.password=my,hunter2"),
        format!("{alter} --broker 1 --add-config ssl.key.password=my,hunter2=x"),
        format!("{alter} --broker 1 --add-config ssl.key.password:hunter2=x"),
        format!("{alter} --broker 1 --add-config ssl.key.passwort=hunter2"),
        format!("{alter} --broker 1 --add-config-file {}", broken.display()),
        format!("{alter} --user a --add-config-file SCRAM-SHA-256=[password=hunter2]"),
        format!("{format} --add-scram SCRAM-SHA-256=[name=a,password=hunter2"),
        format!("{format} --add-scram SCRAM-SHA-256=[name=a,password=my,hunter2=x]"),
        format!("{format} --add-scram SCRAM-SHA-256=[name=a,password=my hunter2]"),
        format!("{format} --add-scram SCRAM-SHA-256=[name=a,password=my @hunter2]"),
        format!("{format} --add-scram SCRAM-SHA-1=[name=a,password=hunter2]"),
        format!("{format} --add-scram SCRAM-SHA-256=[name=a,salt=YQ==,saltedpassword=hunter2]"),
        format!("{format} @{}", broken.display()),
        format!("{format} --feature SCRAM-SHA-256=[name=a,password=hunter2]"),
        format!("kafka-server-start {config} --override ssl.key.password:hunter2"),
        format!("kafka-server-start {config} --override a=b ssl.key.password=hunter2"),
        "kafka-server-start ssl.key.password=hunter2".to_owned(),
    ] {
        let (name, words) = line.split_once(' ').unwrap();
        let said = script(name, words, b"");
        assert!(said.code == Some(1) && !format!("{said:?}").contains("hunter"), "{line}: {said:?}");
    }
}
