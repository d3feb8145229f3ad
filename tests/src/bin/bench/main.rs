//! The benchmark: Weir, Apache Kafka and bare loops in one run under the same load, in one table.
//!
//! This program starts everything as processes, so that their CPU times are separate: brokers through the tests'
//! harness, and itself again as bare loop and as load client. All figures come from this run. A figure that could not
//! be measured is reported. `tests/bench/README.md` explains each figure.

mod child;
mod cores;
mod latencies;
mod load;
mod loops;
mod memory;
mod options;
mod pace;
mod report;
mod scenario;
mod sockets;
mod subject;

use std::env;
use std::error::Error;
use std::fs;
use std::process::ExitCode;

use clap::Parser;

use crate::options::Options;
use crate::report::Sheet;
use crate::scenario::Bench;

fn main() -> Result<ExitCode, Box<dyn Error>> {
    let arguments: Vec<String> = env::args().skip(1).collect();
    if let [first, role, task] = arguments.as_slice()
        && first == child::CHILD
    {
        run_child(role, task)?;
        return Ok(ExitCode::SUCCESS);
    }
    run(&Options::parse())
}

/// Whether this program is from a release build, and not from the tests' build with its own crate optimised.
fn is_release() -> std::io::Result<bool> {
    Ok(!env::current_exe()?.parent().is_some_and(|folder| folder.ends_with("debug")))
}

fn run_child(role: &str, task: &str) -> Result<(), Box<dyn Error>> {
    match role {
        loops::SERVE => loops::serve(task),
        loops::DRIVE => loops::drive(task),
        load::ROLE => load::work(task),
        scenario::CONTROLLER => scenario::run_controller(task),
        _ => Err(format!("no child is called {role}").into()),
    }
}

/// Runs the chosen scenarios. The exit code tells whether everything ran.
fn run(options: &Options) -> Result<ExitCode, Box<dyn Error>> {
    let work_dir = match &options.work_dir {
        Some(dir) => {
            fs::create_dir_all(dir)?;
            tempfile::Builder::new().prefix("bench-").tempdir_in(dir)?
        }
        None => tempfile::Builder::new().prefix("weir-bench-").tempdir()?,
    };
    let mut sheet = Sheet::default();
    sheet.note(format!(
        "A lone Weir node runs with {}, because Apache Kafka does not flush either. \
         The scenario fsync and serverless mode have Weir's default.",
        subject::WITHOUT_FLUSH
    ));
    if !is_release()? {
        sheet.note("Without --release, Weir's own code in clients and loops is slower than users get it.".to_owned());
    }
    let ran = scenario::run_all(&Bench { options, work_dir: work_dir.path() }, &mut sheet)?;

    println!("\n{}\n\n{}", report::table(&sheet), report::summary::table(&sheet).unwrap_or_default());
    println!("The results are in {}.", options.output.display());
    println!("bench: {ran} passed, {} failed", sheet.failures().len());
    Ok(if sheet.failures().is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}
