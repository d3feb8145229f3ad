//! The compose files of `tests/container`: written for the images of Apache Kafka, Confluent and Bitnami, and started
//! with nothing but the image's name changed.
//!
//! The first line of each file tells where its clients connect, in sentences:
//!
//! ```text
//! # From the host: localhost:9092. From a container: kafka:29092. Topics: orders, payments.
//! ```

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use weir_tests::certificates::Certificates;
use weir_tests::paths;
use weir_tests::verdict::Verdict;
use weir_wait::{PATIENCE, try_until};

use super::engine::Engine;
use super::{AnyError, IMAGE};

const TOPIC: &str = "suite-records";
const READ: [&str; 5] = ["consume", TOPIC, "--from", "earliest", "--exit-at-end"];

/// A compose file of the suite's own copy.
struct ComposeFile {
    path: PathBuf,
    /// Its family and its name.
    name: String,
    /// The options of a client on this machine.
    from_host: Vec<String>,
    /// The options of a client in another container, if that can reach a listener.
    from_container: Option<Vec<String>>,
    /// The topics that its services create.
    topics: Vec<String>,
    /// Whether its data lies in a volume, and so outlives the containers.
    keeps_data: bool,
}

/// Runs every file whose name contains `wanted`.
pub(super) fn run(engine: &Engine, dir: &Path, wanted: &str, verdict: &mut Verdict) -> Result<(), AnyError> {
    let certificates = Certificates::make(engine.secrets())?;
    let copies = dir.join("compose");
    copy(&paths::tests_dir().join("container"), &copies)?;
    let mut files = Vec::new();
    for family in fs::read_dir(&copies)? {
        for file in fs::read_dir(family?.path())? {
            let path = file?.path();
            if path.extension().is_some_and(|extension| extension == "yaml") {
                files.push(ComposeFile::read(path, &certificates)?);
            }
        }
    }
    files.sort_by(|left, right| left.name.cmp(&right.name));
    for file in files.iter().filter(|file| file.name.contains(wanted)) {
        let mut check = |rule: &str, outcome: &io::Result<usize>| {
            verdict.holds(&format!("{} {rule}", file.name), outcome.is_ok(), || {
                let log = engine.compose_file(&file.path, &["logs", "--tail", "15"]);
                format!("{outcome:?}\n{}", log.unwrap_or_else(|error| error.to_string()))
            });
        };
        let written = file.serve(engine);
        check("works with another image", &written);
        if let (Ok(written), true) = (written, file.keeps_data) {
            check("keeps its data over down and up", &file.outlive(engine, written));
        }
        engine.compose_file(&file.path, &["down", "--volumes", "--timeout", "5"])?;
    }
    Ok(())
}

/// Copies a directory, and changes the image in each compose file.
fn copy(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let (path, target) = (entry.path(), to.join(entry.file_name()));
        if path.is_dir() {
            copy(&path, &target)?;
        } else if path.extension().is_some_and(|extension| extension == "yaml") {
            let changed = fs::read_to_string(&path)?.lines().map(with_image).collect::<Vec<_>>().join("\n");
            fs::write(target, changed)?;
        } else {
            // The copy keeps the permissions: scripts stay executable.
            fs::copy(path, target)?;
        }
    }
    Ok(())
}

/// The line, with this suite's image if it names one.
fn with_image(line: &str) -> String {
    match line.split_once("image: ") {
        Some((before, _)) if before.trim().is_empty() => format!("{before}image: {IMAGE}"),
        _ => line.to_owned(),
    }
}

impl ComposeFile {
    fn read(path: PathBuf, certificates: &Certificates) -> io::Result<ComposeFile> {
        let text = fs::read_to_string(&path)?;
        let sentences = text.lines().next().unwrap_or_default().trim_start_matches("# ").split(". ");
        let sentences: Vec<_> = sentences.filter_map(|it| it.trim_end_matches('.').split_once(": ")).collect();
        let told = |what: &str| sentences.iter().find(|(told, _)| *told == what).map(|(_, value)| (*value).to_owned());
        let options = |address: String| vec!["--bootstrap".to_owned(), address];
        let from_host = match (told("From the host"), told("From the host over TLS")) {
            (Some(address), _) => options(address),
            (None, Some(address)) => {
                let authority = certificates.authority().display().to_string();
                [options(address), vec!["--tls-ca".to_owned(), authority]].concat()
            }
            (None, None) => return Err(io::Error::other(format!("{} does not tell its address", path.display()))),
        };
        let names = path.ancestors().take(2).filter_map(Path::file_stem).map(|name| name.to_string_lossy());
        Ok(ComposeFile {
            name: names.collect::<Vec<_>>().into_iter().rev().collect::<Vec<_>>().join("/"),
            from_host,
            from_container: told("From a container").map(options),
            topics: told("Topics").map_or_else(Vec::new, |topics| topics.split(", ").map(str::to_owned).collect()),
            keeps_data: text.contains("volumes:"),
            path,
        })
    }

    /// Starts the services, and lets clients of both sides write and read. Returns the number of records.
    fn serve(&self, engine: &Engine) -> io::Result<usize> {
        engine.compose_file(&self.path, &["up", "--detach"])?;
        try_until(PATIENCE, || self.on_host(engine, &["topic", "create", TOPIC, "--if-not-exists"], ""))?;
        self.on_host(engine, &["produce", TOPIC], "from the host\n")?;
        let mut written = 1;
        if let Some(options) = &self.from_container {
            let beside = |words: &[&str], input| engine.weir_beside(&with(words, options), input);
            beside(&["produce", TOPIC], "from a container\n")?;
            written += 1;
            has_records(written, beside(&READ, "")?)?;
        }
        has_records(written, self.on_host(engine, &READ, "")?)?;
        for topic in &self.topics {
            try_until(PATIENCE, || self.on_host(engine, &["topic", "describe", topic], ""))?;
        }
        Ok(written)
    }

    /// Removes the containers, and reads the records that new ones have.
    fn outlive(&self, engine: &Engine, written: usize) -> io::Result<usize> {
        engine.compose_file(&self.path, &["down", "--timeout", "10"])?;
        engine.compose_file(&self.path, &["up", "--detach"])?;
        has_records(written, try_until(PATIENCE, || self.on_host(engine, &READ, ""))?)
    }

    fn on_host(&self, engine: &Engine, words: &[&str], input: &str) -> io::Result<String> {
        engine.weir_here(&with(words, &self.from_host), input)
    }
}

fn has_records(written: usize, read: String) -> io::Result<usize> {
    if read.lines().count() == written {
        Ok(written)
    } else {
        Err(io::Error::other(format!("{written} records were written, and these were read: {read:?}")))
    }
}

fn with<'a>(words: &[&'a str], options: &'a [String]) -> Vec<&'a str> {
    words.iter().copied().chain(options.iter().map(String::as_str)).collect()
}
