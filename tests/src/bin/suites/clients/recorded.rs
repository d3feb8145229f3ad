//! The files in `tests/clients/kafka`, each with the outcomes of one driver at one kind of Apache Kafka.
//!
//! The first line has a hash of the files that pin Kafka and the clients. The others are `case = outcome`, sorted by case.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::{fs, io};

use aws_lc_rs::digest::{Context, SHA256};
use weir_tests::clients::{Driver, Outcomes};
use weir_tests::paths;

/// The files in `tests/clients` that pin Apache Kafka and the clients. The workspace's lockfile pins `rdkafka`.
const PINS: [&str; 7] = [
    "java/pom.xml",
    "python/requirements.txt",
    "quix/requirements.txt",
    "go/go.mod",
    "go/sarama-1.43/go.mod",
    "node/package-lock.json",
    "rust/Cargo.lock",
];
const HASH_BYTES: usize = 6;
/// The text with which [`Outcomes::outcome`] joins the lines of a case.
const JOIN: &str = "; ";

/// A kind of Apache Kafka, whose outcomes have a folder.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// One broker.
    Single,
    /// Three brokers, with three replicas of everything.
    Cluster,
    /// One broker with logins and ACLs.
    Secured,
}

impl Kind {
    pub(super) const ALL: [Kind; 3] = [Kind::Single, Kind::Secured, Kind::Cluster];

    pub(super) fn name(self) -> &'static str {
        match self {
            Kind::Single => "single",
            Kind::Cluster => "cluster",
            Kind::Secured => "secured",
        }
    }
}

/// The content of one file.
pub(super) struct Recorded {
    pub(super) outcomes: Outcomes,
    /// Whether it was made with the versions of Kafka and of the clients that are pinned now.
    pub(super) is_current: bool,
}

/// Returns `None` if the file is missing.
pub(super) fn read(kind: Kind, driver: &Driver) -> io::Result<Option<Recorded>> {
    let text = match fs::read_to_string(path(kind, driver)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        text => text?,
    };
    let (first, rest) = text.split_once('\n').unwrap_or_default();
    Ok(Some(Recorded { outcomes: Outcomes::parse(rest), is_current: first == first_line()? }))
}

/// The lines of a file for these outcomes by case, which [`Outcomes::parse`] reads back.
pub(super) fn lines(cases: &BTreeMap<String, String>) -> String {
    let mut text = String::new();
    for (case, outcome) in cases {
        let mut lines: Vec<&str> = outcome.split(JOIN).collect();
        // Parsing trims each line.
        if lines.iter().any(|line| line.trim() != *line) {
            lines = vec![outcome];
        }
        text.extend(lines.iter().map(|line| format!("{case} = {line}\n")));
    }
    text
}

pub(super) fn write(kind: Kind, driver: &Driver, lines: &str) -> io::Result<()> {
    fs::create_dir_all(folder(kind))?;
    fs::write(path(kind, driver), format!("{}\n{lines}", first_line()?))
}

fn folder(kind: Kind) -> PathBuf {
    paths::tests_dir().join("clients/kafka").join(kind.name())
}

fn path(kind: Kind, driver: &Driver) -> PathBuf {
    folder(kind).join(format!("{}.txt", driver.name))
}

fn first_line() -> io::Result<String> {
    let mut hash = Context::new(&SHA256);
    for pin in PINS {
        hash.update(&fs::read(paths::tests_dir().join("clients").join(pin))?);
    }
    let lock = fs::read_to_string(paths::repository().join("Cargo.lock"))?;
    for package in lock.split("[[package]]\n").filter(|package| package.starts_with("name = \"rdkafka")) {
        hash.update(package.lines().nth(1).unwrap_or_default().as_bytes());
    }
    let hash: String = hash.finish().as_ref()[..HASH_BYTES].iter().map(|byte| format!("{byte:02x}")).collect();
    Ok(format!("# Apache Kafka's outcomes, written by `tests/run clients-record`. Hash of the pinned versions: {hash}"))
}
