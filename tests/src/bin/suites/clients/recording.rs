//! The suite `clients-record [KIND...] [DRIVER...]`: runs drivers at Apache Kafka, and writes their outcomes to files.
//!
//! Without a driver's name it writes the files that are missing or stale. Kafka fails a driver now and then on a busy
//! machine. So a driver that did not finish, or waited in vain, is not recorded, and each changed outcome is printed.

use std::collections::BTreeMap;
use std::env;
use std::path::Path;
use std::process::ExitCode;

use weir_tests::certificates::Certificates;
use weir_tests::clients::{Brokers, Driver, KnownDifferences, Outcomes, SECURED_USERS, Verdict, compare};

use super::brokers::{start_reference, start_reference_cluster};
use super::recorded::{self, Kind};
use super::{AnyError, Run, check_names, drivers_at, installed, known_differences, run_all, secured, work_dir};

/// The words with which a driver reports the end of its own patience.
const GAVE_UP: &str = "never came";
/// Words of the clients' own timeouts. Some cases provoke one.
const TIMEOUTS: [&str; 4] = ["TimeoutException", "TimeoutError", "timed out", "deadline exceeded"];
/// The outcome of a known difference that depends on timing.
const VARIES: &str = "(varies)";

pub(crate) fn main(arguments: env::Args) -> Result<ExitCode, AnyError> {
    let mut names: Vec<String> = arguments.collect();
    let mut kinds = Kind::ALL.to_vec();
    kinds.retain(|kind| names.iter().any(|name| name == kind.name()));
    names.retain(|name| kinds.iter().all(|kind| name != kind.name()));
    if kinds.is_empty() {
        kinds = Kind::ALL.to_vec();
    }
    let at_kafka = |kind: Kind| drivers_at(kind).into_iter().filter(|driver| !driver.is_of_weir_alone());
    check_names(&names, &Vec::from_iter(kinds.iter().copied().flat_map(at_kafka)))?;

    let all_work = work_dir()?;
    let mut passed = 0;
    let mut failed = 0;
    for kind in kinds {
        let mut drivers = Vec::new();
        for driver in at_kafka(kind) {
            let is_current = recorded::read(kind, &driver)?.is_some_and(|recorded| recorded.is_current);
            if names.iter().any(|name| name == driver.name) || names.is_empty() && !is_current {
                drivers.push(driver);
            }
        }
        let drivers = installed(drivers)?;
        if drivers.is_empty() {
            continue;
        }
        let known = known_differences(kind)?;
        let work = all_work.join(kind.name());
        let Run { broker, results } = run(kind, &drivers, &work)?;
        broker.end()?;
        for (driver, outcomes) in results {
            let outcomes = if kind == Kind::Cluster { outcomes.without_broker_numbers() } else { outcomes };
            let cases = stable_cases(&driver, &outcomes, &known, &work);
            if let Some((case, outcome)) = failure(&driver, &cases, &known) {
                println!("FAILED {}/{} is not recorded: {case} = {outcome}", kind.name(), driver.name);
                failed += 1;
            } else {
                record(kind, &driver, &cases)?;
                passed += 1;
            }
        }
    }
    println!("outputs are in {}", all_work.display());
    println!("clients-record: {passed} passed, {failed} failed");
    Ok(if failed == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

fn run(kind: Kind, drivers: &[Driver], work: &Path) -> Result<Run, AnyError> {
    let certificates = || Certificates::make(&work.join("certificates"));
    let (kafka, broker) = match kind {
        Kind::Single => start_reference(work, &certificates()?)?,
        Kind::Cluster => start_reference_cluster(work, &certificates()?)?,
        Kind::Secured => secured::start_reference(work)?,
    };
    let (mut first, others): (Vec<Driver>, Vec<Driver>) =
        drivers.iter().partition(|driver| driver.at == Brokers::Several || driver.name == SECURED_USERS.name);
    if kind == Kind::Secured {
        first = vec![SECURED_USERS];
    }
    let mut results = run_all(&first, &kafka)?;
    results.extend(run_all(&others, &kafka)?);
    Ok(Run { broker, results })
}

/// The outcomes by case, as every run has them. Only a known difference can hide one that changes from run to run.
fn stable_cases(driver: &Driver, said: &Outcomes, known: &KnownDifferences, work: &Path) -> BTreeMap<String, String> {
    let mut cases = BTreeMap::new();
    for (case, _) in compare(driver.name, said, said, known) {
        let outcome = said.outcome(&case).unwrap_or_default();
        let outcome = match known.find(driver.name, &case) {
            Some(line) if line.subject == VARIES => VARIES.to_owned(),
            Some(_) => without_ports(&outcome.replace(&work.display().to_string(), "DIR")),
            None => outcome,
        };
        cases.insert(case, outcome);
    }
    cases
}

fn without_ports(outcome: &str) -> String {
    let mut parts = outcome.split("127.0.0.1:");
    let mut plain = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        plain.push_str("HOST:PORT");
        plain.push_str(part.trim_start_matches(|c: char| c.is_ascii_digit()));
    }
    plain
}

/// The case which shows that the driver did not finish, or waited in vain.
fn failure<'a>(
    driver: &Driver,
    cases: &'a BTreeMap<String, String>,
    known: &KnownDifferences,
) -> Option<(&'a String, &'a String)> {
    cases.iter().find(|(case, outcome)| match case.as_str() {
        "driver.exit" => *outcome != "ok",
        _ => outcome.contains(GAVE_UP) && known.find(driver.name, case).is_none(),
    })
}

/// Writes the file, and prints the outcomes that have changed; for a new file, those that name a timeout.
fn record(kind: Kind, driver: &Driver, cases: &BTreeMap<String, String>) -> Result<(), AnyError> {
    let file = format!("{}/{}", kind.name(), driver.name);
    let lines = recorded::lines(cases);
    if let Some(earlier) = recorded::read(kind, driver)? {
        let none_known = KnownDifferences::default();
        for (case, verdict) in compare(driver.name, &earlier.outcomes, &Outcomes::parse(&lines), &none_known) {
            if let Verdict::Different { reference, subject } = verdict {
                let [before, now] = [reference, subject].map(|said| said.unwrap_or_else(|| "(absent)".to_owned()));
                println!("CHANGED {file} | {case}\n  - {before}\n  + {now}");
            }
        }
    } else {
        for line in lines.lines().filter(|line| TIMEOUTS.iter().any(|words| line.contains(words))) {
            println!("TIMEOUT {file} | {line}");
        }
    }
    recorded::write(kind, driver, &lines)?;
    println!("recorded {file}: {} cases", cases.len());
    Ok(())
}
