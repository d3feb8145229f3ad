//! A broker under valgrind's callgrind, which counts the instructions of all its threads outside the kernel.

use std::fs;
use std::io;
use std::path::PathBuf;
use std::process::Command;

use weir_tests::process::output_of;
use weir_tests::weir::{Weir, WeirOptions};

pub(super) fn is_installed() -> bool {
    output_of(Command::new("valgrind").arg("--version")).is_ok()
}

/// A running broker whose instructions are counted.
pub(super) struct Callgrind {
    weir: Weir,
    dir: PathBuf,
    /// The number of profiles so far. Callgrind appends it to the name of each.
    profiles: u32,
}

impl Callgrind {
    pub(super) fn start(options: WeirOptions) -> io::Result<Callgrind> {
        let dir = options.dir.clone();
        let mut valgrind = Command::new("valgrind");
        // The start is several times quicker if it is not counted.
        valgrind.args(["--tool=callgrind", "--instr-atstart=no"]);
        valgrind.arg(format!("--callgrind-out-file={}/profile", dir.display()));
        valgrind.arg(format!("--vgdb-prefix={}/vgdb", dir.display()));
        let mut broker = Callgrind { weir: Weir::start_under(valgrind, options)?, dir, profiles: 0 };
        broker.order(&["instrumentation", "on"])?;
        Ok(broker)
    }

    pub(super) fn bootstrap(&self) -> String {
        self.weir.bootstrap()
    }

    /// The instructions that the broker executes while `work` runs.
    pub(super) fn count(&mut self, work: impl FnOnce() -> io::Result<()>) -> io::Result<u64> {
        self.order(&["zero"])?;
        work()?;
        self.order(&["dump"])?;
        self.profiles += 1;
        let profile = fs::read_to_string(self.dir.join(format!("profile.{}", self.profiles)))?;
        let total = profile.lines().find_map(|line| line.strip_prefix("totals: ")?.trim().parse().ok());
        total.filter(|total| *total > 0).ok_or_else(|| io::Error::other("callgrind has counted nothing"))
    }

    /// Sends one of its monitor commands to callgrind, and waits until it is carried out.
    fn order(&mut self, command: &[&str]) -> io::Result<()> {
        let mut vgdb = Command::new("vgdb");
        vgdb.arg(format!("--vgdb-prefix={}/vgdb", self.dir.display()));
        output_of(vgdb.arg(format!("--pid={}", self.weir.process().pid())).args(command)).map(drop)
    }
}
