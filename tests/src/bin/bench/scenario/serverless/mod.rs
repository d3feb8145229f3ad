//! Serverless mode with processes: a step in the load, a scale-in, a cluster that sleeps, and loads of several shapes.

pub(super) mod scale_in;
pub(super) mod shapes;
pub(super) mod sleep;
pub(super) mod step;

use std::io;
use std::time::Duration;

use tempfile::TempDir;
use weir_tests::ports;
use weir_tests::scaling::Scaling;
use weir_tests::weir::{Weir, WeirOptions};

use super::Bench;

/// How long a cluster may take to reach a size.
const PATIENCE: Duration = Duration::from_secs(120);

/// One node in serverless mode, and the brokers that it adds.
struct Serverless {
    weir: Weir,
    scaling: Scaling,
    _dir: TempDir,
}

impl Serverless {
    fn start(bench: &Bench<'_>, settings: &[&str]) -> io::Result<Serverless> {
        let dir = tempfile::Builder::new().prefix("serverless-").tempdir_in(bench.work_dir)?;
        let mut options = WeirOptions::new(dir.path())?;
        // The node takes the next port for its controller.
        options.port = ports::free_run(2)?;
        options.settings = Scaling::settings(dir.path());
        options.settings.extend(settings.iter().map(|setting| (*setting).to_owned()));
        let weir = Weir::start(options)?;
        Ok(Serverless { scaling: Scaling::new(&weir.bootstrap(), dir.path()), weir, _dir: dir })
    }

    /// Stops the node in order, so that its brokers have ended before their folders are deleted.
    fn stop(self) -> io::Result<()> {
        self.weir.stop().map(drop)
    }
}
