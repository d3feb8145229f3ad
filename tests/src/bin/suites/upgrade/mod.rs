//! The upgrade suite: nodes of the released version and of this one in one cluster, and on one directory.
//!
//! `rolling` upgrades three nodes under load, and takes two of them back first. `edges` covers a single node, features
//! that an operator holds, nodes of the released version that come too late, and a throttle that it cannot remove.
//!
//! `upgrade RELEASED`: RELEASED is the `weir` binary of a released version. `tests/run` builds each, and runs the suite
//! once for each.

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

use nodes::Release;

/// A scenario takes the release and a directory for its nodes.
type Scenario = fn(Release<'_>, &Path, &mut Verdict) -> Result<(), AnyError>;

const SCENARIOS: [(&str, Scenario); 5] = [
    ("rolling", rolling::run),
    ("single-node", edges::single_node),
    ("held", edges::held),
    ("formed-mixed", edges::formed_mixed),
    ("throttle", edges::throttle),
];

pub(crate) fn main(mut arguments: env::Args) -> Result<ExitCode, AnyError> {
    let binary = PathBuf::from(arguments.next().ok_or("usage: upgrade RELEASED")?);
    let dir = TempDir::new()?;
    let release = Release::of(&binary, &dir.path().join("release"))?;
    let mut verdict = Verdict::new("upgrade");
    for (name, scenario) in SCENARIOS {
        println!("upgrade: {name}");
        let outcome = scenario(release, &dir.path().join(name), &mut verdict);
        verdict
            .check(&format!("{name} runs to its end"), &Vec::from_iter(outcome.err().map(|error| error.to_string())));
    }
    if verdict.is_broken() {
        println!("upgrade: everything is kept in {}", dir.keep().display());
    }
    Ok(verdict.finish())
}
