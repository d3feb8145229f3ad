//! The manual suite: runs every command of the documentation as a reader does who copies it, against Weir and against
//! Apache Kafka, and looks for telling words in the output.
//!
//! The commands are read from the pages and from the help of `weir`. `tests/manual` tells the order in which they run, and
//! the words. A command that is missing there fails, and so does one that has left the documentation.

mod nodes;
mod pages;
mod session;
mod transcript;

use std::fs;
use std::path::Path;
use std::process::{Command, ExitCode};

use tempfile::TempDir;

use weir_tests::apache_kafka::{ApacheKafka, ApacheKafkaOptions};
use weir_tests::certificates::Certificates;
use weir_tests::load::AnyError;
use weir_tests::verdict::Verdict;
use weir_tests::verifiable::VerifiableClients;
use weir_tests::{paths, ports};

use pages::Documentation;
use session::Session;
use transcript::Step;

/// Settings of a broker that is alone, of either kind: groups form at once, and one setting differs from its default, as
/// in an example of the documentation. It keeps ACLs, and lets the session do everything.
const SETTINGS: [&str; 9] = [
    "group.initial.rebalance.delay.ms=0",
    "offsets.topic.num.partitions=5",
    "share.coordinator.state.topic.num.partitions=1",
    "group.share.assignment.interval.ms=0",
    "group.share.min.heartbeat.interval.ms=200",
    "group.share.heartbeat.interval.ms=200",
    "log.retention.ms=86400000",
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users=User:ANONYMOUS",
];

/// Ports that the nodes of `secured.txt` may take.
const SECURED_PORTS: u16 = 20;

/// The files of `tests/manual`. The first also runs at Apache Kafka, by the name `apache-kafka`.
const TRANSCRIPTS: [&str; 7] = ["one-broker", "web", "deliveries", "links", "cluster", "secured", "serverless"];

/// The arguments name the transcripts to run; without any, all run.
pub(crate) fn main(wanted: &[String]) -> Result<ExitCode, AnyError> {
    if let Some(name) = wanted.iter().find(|name| *name != "apache-kafka" && !TRANSCRIPTS.contains(&name.as_str())) {
        return Err(format!("no transcript is called {name}: see tests/manual").into());
    }
    let dir = TempDir::new()?;
    let mut verdict = Verdict::new("manual");
    let outcome = run(dir.path(), wanted, &mut verdict);
    if outcome.is_err() || verdict.is_broken() {
        println!("manual: everything is kept in {}", dir.keep().display());
    }
    outcome?;
    Ok(verdict.finish())
}

/// Compares the transcripts with the documentation, and runs those with these names, or all.
fn run(dir: &Path, wanted: &[String], verdict: &mut Verdict) -> Result<(), AnyError> {
    let documentation = Documentation::read()?;
    let read = |name| Ok((name, read_transcript(&format!("{name}.txt"), &documentation)?));
    let transcripts: Vec<_> = TRANSCRIPTS.into_iter().map(read).collect::<Result<_, AnyError>>()?;
    compare(&documentation, &Vec::from_iter(transcripts.iter().map(|(_, steps)| &steps[..])), verdict);

    let is_wanted = |name: &str| wanted.is_empty() || wanted.iter().any(|it| it == name);
    let certificates = Certificates::make(&dir.join("certificates"))?;
    for (name, steps) in transcripts.iter().filter(|(name, _)| is_wanted(name)) {
        if *name == "deliveries" && Command::new("duckdb").arg("-version").output().is_err() {
            println!("manual: skipped: DuckDB is not installed");
            continue;
        }
        let mut session = session_for(name, &dir.join(name), &certificates)?;
        verdict.check(&format!("the commands of {name}.txt do what the documentation says"), &session.run(steps)?);
    }
    if is_wanted("apache-kafka") {
        run_at_apache_kafka(dir, &transcripts[0].1, &certificates, verdict)?;
    }
    Ok(())
}

/// Prepares the nodes that a transcript expects.
fn session_for(transcript: &str, dir: &Path, certificates: &Certificates) -> Result<Session, AnyError> {
    let in_a_row = |count| ports::free_run(count).map(|first| [first, first + 1]);
    let ports = match transcript {
        // Its nodes take their ports in a row from the second one on, and its transcript starts and stops them.
        "secured" => in_a_row(SECURED_PORTS)?,
        // Its node takes the second port for its controller.
        "serverless" => in_a_row(2)?,
        _ => ports::free_ports()?,
    };
    let mut session = Session::new(dir, ports, certificates)?;
    match transcript {
        "one-broker" => session.nodes.start_one(certificates, &SETTINGS)?,
        "web" | "deliveries" => {
            let [web_port] = ports::free_ports()?;
            let listener = format!("web.listener={}", session.web.insert(format!("127.0.0.1:{web_port}")));
            let settings = [&SETTINGS[..], &[&listener, "web.security.listener.name=PLAINTEXT"]].concat();
            session.nodes.start_one(certificates, &settings)?;
        }
        "links" => session.nodes.configure_apart(&SETTINGS)?,
        "cluster" => session.nodes.configure_four()?,
        _ => {}
    }
    Ok(session)
}

fn run_at_apache_kafka(
    dir: &Path,
    one_broker: &[Step],
    certificates: &Certificates,
    verdict: &mut Verdict,
) -> Result<(), AnyError> {
    if !VerifiableClients::are_installed() {
        println!("manual: skipped: Apache Kafka is not installed");
        return Ok(());
    }
    let [ssl_port] = ports::free_ports()?;
    let options = ApacheKafkaOptions::new(&dir.join("broker"))?.with_ssl(ssl_port, certificates);
    let options = SETTINGS.iter().fold(options, |options, setting| options.with_setting(setting));
    let kafka = ApacheKafka::start(options)?;
    let mut session = Session::new(&dir.join("apache-kafka"), [kafka.options().port, ssl_port], certificates)?;
    verdict.check("commands do at Apache Kafka what the documentation says", &session.run(one_broker)?);
    let refused = transcript::parse("+ ! weir delivery list\ndeliveries need brokers of Weir")?;
    verdict.check("a command that needs Weir says so at Apache Kafka", &session.run(&refused)?);
    Ok(())
}

/// Reads a file of `tests/manual`. Output that the documentation shows is expected too.
fn read_transcript(name: &str, documentation: &Documentation) -> Result<Vec<Step>, AnyError> {
    let mut steps = transcript::parse(&fs::read_to_string(paths::tests_dir().join("manual").join(name))?)?;
    for step in &mut steps {
        let shown = documentation.commands.iter().filter(|it| step.documented.as_ref() == Some(&it.command));
        step.output.extend(shown.flat_map(|it| it.output.clone()));
    }
    Ok(steps)
}

/// Checks that the transcripts have the commands of the documentation, and no others.
fn compare(documentation: &Documentation, transcripts: &[&[Step]], verdict: &mut Verdict) {
    let run: Vec<&String> = transcripts.iter().copied().flatten().filter_map(|step| step.documented.as_ref()).collect();
    let missing = documentation.commands.iter().filter(|it| !run.contains(&&it.command));
    let missing: Vec<String> = missing.map(|it| format!("{}: {}", it.place, it.command)).collect();
    verdict.check("each command of the documentation is in tests/manual", &missing);
    let gone: Vec<String> = run.into_iter().filter(|command| !documentation.has(command)).cloned().collect();
    verdict.check("each command of tests/manual is in the documentation", &gone);
}
