//! The image by itself: its binary and size, the time until it is ready, `docker run -p 9092:9092`, and the users that its
//! volumes may belong to.

use std::fs;
use std::os::unix::fs::chown;
use std::path::Path;

use weir_tests::paths;
use weir_tests::verdict::Verdict;
use weir_wait::{PATIENCE, try_until};

use super::engine::Engine;
use super::{AnyError, IMAGE};

/// The user of the first releases' image, whose volumes people still have.
const FORMER_USER: u32 = 10001;
const TOPIC: &str = "greetings";
const CONTAINER: &str = "alone";
const FROM_HOST: [&str; 2] = ["--bootstrap", "localhost:9092"];
const READ: [&str; 5] = ["consume", TOPIC, "--from", "earliest", "--exit-at-end"];
const SECONDS_PER_DAY: f64 = 86_400.0;

pub(super) fn run(engine: &Engine, dir: &Path, verdict: &mut Verdict) -> Result<(), AnyError> {
    print_size(engine)?;
    binary(engine, verdict)?;
    clients(engine, verdict)?;
    users(engine, dir, verdict)
}

fn print_size(engine: &Engine) -> Result<(), AnyError> {
    let bytes: u64 = engine.docker(&["image", "inspect", "--format", "{{.Size}}", IMAGE])?.trim().parse()?;
    let compressed: u64 = engine.shell(r#"docker save "$0" | gzip | wc -c"#, IMAGE)?.trim().parse()?;
    println!("container: the image has {:.1} MB, compressed {:.1} MB", bytes as f64 / 1e6, compressed as f64 / 1e6);
    Ok(())
}

/// Users run the binary that is tested and measured, with its symbols.
fn binary(engine: &Engine, verdict: &mut Verdict) -> Result<(), AnyError> {
    let built = engine.shell(r#"sha256sum <"$0""#, &paths::weir_binary().to_string_lossy())?;
    let packed = engine.docker(&["run", "--rm", "--entrypoint", "sh", IMAGE, "-c", "sha256sum </usr/bin/weir"])?;
    verdict.holds("the image has the binary as it was built", packed == built, || format!("{packed} is not {built}"));
    Ok(())
}

/// `docker run -p 9092:9092` serves clients on the host and in other containers, and keeps their records.
fn clients(engine: &Engine, verdict: &mut Verdict) -> Result<(), AnyError> {
    engine.docker(&["run", "--detach", "--publish", "9092:9092", "--name", CONTAINER, IMAGE])?;
    let created = try_until(PATIENCE, || engine.docker(&create_in(CONTAINER)));
    verdict.holds("a container by itself is a broker", created.is_ok(), || format!("{created:?}"));
    println!("container: ready {:.2} s after its start (goal: 0.3 s)", seconds_to_ready(engine, CONTAINER)?);

    let written = engine.weir_here(&[&["produce", TOPIC][..], &FROM_HOST].concat(), "from the host\n");
    verdict.holds("the host can write through a published port", written.is_ok(), || format!("{written:?}"));
    // Docker gives names only to the containers of networks that people have made.
    let format = "{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}";
    let address = format!("{}:9092", engine.docker(&["inspect", "--format", format, CONTAINER])?.trim());
    let beside = [&["run", "--rm", IMAGE][..], &READ, &["--bootstrap", &address]].concat();
    let read = engine.docker(&beside);
    let is_read = read.as_ref().is_ok_and(|read| read == "from the host\n");
    verdict.holds("another container can read it", is_read, || format!("{read:?}"));

    engine.docker(&["restart", "-t", "10", CONTAINER])?;
    let kept = try_until(PATIENCE, || engine.weir_here(&[&READ[..], &FROM_HOST].concat(), ""));
    let is_kept = kept.as_ref().is_ok_and(|kept| kept == "from the host\n");
    verdict.holds("what it stored outlives a restart", is_kept, || format!("{kept:?}"));

    engine.docker(&["stop", "-t", "10", CONTAINER])?;
    // The first releases ignored this variable, and kept the data where this container has it.
    let elsewhere = ["--volumes-from", CONTAINER, "--env", "KAFKA_LOG_DIRS=/tmp/elsewhere"];
    refuses(engine, verdict, "a start does not leave its data behind", &elsewhere, "set KAFKA_LOG_DIRS to");
    engine.docker(&["rm", "--force", "--volumes", CONTAINER])?;
    Ok(())
}

/// A broker without rights to its directory names the user that has them.
fn users(engine: &Engine, dir: &Path, verdict: &mut Verdict) -> Result<(), AnyError> {
    // Docker makes this directory, as root's.
    let of_root = format!("{}:/var/lib/weir", dir.join("of-root").display());
    let as_other = ["--user", "4321:4321", "--volume", &of_root];
    refuses(engine, verdict, "a start without rights names the user to give them to", &as_other, "chown 4321");

    let no_capabilities = ["--cap-drop", "ALL"];
    serves(engine, verdict, "a container without capabilities is a broker", &no_capabilities)?;
    let former = dir.join("of-former-user");
    fs::create_dir(&former)?;
    chown(&former, Some(FORMER_USER), Some(FORMER_USER))?;
    let volume = format!("{}:/var/lib/weir", former.display());
    let with_volume = [&no_capabilities[..], &["--volume", &volume]].concat();
    let user = FORMER_USER.to_string();
    let (rule, remedy) = ("it names the owner of its volume", format!("--user {user}"));
    refuses(engine, verdict, rule, &with_volume, &remedy);
    serves(engine, verdict, "as that user it is a broker", &[&with_volume[..], &["--user", &user]].concat())
}

/// Starts a container that must end with an error which contains `part`.
fn refuses(engine: &Engine, verdict: &mut Verdict, rule: &str, options: &[&str], part: &str) {
    let refused = engine.docker(&[&["run", "--rm"][..], options, &[IMAGE]].concat());
    let is_refused = refused.as_ref().is_err_and(|error| error.to_string().contains(part));
    verdict.holds(rule, is_refused, || format!("{refused:?}"));
}

/// Starts a container that must take a topic.
fn serves(engine: &Engine, verdict: &mut Verdict, rule: &str, options: &[&str]) -> Result<(), AnyError> {
    engine.docker(&[&["run", "--detach", "--name", CONTAINER][..], options, &[IMAGE]].concat())?;
    let created = try_until(PATIENCE, || engine.docker(&create_in(CONTAINER)));
    let log = || engine.shell(r#"docker logs "$0" 2>&1"#, CONTAINER);
    verdict.holds(rule, created.is_ok(), || format!("{created:?}\n{:?}", log()));
    engine.docker(&["rm", "--force", "--volumes", CONTAINER])?;
    Ok(())
}

fn create_in(container: &str) -> [&str; 7] {
    ["exec", container, "weir", "topic", "create", TOPIC, "--if-not-exists"]
}

/// Time from the start of a container's process until the broker said that it is up.
fn seconds_to_ready(engine: &Engine, container: &str) -> Result<f64, AnyError> {
    let started = engine.docker(&["inspect", "--format", "{{.State.StartedAt}}", container])?;
    let log = engine.shell(r#"docker logs --timestamps "$0" 2>&1"#, container)?;
    let up = log.lines().find(|line| line.contains("weir is up")).and_then(|line| line.split(' ').next());
    let [Some(started), Some(up)] = [Some(started.trim()), up].map(|time| time.and_then(seconds_of_day)) else {
        return Err(format!("no time to compare: {started}{log}").into());
    };
    Ok((up - started).rem_euclid(SECONDS_PER_DAY))
}

/// Reads a time such as `2026-01-02T03:04:05.678Z`, without its date.
fn seconds_of_day(time: &str) -> Option<f64> {
    let (_, clock) = time.split_once('T')?;
    let mut parts = clock.trim_end_matches('Z').split(':');
    parts.try_fold(0.0, |total, part| Some(total * 60.0 + part.parse::<f64>().ok()?))
}
