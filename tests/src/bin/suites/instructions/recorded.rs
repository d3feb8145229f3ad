//! Counts of instructions, and the file `tests/instructions.txt` that records them.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::Command;
use std::str::FromStr;
use std::{env, fmt, fs, io};

use weir_tests::load::AnyError;
use weir_tests::paths;
use weir_tests::process::output_of;

const HEADING: &str = "# The release binary's instructions for one request.\n\
                       # `tests/run instructions:record` writes this file.\n";

/// The instructions for one request of each kind.
#[derive(Debug, Default)]
pub(super) struct Counts {
    /// The architecture and the compiler, such as `x86_64 rustc 1.100.1`.
    pub(super) platform: String,
    pub(super) by_name: BTreeMap<String, u64>,
}

impl Counts {
    /// No counts yet, for this machine and the compiler that the repository is built with here.
    pub(super) fn of_this_platform() -> io::Result<Counts> {
        let version = output_of(Command::new("rustc").arg("--version").current_dir(paths::tests_dir()))?;
        let compiler = version.split(" (").next().unwrap_or_default().trim();
        Ok(Counts { platform: format!("{} {compiler}", env::consts::ARCH), by_name: BTreeMap::new() })
    }

    pub(super) fn recorded() -> Result<Counts, AnyError> {
        let read = || fs::read_to_string(file())?.parse();
        read().map_err(|error: AnyError| format!("{}: {error}", file().display()).into())
    }

    pub(super) fn record(&self) -> io::Result<()> {
        fs::write(file(), format!("{HEADING}{self}"))
    }
}

impl fmt::Display for Counts {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(formatter, "platform {}", self.platform)?;
        self.by_name.iter().try_for_each(|(name, count)| writeln!(formatter, "{name} {count}"))
    }
}

impl FromStr for Counts {
    type Err = AnyError;

    fn from_str(text: &str) -> Result<Counts, AnyError> {
        let mut counts = Counts::default();
        for line in text.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
            let (name, value) = line.split_once(' ').ok_or(format!("`{line}` is not a name and a value"))?;
            if name == "platform" {
                value.clone_into(&mut counts.platform);
            } else {
                counts.by_name.insert(name.to_owned(), value.parse()?);
            }
        }
        Ok(counts)
    }
}

fn file() -> PathBuf {
    paths::tests_dir().join("instructions.txt")
}
