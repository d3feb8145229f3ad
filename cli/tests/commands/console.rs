//! The console tools beyond their plainest use: properties, formatters, logins, and what they never print.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};

use tempfile::TempDir;
use weir_wait::until;

use crate::broker::Broker;
use crate::commands::CommandOutput;
use crate::commands::groups::broker_with_orders;

/// The binary under a name, with the words of `line` as a shell reads them.
fn command(name: &str, line: &str) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_weir"));
    command.arg0(name).args(shlex::split(line).expect("every quote is closed")).env_clear();
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    command
}

fn run(mut command: Command, input: &[u8]) -> CommandOutput {
    let mut child = command.spawn().expect("the script starts");
    // A script that reads nothing may have closed its input.
    let _ = child.stdin.take().expect("stdin is piped").write_all(input);
    child.wait_with_output().expect("the script ends").into()
}

fn tool(name: &str, address: &str, line: &str) -> Command {
    command(&format!("kafka-{name}"), &format!("--bootstrap-server {address} {line}"))
}

fn consume(broker: &Broker, line: &str) -> CommandOutput {
    run(tool("console-consumer", broker.address(), line), b"")
}

#[test]
fn an_address_may_have_a_listeners_name_and_a_wrong_one_names_its_option() {
    let broker = broker_with_orders();
    let named = format!("BROKER://{}", broker.address());
    run(tool("get-offsets", &named, "--topic-partitions orders:1-"), b"").printed("orders:1:1\n");
    broker.weir(&format!("topic list -o json --bootstrap {named}")).json();
    run(tool("get-offsets", "nowhere", ""), b"").failed(1, &["--bootstrap-server: \"nowhere\" is no broker address"]);
    run(command("kafka-console-producer", "--broker-list nowhere --topic t"), b"").failed(1, &["--broker-list: "]);
}

#[test]
fn a_login_comes_from_the_command_line_a_pipe_or_a_jaas_file() {
    const MODULE: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required";
    let broker = Broker::start_with(&[
        "listeners=SASL_PLAINTEXT://127.0.0.1:0".to_owned(),
        "sasl.enabled.mechanisms=PLAIN".to_owned(),
        format!("listener.name.sasl_plaintext.plain.sasl.jaas.config={MODULE} user_alice=\"hunter2\";"),
    ]);
    let address = broker.listener("SASL_PLAINTEXT");
    let line = format!("{MODULE} username=\"alice\" password=\"hunter2\";");
    let plain = "--command-property security.protocol=SASL_PLAINTEXT --command-property sasl.mechanism=PLAIN";
    let typed = format!("--topic t {plain} --producer-property 'sasl.jaas.config={line}'");
    run(tool("console-producer", address, &typed), b"hello\n").printed("");
    let refused = run(tool("console-producer", address, &typed.replace("hunter2", "hunter3")), b"");
    refused.failed(1, &["sasl.mechanism"]);
    assert!(!refused.err.contains("hunter"), "{refused:?}");

    let read = "--topic t --from-beginning --max-messages 1";
    let file = format!("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config={line}\n");
    let piped = tool("console-consumer", address, &format!("{read} --consumer.config /dev/stdin"));
    run(piped, file.as_bytes()).printed("hello\n");

    let folder = TempDir::new().unwrap();
    let jaas = folder.path().join("jaas.conf");
    fs::write(&jaas, format!("KafkaClient {{\r\n  {line}\r\n}};\r\n")).unwrap();
    let mut consumer = tool("console-consumer", address, &format!("{read} {plain}"));
    consumer.env("KAFKA_OPTS", format!("-Xmx1g -Djava.security.auth.login.config={}", jaas.display()));
    run(consumer, b"").printed("hello\n");
}

#[test]
fn no_error_repeats_a_secret() {
    let broker = broker_with_orders();
    let producer = "kafka-console-producer --bootstrap-server BROKER --topic orders --producer-property";
    let lines = [
        format!("{producer} ssl.key.password hunter2"),
        format!("{producer} sasl.jaas.config=Module required password=hunter2"),
        format!("{producer} 'security.protocol=SSL ssl.key.password=hunter2'"),
        "kafka-topics --list --bootstrap-server SASL_SSL://alice:hunter2@BROKER".to_owned(),
        "kafka-topics --bootstrap-server BROKER --list ssl.key.password=hunter2".to_owned(),
        "kafka-topics --bootstrap-server BROKER --list --command-config ssl.key.password=hunter2".to_owned(),
        "weir topic list --bootstrap alice:hunter2@BROKER".to_owned(),
        "weir topic list --bootstrap BROKER --user alice --password-file hunter2".to_owned(),
        "weir topic list --bootstrap BROKER -o ssl.key.password=hunter2".to_owned(),
        "weir topic --create --topic t --config ssl.key.password=hunter2".to_owned(),
        "weir topic alter orders --bootstrap BROKER --set ssl.key.password:hunter2".to_owned(),
        "weir config set broker 1 --bootstrap BROKER ssl.key.password=two hunter2".to_owned(),
        "weir config unset broker 1 --bootstrap BROKER ssl.key.password=hunter2".to_owned(),
        "weir topic alter orders --bootstrap BROKER --unset ssl.key.password=hunter2".to_owned(),
        "weir user create alice hunter2 --bootstrap BROKER".to_owned(),
        "weir serve ssl.key.password=hunter2".to_owned(),
    ];
    for line in lines {
        let line = line.replace("BROKER", broker.address());
        let (name, words) = line.split_once(' ').unwrap();
        let said = run(command(name, words), b"");
        assert!(!said.err.is_empty(), "{line}: {said:?}");
        assert!(!format!("{said:?}").to_lowercase().contains("hunter2"), "{line}: {said:?}");
    }
}

