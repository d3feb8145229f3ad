//! Backups through an upgrade and the way back. The two releases store their copies in different forms.

use std::path::Path;

use serde_json::Value;
use weir_tests::cluster::{Cluster, NodeOptions};
use weir_tests::load::AnyError;
use weir_tests::process::output_of;
use weir_tests::verdict::Verdict;
use weir_tests::weir::command;

use crate::upgrade::nodes::{self, Version};

const SETTINGS: [&str; 3] =
    ["bucket.upload.interval.ms=1000", "bucket.sweep.interval.ms=1000", "bucket.backup.all.topics=true"];

/// The options of each topic. Uploads of the tiered one wait, so that its records are only in the backups' copies.
const TOPICS: [(&str, &str); 3] = [
    ("plain", ""),
    ("table", "-c cleanup.policy=compact"),
    ("tiered", "-c remote.storage.enable=true -c remote.copy.lag.ms=3600000"),
];

/// Each broker leads one partition of each topic.
const PARTITIONS: usize = 3;

struct Site<'a> {
    dir: &'a Path,
    bucket: String,
    cluster: Cluster,
    /// The time of each backup. Each partition gets a record before it.
    backups: Vec<String>,
}

pub(crate) fn run(released: Version<'_>, dir: &Path, verdict: &mut Verdict) -> Result<(), AnyError> {
    let bucket = format!("bucket.url={}", dir.join("bucket").display());
    let cluster = nodes::form(&dir.join("live"), &[released; 3], &[&SETTINGS[..], &[&bucket]].concat())?;
    let mut site = Site { dir, bucket, cluster, backups: Vec::new() };
    for (topic, options) in TOPICS {
        weir(&site.cluster, &format!("topic create {topic} --partitions {PARTITIONS} {options}"))?;
    }
    site.write_and_back_up()?;

    nodes::restart(&mut site.cluster, 2, Version::Current)?;
    let said = weir(&site.cluster, "backup create --retry-for 5s").unwrap_or_else(|error| error.to_string());
    let is_named = said.contains("Upgrade the broker with the lowest id");
    verdict.check(
        "an upgrade in another order names the broker to upgrade next",
        &Vec::from_iter((!is_named).then_some(said)),
    );

    let current = Version::Current;
    for (index, version) in [(0, current), (1, current), (2, released), (1, released), (0, released)] {
        nodes::restart(&mut site.cluster, index, version)?;
        site.write_and_back_up()?;
    }
    let mut faults = Vec::new();
    for number in 0..site.backups.len() {
        faults.extend(site.restore(number, current)?);
    }
    verdict.check("this version restores the backup after each step", &faults);
    verdict.check(
        "the released version restores its own after the way back",
        &site.restore(site.backups.len() - 1, released)?,
    );
    verdict.check("no node complains of the other's backups", &nodes::complaints(&site.cluster)?);
    Ok(())
}

impl Site<'_> {
    fn write_and_back_up(&mut self) -> Result<(), AnyError> {
        weir(&self.cluster, "partition elect")?;
        let number = self.backups.len();
        for (topic, _) in TOPICS {
            for partition in 0..PARTITIONS {
                weir(&self.cluster, &format!("produce {topic} --partition {partition} -k {number} -v {number}"))?;
            }
        }
        let made: Value = serde_json::from_str(&weir(&self.cluster, "backup create -o json")?)?;
        self.backups.push(made["time"].as_str().ok_or("a backup without a time")?.to_owned());
        Ok(())
    }

    /// Restores a backup beside the cluster, and returns its faults.
    fn restore(&self, number: usize, version: Version<'_>) -> Result<Vec<String>, AnyError> {
        let dir = self.dir.join(format!("{number} by {}", version.name()).replace(' ', "-"));
        let mut node = NodeOptions::combined(&dir, 1, std::slice::from_ref(&self.bucket))?.remove(0);
        node.voters.clear();
        node.arguments = ["--restore", "--read-only", "--restore-at", &self.backups[number]].map(str::to_owned).into();
        version.apply(&mut node);
        let restored = Cluster::of(vec![node])?;
        let expected: Vec<_> = (0..=number).flat_map(|it| vec![format!("{it}={it}"); PARTITIONS]).collect();
        let mut faults = Vec::new();
        for (topic, _) in TOPICS {
            let read = weir(&restored, &format!("consume {topic} --from earliest --exit-at-end --format %o=%s,"))?;
            let mut found: Vec<_> = read.split_terminator(',').collect();
            found.sort_unstable();
            faults.extend((found != expected).then(|| format!("backup {number} has these records of {topic}: {read}")));
        }
        Ok(faults)
    }
}

/// Runs a command, and returns its output.
fn weir(cluster: &Cluster, line: &str) -> Result<String, AnyError> {
    Ok(output_of(&mut command(&cluster.bootstrap(), line.trim_end()))?)
}
