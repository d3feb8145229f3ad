//! The clients suite: starts Apache Kafka and Weir once, runs every driver against both, compares, and ends with a totals line.
//!
//! `clients [--reference-only | --cluster | --secured | --serverless] [DRIVER...]`: with `--reference-only` the reference is compared with a second one of its own kind,
//! which proves that the drivers' outcomes are deterministic; with `--cluster` both are three nodes with three replicas of everything, and
//! Weir's are restarted one after the other while the drivers run; with `--secured` both have logins and ACLs, and other drivers run;
//! with `--serverless` Weir is in that mode, with its default limits and a ceiling of one broker.

mod brokers;
mod restarts;
mod secured;
mod zones;

use std::collections::VecDeque;
use std::env;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Mutex;
use std::thread;
use std::time::Duration;

use weir_tests::certificates::Certificates;
use weir_tests::clients::{
    Brokers, DRIVERS, Driver, Endpoint, KnownDifferences, Outcomes, SECURED_DRIVERS, Verdict, compare, run_driver,
};
use weir_tests::load::AnyError;
use weir_tests::paths;

use brokers::{Running, start_cluster, start_reference, start_reference_cluster, start_weir};

/// Drivers that run at once: they wait more than they work.
const WORKERS: usize = 3;

/// The subject that is compared with the reference.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Subject {
    /// One broker.
    Weir,
    /// Three brokers, with three replicas of everything.
    Cluster,
    /// One broker with logins and ACLs.
    Secured,
    /// One broker in serverless mode.
    Serverless,
    /// A second reference.
    Reference,
}

/// The reference and the subject, still running, and each driver with its outcomes at the one and at the other.
struct Run {
    brokers: [(Endpoint, Running); 2],
    results: Vec<(Driver, Outcomes, Outcomes)>,
}

