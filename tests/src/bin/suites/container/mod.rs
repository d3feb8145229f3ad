//! The container suite: the image that `docker/build` makes, the three zones of `docker/compose.yaml`, compose files
//! that were written for Kafka's images, and Testcontainers, on a Docker engine of its own. `container NAME` runs only
//! files with this name; `container testcontainers` runs only Testcontainers;
//! `container serverless` runs only the provisioners of serverless mode, and `container serverless:NAME` one of them.
//!
//! The engine keeps everything below a temporary directory and is ended with it. The whole suite runs in a network of its
//! own, because an engine takes or removes the bridge of another one in the same network. Without root or an engine the
//! suite prints the reason and ends with status 77.

mod engine;
mod families;
mod image;
mod machines;
mod scaling;
mod serverless;
mod testcontainers;
mod web;

use std::env;
use std::io;
use std::os::unix::process::CommandExt;
use std::process::{Command, ExitCode};
use std::time::Duration;

use tempfile::TempDir;

use weir_tests::load::AnyError;
use weir_tests::verdict::Verdict;
use weir_wait::{PATIENCE, try_until};

use engine::Engine;

const IMAGE: &str = "weir:container-suite";
const SERVICES: [&str; 3] = ["weir-a", "weir-b", "weir-c"];
/// Address of the first zone for clients outside of the network, from the compose file.
const OUTSIDE: &str = "127.0.0.1:19092";
const TOPIC: &str = "zones";
/// How long writes may take to go on without one zone.
const FAILOVER_PATIENCE: Duration = Duration::from_secs(30);
/// Set in the process that has a network of its own.
const IN_OWN_NETWORK: &str = "WEIR_CONTAINER_SUITE_IN_OWN_NETWORK";

pub(crate) fn main(mut arguments: env::Args) -> Result<ExitCode, AnyError> {
    if rustix::process::geteuid().is_root() && env::var_os(IN_OWN_NETWORK).is_none() {
        return Err(run_in_own_network().into());
    }
    let dir = TempDir::new()?;
    let engine = match Engine::start(dir.path()) {
        Ok(engine) => engine,
        Err(error) if error.kind() == io::ErrorKind::Unsupported => {
            println!("container: {error}");
            return Ok(ExitCode::from(crate::CANNOT_RUN));
        }
        Err(error) => return Err(error.into()),
    };
    let mut verdict = Verdict::new("container");
    engine.build_image(IMAGE)?;
    if let Some(name) = arguments.next() {
        match name.strip_prefix("serverless") {
            Some(name) => serverless::run(&engine, dir.path(), name.trim_start_matches(':'), &mut verdict)?,
            None if name == "testcontainers" => testcontainers::run(&engine, &mut verdict)?,
            None => families::run(&engine, dir.path(), &name, &mut verdict)?,
        }
        return Ok(verdict.finish());
    }
    let outcome = image::run(&engine, dir.path(), &mut verdict)
        .and_then(|()| web::alone(&engine, &mut verdict))
        .and_then(|()| zones(&engine, &mut verdict));
    if outcome.is_err() || verdict.is_broken() {
        println!("{}", engine.compose(&["logs", "--tail", "30"]).unwrap_or_else(|error| error.to_string()));
    }
    engine.compose(&["down", "--volumes", "--timeout", "5"])?;
    outcome?;
    families::run(&engine, dir.path(), "", &mut verdict)?;
    testcontainers::run(&engine, &mut verdict)?;
    serverless::run(&engine, dir.path(), "", &mut verdict)?;
    Ok(verdict.finish())
}

/// Starts this suite again, in a network that has nothing but its own loopback. Returns only if it failed.
fn run_in_own_network() -> io::Error {
    let start = r#"ip link set lo up && exec "$0" "$@""#;
    let mut command = Command::new("unshare");
    command.args(["--net", "sh", "-c", start]).args(env::args_os()).env(IN_OWN_NETWORK, "yes").exec()
}

/// Three zones: records are produced at one and consumed at another, while one zone is killed.
fn zones(engine: &Engine, verdict: &mut Verdict) -> Result<(), AnyError> {
    engine.compose(&["up", "--detach"])?;
    let formed = try_until(PATIENCE, || {
        let described = engine.weir_in(SERVICES[1], &["cluster", "describe"], "")?;
        let has_zones = ["zone-a", "zone-b", "zone-c"].iter().all(|zone| described.contains(zone));
        if has_zones { Ok(()) } else { Err(io::Error::other(described)) }
    });
    verdict.holds("three zones form one cluster", formed.is_ok(), || format!("{formed:?}"));
    engine.weir_in(SERVICES[0], &["topic", "create", TOPIC, "--partitions", "3"], "")?;

    let written = engine.weir_in(SERVICES[0], &["produce", TOPIC], "before\n");
    verdict.holds("a record goes in", written.is_ok(), || format!("{written:?}"));
    engine.compose(&["kill", SERVICES[2]])?;
    let written = try_until(FAILOVER_PATIENCE, || engine.weir_in(SERVICES[1], &["produce", TOPIC], "without\n"));
    verdict.holds("records go in without a zone", written.is_ok(), || format!("{written:?}"));
    let read = ["consume", TOPIC, "--from", "earliest", "--exit-at-end"];
    let found = try_until(FAILOVER_PATIENCE, || engine.weir_in(SERVICES[0], &read, ""));
    let has_both = found.as_ref().is_ok_and(|found| found.contains("before") && found.contains("without"));
    verdict.holds("nothing is lost with it", has_both, || format!("{found:?}"));

    engine.compose(&["start", SERVICES[2]])?;
    let came_back = try_until(PATIENCE, || engine.whole(SERVICES[1], TOPIC));
    verdict.holds("the zone comes back into every in-sync set", came_back.is_ok(), || format!("{came_back:?}"));
    let outside = engine.weir_here(&["topic", "list", "--bootstrap", OUTSIDE], "");
    let is_seen = outside.as_ref().is_ok_and(|list| list.contains(TOPIC));
    verdict.holds("clients outside of the network are served", is_seen, || format!("{outside:?}"));
    web::zones(engine, verdict);
    Ok(())
}
