//! The clients suite: runs every driver at Weir, and compares its outcomes with those recorded at Apache Kafka.
//!
//! `clients [--cluster | --secured | --serverless] [DRIVER...]`: with `--cluster` Weir is three nodes with three replicas
//! of everything, which are restarted one after the other while the drivers run; with `--secured` it has logins and ACLs,
//! and other drivers run; with `--serverless` it is in that mode, with its default limits and a ceiling of one broker.

mod brokers;
mod recorded;
pub(crate) mod recording;
mod restarts;
mod secured;
mod zones;

use std::collections::HashMap;
use std::env;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

use weir_tests::certificates::Certificates;
use weir_tests::clients::{
    Brokers, DRIVERS, Driver, Endpoint, KnownDifferences, OLD_RECORD_READERS, Outcomes, SECRET_SCAN, SECURED_DRIVERS,
    SECURED_USERS, Verdict, compare, run_driver,
};
use weir_tests::load::AnyError;
use weir_tests::paths;

use brokers::{Running, start_cluster, start_weir};
use recorded::Kind;

/// Drivers that run at once: they wait more than they work.
const WORKERS: usize = 3;
/// The drivers that start clients of other languages, and would have fewer cases without them.
const OF_ALL_LANGUAGES: [&str; 2] = ["bucket", "compaction"];

/// A broker or cluster that still runs, and each driver with its outcomes there.
struct Run {
    broker: Running,
    results: Vec<(Driver, Outcomes)>,
}

pub(crate) fn main(arguments: env::Args) -> Result<ExitCode, AnyError> {
    let (flags, names): (Vec<String>, Vec<String>) = arguments.partition(|argument| argument.starts_with("--"));
    let kind = match flags.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        [] | ["--serverless"] => Kind::Single,
        ["--cluster"] => Kind::Cluster,
        ["--secured"] => Kind::Secured,
        _ => return Err(format!("no such options: {}", flags.join(" ")).into()),
    };
    let is_serverless = flags == ["--serverless"];
    let drivers = chosen(&names, kind)?;
    let expected = expected(&drivers, kind)?;
    let mut known = known_differences(kind)?;
    if is_serverless {
        known = differences_in("known-differences-serverless.txt")?.on_top_of(known);
    } else if kind == Kind::Cluster && weir_tests::relay::is_on() {
        known = differences_in("known-differences-relay.txt")?
            .on_top_of(differences_in("known-differences-cluster.txt")?)
            .on_top_of(differences_in("known-differences.txt")?);
    }

    let work = work_dir()?;
    let mut of_relay = weir_tests::verdict::Verdict::new("clients");
    let Run { mut broker, results } = match kind {
        Kind::Single => {
            let (weir, broker) = start_weir(&work, &Certificates::make(&work.join("certificates"))?, is_serverless)?;
            Run { broker, results: run_all(&drivers, &weir)? }
        }
        Kind::Cluster => run_at_cluster(&drivers, &work, &mut of_relay)?,
        Kind::Secured => secured::run(&drivers, &work)?,
    };

    let mut passed = 0;
    let mut failed = usize::from(of_relay.is_broken());
    for (driver, said) in results {
        let said = if kind == Kind::Cluster { said.without_broker_numbers() } else { said };
        let (good, bad) = report(&driver, &expected[driver.name], &said, &known);
        passed += good;
        failed += bad;
    }
    if failed > 0 {
        println!("\nAfter a change of a driver, record it again: tests/run clients-record:DRIVER");
        println!("outputs are in {}\nWeir said last:\n{}", work.display(), broker.log_tail());
    }
    broker.end()?;
    println!("clients: {passed} passed, {failed} failed");
    Ok(if failed == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Starts three nodes, and restarts them while the drivers that allow it run.
fn run_at_cluster(
    drivers: &[Driver],
    work: &Path,
    of_relay: &mut weir_tests::verdict::Verdict,
) -> Result<Run, AnyError> {
    let (weir, mut broker, zones) = start_cluster(work, &Certificates::make(&work.join("certificates"))?)?;
    let (calm, others): (Vec<Driver>, Vec<Driver>) = drivers.iter().partition(|driver| driver.at == Brokers::Several);
    let mut results = run_all(&calm, &weir)?;
    if !others.is_empty() {
        broker.restart_nodes();
    }
    let (zoned, others): (Vec<Driver>, Vec<Driver>) =
        others.iter().partition(|driver| zones.is_some() && zones::ZONED_DRIVERS.contains(&driver.name));
    results.extend(run_all(&others, &weir)?);
    if let Some(zones::Zones { bootstrap, switcher }) = zones {
        results.extend(run_all(&zoned, &Endpoint { bootstrap, ..weir })?);
        switcher.end(of_relay);
    }
    Ok(Run { broker, results })
}

/// Every driver that runs at this kind of broker.
fn drivers_at(kind: Kind) -> Vec<Driver> {
    match kind {
        Kind::Single => DRIVERS.into_iter().filter(|driver| driver.at != Brokers::Several).collect(),
        Kind::Cluster => {
            DRIVERS.into_iter().filter(|driver| matches!(driver.at, Brokers::Any | Brokers::Several)).collect()
        }
        Kind::Secured => [SECURED_USERS].into_iter().chain(SECURED_DRIVERS).chain([SECRET_SCAN]).collect(),
    }
}

fn chosen(names: &[String], kind: Kind) -> Result<Vec<Driver>, AnyError> {
    let mut drivers = drivers_at(kind);
    check_names(names, &drivers)?;
    drivers.retain(|driver| {
        let is_named = names.iter().any(|name| name == driver.name);
        is_named || secured::runs_always(driver) || names.is_empty() && driver.runs_unnamed()
    });
    installed(drivers)
}

fn check_names(names: &[String], drivers: &[Driver]) -> Result<(), AnyError> {
    let mut all: Vec<&str> = drivers.iter().map(|driver| driver.name).collect();
    all.sort_unstable();
    all.dedup();
    match names.iter().find(|name| !all.contains(&name.as_str())) {
        Some(unknown) => Err(format!("no driver here is called {unknown}; there are {}", all.join(", ")).into()),
        None => Ok(()),
    }
}

/// The drivers that can run on this machine. Names the others.
fn installed(drivers: Vec<Driver>) -> Result<Vec<Driver>, AnyError> {
    let has_all_languages = OLD_RECORD_READERS.iter().all(Driver::is_installed);
    let (ready, missing): (Vec<Driver>, Vec<Driver>) = drivers
        .into_iter()
        .partition(|driver| driver.is_installed() && (has_all_languages || !OF_ALL_LANGUAGES.contains(&driver.name)));
    for driver in &missing {
        println!("skipped: {} needs a client that tests/run has not installed", driver.name);
    }
    if env::var_os("CI").is_some() && !missing.is_empty() {
        return Err("drivers are missing, and CI skips none".into());
    }
    Ok(ready)
}

/// The outcomes that each driver must have: Apache Kafka's, or those in `expected` where Kafka lacks what it tests.
fn expected(drivers: &[Driver], kind: Kind) -> Result<HashMap<&'static str, Outcomes>, AnyError> {
    let mut expected = HashMap::new();
    let mut stale = Vec::new();
    for driver in drivers {
        if driver.is_of_weir_alone() {
            let path = paths::tests_dir().join(format!("clients/expected/{}.txt", driver.name));
            expected.insert(driver.name, Outcomes::parse(&(fs::read_to_string(path)? + "driver.exit = ok\n")));
        } else if let Some(recorded) = recorded::read(kind, driver)?.filter(|recorded| recorded.is_current) {
            expected.insert(driver.name, recorded.outcomes);
        } else {
            stale.push(driver.name);
        }
    }
    if !stale.is_empty() {
        let problem = "are missing, or were recorded with other versions of Kafka or the clients";
        let remedy = format!("run `tests/run clients-record:{}`", kind.name());
        return Err(format!("Apache Kafka's outcomes of {} {problem}: {remedy}", stale.join(", ")).into());
    }
    Ok(expected)
}

