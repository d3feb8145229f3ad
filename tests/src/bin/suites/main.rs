//! The suites that drive real nodes, in one program: `suites NAME [ARGUMENT...]`.
//!
//! `tests/run` installs what a suite needs and starts it. `tests/README.md` tells what each suite proves.

mod applications;
mod bucket;
mod chaos;
mod clients;
mod cluster;
mod container;
mod crossings;
mod disks;
mod drivers;
mod elections;
mod hostile;
mod instructions;
mod manual;
mod migration;
mod network;
mod powercut;
mod schemas;
mod serverless;
mod upgrade;

use std::env;
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use weir_tests::bucket::Storage;
use weir_tests::load::AnyError;

/// The exit status that tells `tests/run` that a suite cannot run on this machine.
const CANNOT_RUN: u8 = 77;
/// The variable that gives a bucket to the nodes of `cluster`, `network`, `powercut` and `disks`.
const WITH_BUCKET: &str = "WEIR_TESTS_WITH_BUCKET";

fn main() -> Result<ExitCode, AnyError> {
    reset_interrupt()?;
    let storage = if env::var_os(WITH_BUCKET).is_some() { Storage::Bucket } else { Storage::Plain };
    let mut arguments = env::args();
    match arguments.nth(1).unwrap_or_default().as_str() {
        "applications" => applications::main(arguments),
        "bucket" => bucket::main(arguments),
        "chaos" => chaos::main(arguments),
        "clients" => clients::main(arguments),
        "clients-record" => clients::recording::main(arguments),
        "cluster" => cluster::main(arguments, storage),
        "container" => container::main(arguments),
        "crossings" => crossings::main(arguments),
        "disks" => disks::main(arguments, storage),
        "elections" => elections::main(),
        "hostile" => hostile::main(arguments),
        "instructions" => instructions::main(arguments),
        "manual" => manual::main(&Vec::from_iter(arguments)),
        "migration" => migration::main(),
        "network" => network::main(arguments, storage),
        "powercut" => powercut::main(arguments, storage),
        "schemas" => schemas::main(arguments),
        "serverless" => serverless::main(arguments),
        "upgrade" => upgrade::main(arguments),
        "bucket-driver" => drivers::bucket::main().map(|()| ExitCode::SUCCESS),
        "compaction-driver" => drivers::compaction::main().map(|()| ExitCode::SUCCESS),
        "librdkafka-driver" => drivers::librdkafka::main().map(|()| ExitCode::SUCCESS),
        "wire-driver" => drivers::wire::main().map(|()| ExitCode::SUCCESS),
        name => Err(format!("no suite is called `{name}`: tests/README.md lists them").into()),
    }
}

/// Lets SIGINT end this program and its children, even if the shell that started it ignores the signal.
///
/// A child inherits an ignored signal, but gets the default action for a handled one. The `manual` suite ends
/// commands with Ctrl-C.
fn reset_interrupt() -> std::io::Result<()> {
    let always = Arc::new(AtomicBool::new(true));
    signal_hook::flag::register_conditional_default(signal_hook::consts::SIGINT, always).map(drop)
}