#[test]
fn each_record_has_the_timestamp_type_of_its_batch() {
    let broker = Broker::start();
    broker.produce("t --create --timestamp 1000", b"a\n").printed("");
    broker.weir("topic alter t --set message.timestamp.type=LogAppendTime -o json").json();
    broker.produce("t --timestamp 1000", b"b\n").printed("");
    let read = consume(&broker, "--topic t --from-beginning --max-messages 2 --property print.timestamp=true");
    assert!(read.out.starts_with("CreateTime:1000\ta\nLogAppendTime:"), "{read:?}");
}

#[test]
fn one_file_of_properties_serves_reader_and_formatter() {
    let (broker, folder) = (Broker::start(), TempDir::new().unwrap());
    let file = folder.path().join("both.properties");
    fs::write(&file, "\u{feff}parse.key=true\r\nprint.key = true \r\nkey.separator=,\r\n").unwrap();
    let producer = tool("console-producer", broker.address(), &format!("--topic t --reader-config {}", file.display()));
    run(producer, b"a,1\rb,2\r\n\r\n").printed("");
    let line = format!("--topic t --from-beginning --max-messages 2 --formatter-config {}", file.display());
    consume(&broker, &format!("{line} --property key.separator==")).printed("a=1\nb=2\n");
}

#[test]
fn members_of_the_consumer_protocol_share_partitions_and_commit() {
    let timing = ["group.consumer.min.heartbeat.interval.ms=50", "group.consumer.heartbeat.interval.ms=50"];
    let broker = Broker::start_with(&timing.map(str::to_owned));
    broker.weir("topic create t -p 2 -o json").json();
    broker.produce("t -p 0", b"a\n").printed("");
    let line = "--topic t --group g --from-beginning --consumer-property group.protocol=consumer";
    let member = |more: &str| tool("console-consumer", broker.address(), &format!("{line} {more}")).spawn().unwrap();
    let mut first = member("--max-messages 2 --timeout-ms 60000");
    let mut printed = BufReader::new(first.stdout.take().unwrap()).lines();
    assert_eq!(printed.next().unwrap().unwrap(), "a");
    let mut second = member("--max-messages 1 --timeout-ms 60000");
    let groups = |line: &str| run(tool("consumer-groups", broker.address(), line), b"").out;
    let readers =
        || groups("--describe --group g --members").lines().filter(|it| it.trim_end().ends_with(" 1")).count();
    until("each member has a partition", || {
        assert!(second.try_wait().unwrap().is_none(), "the second member has ended without a partition");
        readers() >= 2
    });
    assert!(groups("--list --type").contains(" Consumer "));
    broker.produce("t -p 0", b"b\n").printed("");
    broker.produce("t -p 1", b"c\n").printed("");
    let second = CommandOutput::from(second.wait_with_output().unwrap());
    let mut rest = [printed.next().unwrap().unwrap(), second.out.trim_end().to_owned()];
    rest.sort();
    assert_eq!(rest, ["b", "c"]);
    assert!(first.wait().unwrap().success());
    groups("--list --state empty").find("\ng ").expect("both have left");
    assert_eq!(groups("--reset-offsets --group g --all-topics --to-current --export --dry-run"), "t,0,2\nt,1,1\n\n");
}

#[test]
fn a_static_member_stays_in_its_group_and_commits_are_printed_as_json() {
    let broker = broker_with_orders();
    let none = "--topic orders --group new --consumer-property auto.offset.reset=none";
    consume(&broker, none).failed(1, &["no offset in orders-0"]);
    let line = "--topic orders --group g --from-beginning --max-messages 4 --consumer-property group.instance.id=one";
    assert_eq!(consume(&broker, line).out.lines().count(), 4);
    let members = run(tool("consumer-groups", broker.address(), "--describe --group g --members"), b"");
    assert!(members.out.contains(" one ") && members.out.contains(" console-consumer "), "{members:?}");
    let formatter = "--formatter org.apache.kafka.tools.consumer.OffsetsMessageFormatter";
    let commits =
        consume(&broker, &format!("--topic __consumer_offsets --from-beginning --timeout-ms 5000 {formatter}"));
    let first = r#"{"key":{"type":1,"data":{"group":"g","topic":"orders","partition":0}},"value":{"version":4,"data":{"offset":3,"#;
    assert!(commits.out.contains(first), "{commits:?}");
}

#[test]
fn the_cluster_tool_takes_its_file_under_older_names() {
    let broker = Broker::start();
    for option in ["--config", "-c"] {
        let said =
            run(command("kafka-cluster", &format!("api-versions -b {} {option} /dev/null", broker.address())), b"");
        assert!(said.code == Some(0) && said.out.contains("Produce(0)"), "{said:?}");
    }
}
