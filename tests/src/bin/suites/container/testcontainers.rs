//! The Kafka modules of Testcontainers for Java, Python and Node start the image, in each of their modes. The programs of
//! `tests/testcontainers` then write a record and read it.
//!
//! Nothing is pulled: the suite's network leads nowhere, and the reaper and the checks that need images are off.

use std::path::PathBuf;
use std::process::Command;

use weir_tests::apache_kafka::java_from;
use weir_tests::paths;
use weir_tests::verdict::Verdict;

use super::engine::Engine;
use super::{AnyError, IMAGE};

/// The modules for Python and Node read a tag as a version of Confluent's image. This one has both modes.
const TAGGED: &str = "weir:7.6.0";
const VARIABLES: [(&str, &str); 4] = [
    ("TESTCONTAINERS_RYUK_DISABLED", "true"),
    ("TESTCONTAINERS_CHECKS_DISABLE", "true"),
    // The engine is here, even if this process runs in a container.
    ("TESTCONTAINERS_HOST_OVERRIDE", "localhost"),
    ("TESTCONTAINERS_CONNECTION_MODE", "docker_host"),
];

/// A language, its program without arguments, and the modes of that.
type Module = (&'static str, fn() -> Command, &'static [&'static str]);

const MODULES: [Module; 3] = [
    ("java", java, &["apache", "confluent", "zookeeper"]),
    ("python", python, &["zookeeper", "kraft"]),
    ("node", node, &["zookeeper", "kraft"]),
];

pub(super) fn run(engine: &Engine, verdict: &mut Verdict) -> Result<(), AnyError> {
    engine.docker(&["tag", IMAGE, TAGGED])?;
    for (language, program, modes) in MODULES {
        for mode in modes {
            let value = format!("from {language} in mode {mode}");
            let read = engine.run_client(program().args([TAGGED, mode, &value]).envs(VARIABLES));
            let is_read = read.as_ref().is_ok_and(|read| read.trim() == value);
            let rule = format!("Testcontainers for {language} starts the image in mode {mode}");
            verdict.holds(&rule, is_read, || format!("{read:?}"));
        }
    }
    Ok(())
}

fn java() -> Command {
    let mut command = java_from("testcontainers-java", &["-XX:TieredStopAtLevel=1".to_owned()]);
    command.arg(source("java/OneRecord.java"));
    command
}

fn python() -> Command {
    let mut command = Command::new(paths::cache_dir().join("python/bin/python"));
    command.arg(source("python/one_record.py")).env("PYTHONPATH", paths::cache_dir().join("testcontainers-python"));
    command
}

fn node() -> Command {
    let modules = paths::cache_dir().join("testcontainers-node/node_modules");
    let mut command = Command::new("node");
    command.arg(source("node/one-record.js")).env("NODE_PATH", modules);
    command
}

fn source(file: &str) -> PathBuf {
    paths::tests_dir().join("testcontainers").join(file)
}
