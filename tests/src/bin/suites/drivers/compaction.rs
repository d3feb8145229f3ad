//! The clients suite's driver for compacted topics: librdkafka and the Java client write one, the broker's cleaner
//! cleans it, and every client reads what is left. Apache Kafka's dump tool reads the files. It prints `case = outcome`
//! lines on standard output, and so do the clients that it starts.
//!
//! Writers take turns in rounds, each with another codec. A round writes all keys but those that the rounds before it
//! were the last to write, so that records of every codec are left.

use std::env;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::message::{Header, Headers, Message, OwnedHeaders};
use rdkafka::producer::{BaseProducer, BaseRecord, Producer};
use rdkafka::{Offset, TopicPartitionList};
use weir_tests::apache_kafka::java;
use weir_tests::cleaned::wait_until_cleaned;
use weir_tests::clients::DRIVERS;
use weir_tests::load::{AnyError, client};
use weir_tests::wire::{NewTopic, Wire};

const TOPIC: &str = "cleaned";
/// A new segment begins with each round, by the timestamps of the records. The cleaner cleans whatever can be cleaned.
const CONFIGS: [(&str, &str); 3] =
    [("cleanup.policy", "compact"), ("segment.ms", "1000"), ("min.cleanable.dirty.ratio", "0")];
/// Codecs of this build of librdkafka. `CompactedTopic.java` writes the rounds that follow.
const CODECS: [&str; 4] = ["none", "gzip", "snappy", "lz4"];
/// Rounds of both writers, and the number of keys that each is the last to write.
const ROUNDS: i64 = 9;
const KEYS_PER_ROUND: i64 = 5;
/// The key of the last record, which begins the active segment and ends each reading.
const LAST: &str = "last";
const FIRST_TIME_MS: i64 = 1_600_000_000_000;
const ROUND_MS: i64 = 10_000;
const PATIENCE: Duration = Duration::from_secs(60);
const JVM_FLAGS: [&str; 4] =
    ["-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "--enable-native-access=ALL-UNNAMED"];
/// Beginnings of lines in which the dump tool has nothing to complain of. Gaps between offsets are what cleaning leaves.
const HARMLESS: [&str; 3] = ["Dumping ", "Log starting offset: ", "Non-consecutive offsets in "];

pub(crate) fn main() -> Result<(), AnyError> {
    let bootstrap = env::var("BOOTSTRAP")?;
    let data_dir = PathBuf::from(env::var("DATA_DIR")?);
    let mut wire = Wire::connect(&bootstrap)?;
    wire.create_topics(&[NewTopic { name: TOPIC.to_owned(), partitions: 1, configs: &CONFIGS }])?;
    wire.wait_for_leaders(TOPIC, 1)?;

    for (round, codec) in (0..).zip(CODECS) {
        write(&bootstrap, round, codec)?;
    }
    run(java_client().args(["write", TOPIC, &CODECS.len().to_string()]))?;
    let producer: BaseProducer = client(&bootstrap).create()?;
    let last = BaseRecord::<str, str>::to(TOPIC).key(LAST).payload("").timestamp(FIRST_TIME_MS + ROUNDS * ROUND_MS);
    producer.send(last).map_err(|(error, _)| error)?;
    producer.flush(PATIENCE)?;

    let consumer: BaseConsumer =
        client(&bootstrap).set("group.id", TOPIC).set("enable.auto.commit", "false").create()?;
    let (_, end) = consumer.fetch_watermarks(TOPIC, 0, PATIENCE)?;
    wait_until_cleaned(&data_dir, TOPIC, 0, end - 1, PATIENCE)?;

    read(&consumer)?;
    run(java_client().args(["read", TOPIC, LAST]))?;
    if let Some(franz) = DRIVERS.iter().find(|driver| driver.name == "franz-go" && driver.is_installed()) {
        run(franz.command().args(["read", TOPIC, LAST]))?;
    }
    dump(&data_dir)?;
    Ok(())
}

/// Writes one round: of the keys that it is the last to write, the first gets a tombstone and the second has headers.
fn write(bootstrap: &str, round: i64, codec: &str) -> Result<(), AnyError> {
    let producer: BaseProducer = client(bootstrap).set("compression.codec", codec).create()?;
    for index in round * KEYS_PER_ROUND..ROUNDS * KEYS_PER_ROUND {
        let (key, value) = (format!("k{index}"), format!("{codec} {index}"));
        let time = FIRST_TIME_MS + round * ROUND_MS + index;
        let mut record = BaseRecord::<str, str>::to(TOPIC).key(&key).timestamp(time);
        if index != round * KEYS_PER_ROUND {
            record = record.payload(&value);
        }
        if index == round * KEYS_PER_ROUND + 1 {
            let named = OwnedHeaders::new().insert(Header { key: "codec", value: Some(codec) });
            record = record.headers(named.insert(Header { key: "null", value: None::<&str> }));
        }
        producer.send(record).map_err(|(error, _)| error)?;
    }
    Ok(producer.flush(PATIENCE)?)
}

/// Reads the topic from its beginning with librdkafka.
fn read(consumer: &BaseConsumer) -> Result<(), AnyError> {
    let mut partitions = TopicPartitionList::new();
    partitions.add_partition_offset(TOPIC, 0, Offset::Beginning)?;
    consumer.assign(&partitions)?;
    loop {
        let message = consumer.poll(PATIENCE).ok_or("the last record never came")??;
        let text = |bytes: Option<&[u8]>| bytes.map(|bytes| String::from_utf8_lossy(bytes).into_owned());
        let headers = message.headers().into_iter().flat_map(|headers| headers.iter());
        let headers: Vec<String> = headers.map(|header| format!("{}:{:?}", header.key, text(header.value))).collect();
        let (key, value) = (text(message.key()), text(message.payload()));
        println!(
            "read.librdkafka.{} = {key:?} {value:?} {:?} {headers:?}",
            message.offset(),
            message.timestamp().to_millis()
        );
        if key.as_deref() == Some(LAST) {
            return Ok(());
        }
    }
}

fn java_client() -> Command {
    let mut command = java(&JVM_FLAGS.map(str::to_owned));
    command.arg("CompactedTopic");
    command
}

/// Runs a client, which prints its own outcomes.
fn run(command: &mut Command) -> io::Result<()> {
    match command.status()? {
        status if status.success() => Ok(()),
        status => Err(io::Error::other(format!("{command:?} ended with {status}"))),
    }
}

/// Has the dump tool read every record of every segment. Positions, sizes and the boundaries of segments are left out:
/// they are the broker's own affair.
fn dump(data_dir: &Path) -> io::Result<()> {
    let mut segments = Vec::new();
    for entry in fs::read_dir(data_dir.join(format!("{TOPIC}-0")))? {
        segments.push(entry?.path());
    }
    segments.retain(|path| path.extension().is_some_and(|extension| extension == "log"));
    segments.sort();
    let segments: Vec<String> = segments.iter().map(|path| path.display().to_string()).collect();
    let mut tool = java(&JVM_FLAGS.map(str::to_owned));
    tool.args(["org.apache.kafka.tools.DumpLogSegments", "--deep-iteration", "--print-data-log", "--files"]);
    let output = tool.arg(segments.join(",")).output()?;
    for line in String::from_utf8_lossy(&output.stdout).lines().chain(String::from_utf8_lossy(&output.stderr).lines()) {
        let is_harmless = HARMLESS.iter().any(|beginning| line.starts_with(beginning))
            || line.contains(" is followed by ")
            || line.starts_with("baseOffset: ") && line.ends_with(" isvalid: true");
        match line.strip_prefix("| offset: ").and_then(|record| record.split_once(' ')) {
            Some((offset, record)) => println!("dump.{offset} = {record}"),
            None if is_harmless => {}
            None => println!("dump.complaint = {}", line.replace(&data_dir.display().to_string(), "DATA")),
        }
    }
    println!("dump.exit = {}", output.status);
    Ok(())
}
