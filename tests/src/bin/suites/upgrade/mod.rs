//! The upgrade suite: nodes of the previous release and of this one in one cluster, and on one directory.
//!
//! `rolling` upgrades three nodes under load, takes them back, and upgrades them again. `edges` covers a single node, the
//! way back from snapshots with a feature that an operator holds, and a cluster that both releases form. `backups` restores
//! the backups of each step.
//!
//! `upgrade RELEASED`: RELEASED is the `weir` binary of the previous release, which `tests/run` builds.

mod backups;
mod edges;
mod features;
mod group_version;
mod nodes;
mod rolling;
mod transaction_version;

use std::env;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use tempfile::TempDir;

use weir_tests::load::AnyError;
use weir_tests::verdict::Verdict;

use nodes::Version;

/// A scenario takes the previous release and a directory for its nodes.
type Scenario = fn(Version<'_>, &Path, &mut Verdict) -> Result<(), AnyError>;

const SCENARIOS: [(&str, Scenario); 5] = [
    ("backups", backups::run),
    ("rolling", rolling::run),
    ("single-node", edges::single_node),
    ("held", edges::held),
    ("formed-mixed", edges::formed_mixed),
];

pub(crate) fn main(mut arguments: env::Args) -> Result<ExitCode, AnyError> {
    let binary = PathBuf::from(arguments.next().ok_or("usage: upgrade RELEASED")?);
    let dir = TempDir::new()?;
    let mut verdict = Verdict::new("upgrade");
    for (name, scenario) in SCENARIOS {
        println!("upgrade: {name}");
        let outcome = scenario(Version::Released(&binary), &dir.path().join(name), &mut verdict);
        verdict
            .check(&format!("{name} runs to its end"), &Vec::from_iter(outcome.err().map(|error| error.to_string())));
    }
    if verdict.is_broken() {
        println!("upgrade: everything is kept in {}", dir.keep().display());
    }
    Ok(verdict.finish())
}