pub(crate) fn main(arguments: env::Args) -> Result<ExitCode, AnyError> {
    let (flags, names): (Vec<String>, Vec<String>) = arguments.partition(|argument| argument.starts_with("--"));
    let subject = match flags.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        [] => Subject::Weir,
        ["--cluster"] => Subject::Cluster,
        ["--secured"] => Subject::Secured,
        ["--serverless"] => Subject::Serverless,
        ["--reference-only"] => Subject::Reference,
        _ => return Err(format!("no such options: {}", flags.join(" ")).into()),
    };
    let drivers = chosen(&names, subject)?;
    let known = known_differences(subject)?;

    let work = work_dir()?;
    let mut of_relay = weir_tests::verdict::Verdict::new("clients");
    let Run { mut brokers, mut results } = match subject {
        Subject::Secured => secured::run(&drivers, &work)?,
        _ => run(&drivers, subject, &work, &mut of_relay)?,
    };
    ask_the_reference_again(&mut results, subject, &known, &work)?;

    let mut passed = 0;
    let mut failed = 0;
    for (driver, reference_said, subject_said) in results {
        let (reference_said, subject_said) = if subject == Subject::Cluster {
            (reference_said.without_broker_numbers(), subject_said.without_broker_numbers())
        } else {
            (reference_said, subject_said)
        };
        let (good, bad) = report(&driver, &reference_said, &subject_said, &known);
        passed += good;
        failed += bad;
    }
    if of_relay.is_broken() {
        failed += 1;
    }
    if failed > 0 {
        println!("\noutputs are in {}", work.display());
        for (endpoint, broker) in &mut brokers {
            println!("{} said last:\n{}", endpoint.name, broker.log_tail());
        }
    }
    for (_, broker) in brokers {
        broker.end()?;
    }
    println!("clients: {passed} passed, {failed} failed");
    Ok(if failed == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Starts two brokers or clusters without logins, and runs the drivers at both.
fn run(
    drivers: &[Driver],
    subject: Subject,
    work: &Path,
    of_relay: &mut weir_tests::verdict::Verdict,
) -> Result<Run, AnyError> {
    let certificates = Certificates::make(&work.join("certificates"))?;
    let (reference, reference_broker) = match subject {
        Subject::Cluster => start_reference_cluster(work, &certificates)?,
        _ => start_reference("reference", work, &certificates)?,
    };
    let mut zones = None;
    let (subject, mut subject_broker) = match subject {
        Subject::Cluster => {
            let (endpoint, running, its_zones) = start_cluster(work, &certificates)?;
            zones = its_zones;
            (endpoint, running)
        }
        Subject::Reference => start_reference("reference-again", work, &certificates)?,
        _ => start_weir(work, &certificates, subject == Subject::Serverless)?,
    };
    let (calm, others): (Vec<Driver>, Vec<Driver>) = drivers.iter().partition(|driver| driver.at == Brokers::Several);
    let mut results = run_all(&calm, &reference, &subject)?;
    if !others.is_empty() {
        subject_broker.restart_nodes();
    }
    let (zoned, others): (Vec<Driver>, Vec<Driver>) =
        others.iter().partition(|driver| zones.is_some() && zones::ZONED_DRIVERS.contains(&driver.name));
    results.extend(run_all(&others, &reference, &subject)?);
    if let Some(zones::Zones { bootstrap, switcher }) = zones {
        results.extend(run_all(&zoned, &reference, &Endpoint { bootstrap, ..subject.clone() })?);
        switcher.end(of_relay);
    }
    Ok(Run { brokers: [(reference, reference_broker), (subject, subject_broker)], results })
}

/// Apache Kafka fails a driver now and then on a busy machine. So a driver with differences runs once more at a new
/// reference, whose outcomes count if they leave none. No driver runs at Weir again.
fn ask_the_reference_again(
    results: &mut [(Driver, Outcomes, Outcomes)],
    subject: Subject,
    known: &KnownDifferences,
    work: &Path,
) -> Result<(), AnyError> {
    const NAME: &str = "second-reference";
    let doubtful = results.iter_mut().filter(|(driver, reference_said, subject_said)| {
        !driver.is_of_weir_alone() && !judge(driver, reference_said, subject_said, known).failures.is_empty()
    });
    let doubtful: Vec<_> = doubtful.collect();
    let (reference, _running) = match subject {
        _ if doubtful.is_empty() => return Ok(()),
        Subject::Weir | Subject::Serverless => start_reference(NAME, work, &Certificates::make(&work.join(NAME))?)?,
        Subject::Secured => secured::start_reference_with_users(&work.join(NAME), work)?,
        Subject::Cluster | Subject::Reference => return Ok(()),
    };
    for (driver, reference_said, subject_said) in doubtful {
        let (said_again, _) = run_driver(driver, &reference)?;
        if judge(driver, &said_again, subject_said, known).failures.is_empty() {
            println!("{}: the reference had other outcomes in a second run, and those are Weir's", driver.name);
            *reference_said = said_again;
        }
    }
    Ok(())
}

fn chosen(names: &[String], subject: Subject) -> Result<Vec<Driver>, AnyError> {
    let drivers: &[Driver] = if subject == Subject::Secured { &SECURED_DRIVERS } else { &DRIVERS };
    if let Some(unknown) = names.iter().find(|name| !drivers.iter().any(|driver| driver.name == name.as_str())) {
        let all: Vec<&str> = drivers.iter().map(|driver| driver.name).collect();
        return Err(format!("no driver is called {unknown}; there are {}", all.join(", ")).into());
    }
    let fits = |driver: &Driver| match subject {
        Subject::Secured => true,
        Subject::Cluster => matches!(driver.at, Brokers::Any | Brokers::Several),
        Subject::Weir | Subject::Serverless => driver.at != Brokers::Several,
        Subject::Reference => matches!(driver.at, Brokers::Any | Brokers::One),
    };
    let is_named = |driver: &Driver| names.iter().any(|name| name == driver.name);
    let asked = |driver: &&Driver| fits(driver) && (is_named(driver) || names.is_empty() && driver.runs_unnamed());
    let (ready, missing): (Vec<Driver>, Vec<Driver>) = drivers.iter().filter(asked).partition(|d| d.is_installed());
    for driver in &missing {
        println!("skipped: {} needs its {:?} part installed by tests/run", driver.name, driver.toolchain);
    }
    if env::var_os("CI").is_some() && !missing.is_empty() {
        return Err("drivers are missing, and CI skips none".into());
    }
    Ok(ready)
}

/// A cluster has the differences of one broker, and some of its own.
fn known_differences(subject: Subject) -> Result<KnownDifferences, AnyError> {
    let read = |name: &str| -> Result<KnownDifferences, AnyError> {
        let text = fs::read_to_string(paths::tests_dir().join("clients").join(name))?;
        Ok(KnownDifferences::parse(&text)?)
    };
    Ok(match subject {
        Subject::Reference => KnownDifferences::default(),
        Subject::Weir => read("known-differences.txt")?,
        Subject::Serverless => read("known-differences-serverless.txt")?.on_top_of(read("known-differences.txt")?),
        Subject::Secured => read("known-differences-secured.txt")?,
        Subject::Cluster if weir_tests::relay::is_on() => read("known-differences-relay.txt")?
            .on_top_of(read("known-differences-cluster.txt")?)
            .on_top_of(read("known-differences.txt")?),
        Subject::Cluster => read("known-differences-cluster.txt")?.on_top_of(read("known-differences.txt")?),
    })
}

/// A new directory for this run below the cache. Directories of earlier runs are removed, since large messages fill
/// disks; those of runs that still go on are left alone.
fn work_dir() -> Result<PathBuf, AnyError> {
    let all = paths::cache_dir().join("clients-run");
    fs::create_dir_all(&all)?;
    for entry in fs::read_dir(&all)? {
        let entry = entry?;
        if !Path::new("/proc").join(entry.file_name()).exists() {
            fs::remove_dir_all(entry.path())?;
        }
    }
    let mine = all.join(std::process::id().to_string());
    fs::create_dir_all(&mine)?;
    Ok(mine)
}

/// Runs every driver against both brokers, a few at a time.
fn run_all(
    drivers: &[Driver],
    reference: &Endpoint,
    subject: &Endpoint,
) -> Result<Vec<(Driver, Outcomes, Outcomes)>, AnyError> {
    let jobs: VecDeque<(usize, &Endpoint)> =
        (0..drivers.len()).flat_map(|index| [(index, reference), (index, subject)]).collect();
    let jobs = Mutex::new(jobs);
    let done = Mutex::new(vec![(Outcomes::default(), Outcomes::default()); drivers.len()]);
    let work = || -> Result<(), AnyError> {
        loop {
            let Some((index, endpoint)) = jobs.lock().map_err(|_| "a worker died")?.pop_front() else {
                return Ok(());
            };
            let driver = &drivers[index];
            let outcomes = if driver.is_of_weir_alone() && std::ptr::eq(endpoint, reference) {
                expected(driver)?
            } else {
                let (outcomes, took) = run_driver(driver, endpoint)?;
                println!("ran {} at {}: {} cases in {}", driver.name, endpoint.name, outcomes.len(), seconds(took));
                outcomes
            };
            let mut done = done.lock().map_err(|_| "a worker died")?;
            let slot = if std::ptr::eq(endpoint, reference) { &mut done[index].0 } else { &mut done[index].1 };
            *slot = outcomes;
        }
    };
    thread::scope(|scope| -> Result<(), AnyError> {
        let workers: Vec<_> = (0..WORKERS).map(|_| scope.spawn(work)).collect();
        for worker in workers {
            worker.join().map_err(|_| "a worker died")??;
        }
        Ok(())
    })?;
    let done = done.into_inner().map_err(|_| "a worker died")?;
    Ok(drivers
        .iter()
        .copied()
        .zip(done)
        .map(|(driver, (at_reference, at_subject))| (driver, at_reference, at_subject))
        .collect())
}

/// The outcomes that a driver must have at Weir, where Apache Kafka lacks what it tests.
fn expected(driver: &Driver) -> Result<Outcomes, AnyError> {
    let path = paths::tests_dir().join(format!("clients/expected/{}.txt", driver.name));
    Ok(Outcomes::parse(&(fs::read_to_string(path)? + "driver.exit = ok\n")))
}

fn seconds(took: Duration) -> String {
    format!("{:.1} s", took.as_secs_f64())
}

/// The comparison of one driver's outcomes.
struct Judged {
    cases: usize,
    known_differences: usize,
    failures: Vec<String>,
}

fn judge(driver: &Driver, reference: &Outcomes, subject: &Outcomes, known: &KnownDifferences) -> Judged {
    let (name, verdicts) = (driver.name, compare(driver.name, reference, subject, known));
    let (mut failures, mut known_differences) = (Vec::new(), 0);
    for (case, verdict) in &verdicts {
        match verdict {
            Verdict::Same => {}
            Verdict::Known { .. } => known_differences += 1,
            Verdict::Different { reference, subject } => {
                let [reference, subject] = [reference, subject].map(|said| said.as_deref().unwrap_or("(absent)"));
                failures.push(format!("DIFFERENT {name} | {case}\n  - {reference}\n  + {subject}"));
            }
        }
    }
    // A driver that failed at the reference has given no outcomes worth comparing.
    if reference.outcome("driver.exit").as_deref() != Some("ok") {
        failures.push(format!("FAILED {name} did not finish at the reference: {:?}", reference.outcome("driver.exit")));
    }
    let differing = verdicts.iter().filter(|(_, verdict)| *verdict != Verdict::Same).map(|(case, _)| case.clone());
    for line in known.unused(name, &differing.collect::<Vec<_>>()) {
        failures.push(format!("STALE {name} | {}: no difference any more", line.case));
    }
    Judged { cases: verdicts.len(), known_differences, failures }
}

/// Prints the differences of one driver, and counts.
fn report(driver: &Driver, reference: &Outcomes, subject: &Outcomes, known: &KnownDifferences) -> (usize, usize) {
    let Judged { cases, known_differences, failures } = judge(driver, reference, subject, known);
    failures.iter().for_each(|failure| println!("\n{failure}"));
    let failed = failures.len();
    println!("{}: {cases} cases, {known_differences} known differences, {failed} failed", driver.name);
    (cases.saturating_sub(failed), failed)
}