/// A cluster has the differences of one broker, and some of its own.
fn known_differences(kind: Kind) -> Result<KnownDifferences, AnyError> {
    Ok(match kind {
        Kind::Single => differences_in("known-differences.txt")?,
        Kind::Cluster => {
            differences_in("known-differences-cluster.txt")?.on_top_of(differences_in("known-differences.txt")?)
        }
        Kind::Secured => differences_in("known-differences-secured.txt")?,
    })
}

fn differences_in(file: &str) -> Result<KnownDifferences, AnyError> {
    Ok(KnownDifferences::parse(&fs::read_to_string(paths::tests_dir().join("clients").join(file))?)?)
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

/// Runs the drivers, a few at a time, and returns each with its outcomes.
fn run_all(drivers: &[Driver], endpoint: &Endpoint) -> Result<Vec<(Driver, Outcomes)>, AnyError> {
    let next = AtomicUsize::new(0);
    let work = || -> io::Result<Vec<(Driver, Outcomes)>> {
        let mut results = Vec::new();
        while let Some(driver) = drivers.get(next.fetch_add(1, Ordering::Relaxed)) {
            let (outcomes, took) = run_driver(driver, endpoint)?;
            println!("ran {} at {}: {} cases in {took:.1?}", driver.name, endpoint.name, outcomes.len());
            results.push((*driver, outcomes));
        }
        Ok(results)
    };
    thread::scope(|scope| {
        let workers: Vec<_> = (0..WORKERS).map(|_| scope.spawn(work)).collect();
        let mut results = Vec::new();
        for worker in workers {
            results.extend(worker.join().map_err(|_| "a worker died")??);
        }
        results.sort_by_key(|(driver, _)| driver.name);
        Ok(results)
    })
}

/// Prints the differences of one driver. Returns the numbers of cases that passed and that failed.
fn report(driver: &Driver, expected: &Outcomes, said: &Outcomes, known: &KnownDifferences) -> (usize, usize) {
    let name = driver.name;
    let verdicts = compare(name, expected, said, known);
    let mut known_differences = 0;
    let mut failed = 0;
    for (case, verdict) in &verdicts {
        match verdict {
            Verdict::Same => {}
            Verdict::Known { .. } => known_differences += 1,
            Verdict::Different { reference, subject } => {
                let [reference, subject] = [reference, subject].map(|said| said.as_deref().unwrap_or("(absent)"));
                println!("\nDIFFERENT {name} | {case}\n  - {reference}\n  + {subject}");
                failed += 1;
            }
        }
    }
    let differing = verdicts.iter().filter(|(_, verdict)| *verdict != Verdict::Same).map(|(case, _)| case.clone());
    for line in known.unused(name, &differing.collect::<Vec<_>>()) {
        println!("\nSTALE {name} | {}: no difference any more", line.case);
        failed += 1;
    }
    println!("{name}: {} cases, {known_differences} known differences, {failed} failed", verdicts.len());
    (verdicts.len().saturating_sub(failed), failed)
}
