//! The JVM's verifiable clients beside a load: one idempotent producer and one consumer of a group, as Apache Kafka's
//! own system tests run them, and the verdict on their events (`history`).

mod history;

use std::fs::{self, File};
use std::io::{self, Read};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use crate::apache_kafka::java;
use crate::load::AnyError;
use crate::paths;
use crate::process::Process;
use crate::verdict::Verdict;

use history::History;
use weir_wait::{PATIENCE, try_until};

/// Records a second.
const THROUGHPUT: &str = "200";
/// Both clients run beside three nodes, so each gets little memory.
const JVM_FLAGS: [&str; 4] = ["-Xmx96m", "-Xss512k", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"];
/// Producer settings that are no arguments: by default it gives up at the first error.
const PRODUCER: &str = "enable.idempotence=true\nretries=2147483647\nrequest.timeout.ms=2000\n";

/// Both clients, running.
pub struct VerifiableClients {
    producer: Client,
    consumer: Client,
    history: History,
    patience: Duration,
}

impl VerifiableClients {
    /// Whether the JVM and the jars that `tests/run` installs are there.
    pub fn are_installed() -> bool {
        let runs = Command::new("java").arg("-version").stdin(Stdio::null()).stderr(Stdio::null()).status();
        runs.is_ok_and(|status| status.success()) && paths::cache_dir().join("java/lib").is_dir()
    }

    /// Starts both clients on an existing topic that nothing else uses; returns once a record has been read. Each step
    /// may take `patience`.
    pub fn begin(bootstrap: &str, topic: &str, dir: &Path, patience: Duration) -> Result<VerifiableClients, AnyError> {
        fs::create_dir_all(dir)?;
        let config = dir.join("producer.properties");
        let zone = if crate::relay::is_on() { "\nclient.id=zone=zone-2\nmetadata.max.age.ms=1000\n" } else { "" };
        fs::write(&config, [PRODUCER, zone].concat())?;
        let of_producer = ["--acks", "-1", "--throughput", THROUGHPUT, "--command-config"];
        let mut producer = tool("VerifiableProducer", bootstrap, topic);
        producer.args(of_producer).arg(&config);
        let mut consumer = tool("VerifiableConsumer", bootstrap, topic);
        consumer.args(["--verbose", "--group-id", topic, "--reset-policy", "earliest"]);
        let mut clients = VerifiableClients {
            producer: Client::start(&mut producer, &dir.join("producer"))?,
            consumer: Client::start(&mut consumer, &dir.join("consumer"))?,
            history: History::default(),
            patience,
        };
        clients.until("a record is read", |history| history.read() > 0)?;
        Ok(clients)
    }

    /// Stops the producer, lets the consumer read the rest, stops it too, and checks the events of both.
    pub fn end(mut self, verdict: &mut Verdict) -> Result<(), AnyError> {
        self.producer.stop()?;
        self.until("the producer has reported its end", |history| history.ended() == 1)?;
        // Records that are still missing then are violations in the verdict.
        let read = self.until("every acknowledged record is read", History::is_complete);
        self.consumer.stop()?;
        self.look()?;
        let (suite, acknowledged, read_count) = (verdict.suite(), self.history.acknowledged(), self.history.read());
        println!("{suite}: JVM: {acknowledged} acknowledged, {read_count} read");
        let violations = self.history.violations();
        verdict.check(
            "the JVM's verifiable consumer reads what its producer was promised, once, and never back",
            &violations,
        );
        let ended = self.history.ended() == 2 && read.is_ok() && acknowledged > 0;
        verdict.holds("the JVM's verifiable clients go on until they are stopped", ended, || {
            format!("{}\n{}", self.producer.complaints(), self.consumer.complaints())
        });
        Ok(())
    }

    fn until(&mut self, what: &str, is_so: impl Fn(&History) -> bool) -> Result<(), AnyError> {
        let ended = try_until(self.patience, || match self.look() {
            Ok(()) if !is_so(&self.history) => Err(io::Error::other(format!("gave up waiting until {what}"))),
            outcome => Ok(outcome),
        });
        let said = |error| {
            format!(
                "the JVM's verifiable clients: {error}\n{}\n{}",
                self.producer.complaints(),
                self.consumer.complaints()
            )
        };
        Ok(ended.flatten().map_err(said)?)
    }

    fn look(&mut self) -> io::Result<()> {
        self.producer.said(&mut self.history)?;
        self.consumer.said(&mut self.history)
    }
}

fn tool(name: &str, bootstrap: &str, topic: &str) -> Command {
    let mut command = java(&JVM_FLAGS.map(str::to_owned));
    command.arg(format!("org.apache.kafka.tools.{name}"));
    command.args(["--bootstrap-server", bootstrap, "--topic", topic]);
    command
}

/// One of the two clients. Its events go to a file of their own, one a line; its standard error goes to its log.
struct Client {
    process: Process,
    events: File,
    /// Beginning of a line that is not complete yet.
    begun: Vec<u8>,
}

impl Client {
    fn start(command: &mut Command, files: &Path) -> io::Result<Client> {
        let events = files.with_extension("events");
        let process = Process::start_apart(command, &events, &files.with_extension("log"))?;
        Ok(Client { process, events: File::open(events)?, begun: Vec::new() })
    }

    /// Passes the new lines to the history.
    fn said(&mut self, history: &mut History) -> io::Result<()> {
        self.events.read_to_end(&mut self.begun)?;
        let whole = self.begun.iter().rposition(|byte| *byte == b'\n').map_or(0, |end| end + 1);
        let lines: Vec<u8> = self.begun.drain(..whole).collect();
        String::from_utf8_lossy(&lines).lines().for_each(|line| history.take(line));
        Ok(())
    }

    /// Asks the client to stop. Its exit status is ignored: a JVM that is stopped this way has one of its own.
    fn stop(&mut self) -> io::Result<()> {
        if self.process.ended()?.is_none() {
            self.process.stop(PATIENCE)?;
        }
        Ok(())
    }

    fn complaints(&self) -> String {
        self.process.log_tail(10)
    }
}
