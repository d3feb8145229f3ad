//! Clusters that come back from a directory as their bucket, and restores that are refused.

mod one_node;
mod under_load;

use std::path::Path;
use std::process::Command;
use std::time::UNIX_EPOCH;

use weir_tests::cluster::{Cluster, NodeOptions, Roles};
use weir_tests::paths;
use weir_wait::until;

/// Nodes in the folder `name` of `dir`, which share the bucket in `dir`. `arguments` are those of `weir serve`.
fn nodes(dir: &Path, name: &str, roles: &[Roles], arguments: &str) -> Vec<NodeOptions> {
    let settings = [
        &format!("bucket.url={}", dir.join("bucket").display()),
        "bucket.upload.interval.ms=500",
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users=User:ANONYMOUS",
        "offsets.topic.num.partitions=2",
        "transaction.state.log.num.partitions=3",
    ];
    let nodes = NodeOptions::of(&dir.join(name), roles, &settings.map(str::to_owned)).unwrap();
    let arguments: Vec<_> = arguments.split_whitespace().map(str::to_owned).collect();
    nodes.into_iter().map(|node| NodeOptions { arguments: arguments.clone(), ..node }).collect()
}

/// Runs a command at a cluster. Returns its output, whether or not it succeeds.
fn try_weir(cluster: &Cluster, line: &str) -> Result<String, String> {
    let mut command = Command::new(paths::weir_binary());
    let output = command.args(line.split(' ')).env_clear().env("WEIR_BOOTSTRAP", cluster.bootstrap()).output().unwrap();
    let text = |bytes| String::from_utf8_lossy(bytes).into_owned();
    if output.status.success() { Ok(text(&output.stdout)) } else { Err(text(&output.stdout) + &text(&output.stderr)) }
}

#[track_caller]
fn weir(cluster: &Cluster, line: &str) -> String {
    try_weir(cluster, line).unwrap_or_else(|said| panic!("weir {line}: {said}"))
}

/// Waits for a backup with everything that was acknowledged so far. The last node must be a broker.
#[track_caller]
fn wait_for_backup(cluster: &mut Cluster) {
    let (now, last) = (UNIX_EPOCH.elapsed().unwrap().as_secs_f64(), cluster.len() - 1);
    until("a backup", || cluster.node(last).metric("weir_backup_timestamp_seconds").is_ok_and(|cut| cut > now));
}

/// Waits until `weir health` fails with these words.
#[track_caller]
fn wait_for_problem(cluster: &Cluster, words: &str) {
    until(words, || try_weir(cluster, "health").is_err_and(|said| said.contains(words)));
}
