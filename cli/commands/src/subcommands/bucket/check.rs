//! `weir bucket check`: tries the bucket that a node's settings name. `weir_bucket::Trial` makes the requests; this file
//! puts the results into words.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, ValueEnum};
use serde::Serialize;
use weir_admin::finding::{Finding, Outcome, Severity, counted, some};
use weir_bucket::{Bucket, BucketConfig, BucketError, Retries, Step, TRIAL_BYTES, Trial};
use weir_config::BrokerConfig;
use weir_protocol::ordered::Ordered;
use weir_storage::identity::{Owner, inspect};

use crate::error::CommandError;
use crate::node::{NodeOptions, data_owner};
use crate::output::checked::Checked;
use crate::output::{self, Format};

/// S3 refuses requests at three times this difference of the clocks.
const MAX_CLOCK_DIFFERENCE_S: i64 = 300;
/// Half of the time for which a fetch waits for the bucket by default.
const SLOW_READ: Duration = Duration::from_millis(250);

#[derive(Debug, Args)]
pub(super) struct Arguments {
    /// The node's server.properties file.
    #[arg(long, short, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Set a configuration key, over the file and the WEIR_* variables; may be given many times.
    #[arg(long = "override", short = 'o', value_name = "KEY=VALUE")]
    overrides: Vec<String>,
    /// List every check, also those that found nothing.
    #[arg(long, short)]
    verbose: bool,
    /// Text for people or JSON for programs; -o json works too.
    #[arg(long, value_enum, default_value_t = Format::Table)]
    output: Format,
}

/// The output of `--output json`.
#[derive(Debug, Serialize)]
struct Report {
    /// Whether no check found a problem.
    usable: bool,
    url: String,
    /// The store's address; none for a directory.
    endpoint: Option<String>,
    region: Option<String>,
    /// The source of credentials.
    credentials: Option<&'static str>,
    /// The ids of the clusters that have objects under the prefix.
    clusters: Vec<String>,
    /// The time of each step that has succeeded.
    times_ms: BTreeMap<&'static str, f64>,
    /// How far the store's clock is ahead of this machine's.
    clock_ahead_s: Option<i64>,
    checks: Vec<Checked>,
}

pub(super) async fn run(arguments: Arguments) -> Result<(), CommandError> {
    // `-o` sets a key for `weir serve`, and the format for the other commands. A format has no equals sign.
    let (mut format, mut overrides) = (arguments.output, Vec::new());
    for word in arguments.overrides {
        match Format::from_str(&word, false) {
            Ok(named) => format = named,
            Err(_) => overrides.push(word),
        }
    }
    let (settings, warnings) = NodeOptions::new(arguments.config, overrides).settings().map_err(CommandError::Serve)?;
    let config = BrokerConfig::new(settings);
    // A directory must be tried as the broker's user, and folders of root would shut the broker out.
    if let Err(error) = config.as_ref().map_or(Ok(()), data_owner::become_owner) {
        output::remark(&format!("this runs as root, as the broker does: {error}"));
    }
    warnings.iter().for_each(|warning| output::remark(&warning.to_string()));
    let config = config.map_err(|error| CommandError::Serve(error.to_string()))?;
    let Some(settings) = &config.bucket else {
        let message =
            "these settings name no bucket: give the node's file with --config, or -o bucket.url=s3://name/prefix";
        return Err(CommandError::Usage(message.to_owned()));
    };
    let keys = config.key_wrap().map_err(|error| CommandError::Serve(error.to_string()))?;
    let bucket = Bucket::open_with(&settings.bucket, keys, Retries::Quick)
        .map_err(|error| CommandError::Serve(error.to_string()))?;
    let owner = Owner { node_id: config.node_id, cluster_id: None, boot_id: None };
    let own_cluster = config.directories().iter().find_map(|dir| inspect(dir, &owner).ok()??.cluster_id);
    let report = Report::new(&settings.bucket, &Trial::of(&bucket).await, own_cluster.as_deref());
    match format {
        Format::Json => output::print_json(&report)?,
        Format::Table => output::print(&report.screen(arguments.verbose))?,
    }
    if report.usable { Ok(()) } else { Err(CommandError::Told) }
}

impl Report {
    /// `own_cluster` is the id in the node's directories.
    fn new(config: &BucketConfig, trial: &Trial, own_cluster: Option<&str>) -> Self {
        let (endpoint, region, credentials) = match config {
            BucketConfig::S3(s3) => (Some(&s3.endpoint), Some(s3.region.clone()), Some(s3.credentials.name())),
            BucketConfig::Cloud(cloud) => (Some(&cloud.endpoint), None, Some(cloud.credentials.name())),
            BucketConfig::Directory(_) | BucketConfig::ReadOnly { .. } => (None, None, None),
        };
        let mut checks: Vec<_> = trial.steps.iter().map(|step| Checked::new(step.name, of_step(step, trial))).collect();
        checks.extend(trial.clock_ahead_s.map(|ahead_s| Checked::new("clock", clock(ahead_s))));
        checks
            .extend(trial.is_listing_sorted.filter(|_| endpoint.is_some()).map(|it| Checked::new("order", order(it))));
        let times = trial.steps.iter().filter_map(|step| Some((step.name, *step.outcome.as_ref().ok()?)));
        let range_time = times.clone().find(|(name, _)| *name == "range");
        checks.extend(range_time.map(|(_, time)| Checked::new("latency", latency(time))));
        checks.extend(trial.ring_keys.map(|_| Checked::new("clusters", clusters(&trial.clusters, own_cluster))));
        Self {
            usable: checks.iter().all(|check| check.verdict != "problem"),
            url: config.url(),
            endpoint: endpoint.map(|url| url.as_str().trim_end_matches('/').to_owned()),
            region,
            credentials,
            clusters: trial.clusters.clone(),
            times_ms: times.map(|(name, time)| (name, time.as_micros() as f64 / 1000.0)).into_map(),
            clock_ahead_s: trial.clock_ahead_s,
            checks,
        }
    }

    fn screen(&self, verbose: bool) -> String {
        let problems = self.checks.iter().filter(|check| check.verdict == "problem").count();
        let mut text = if self.usable {
            format!("{} works", self.url)
        } else {
            format!("{}: {}", counted(problems, "problem"), self.url)
        };
        if let (Some(endpoint), Some(credentials)) = (&self.endpoint, self.credentials) {
            let region = self.region.as_ref().map(|region| format!(", region {region}")).unwrap_or_default();
            text += &format!("\n  store: {endpoint}{region}, credentials: {credentials}");
        }
        if let [Some(write), Some(read), Some(range)] = ["write", "read", "range"].map(|step| self.times_ms.get(step)) {
            let mebibytes = TRIAL_BYTES >> 20;
            text += &format!(
                "\n  times: {write:.0} ms to write {mebibytes} MiB, {read:.0} ms to read it, {range:.0} ms for a small read"
            );
        }
        if self.times_ms.contains_key("list") {
            text += &format!(
                "\n  clusters: {}",
                if self.clusters.is_empty() { "none".to_owned() } else { some(&self.clusters) }
            );
        }
        text.extend(self.checks.iter().filter_map(|check| check.block(self.usable)));
        text.extend(verbose.then(|| format!("\n\n{}", Checked::table(&self.checks))));
        text
    }
}

fn found(severity: Severity, what: String, effect: &str, next: &str) -> Outcome {
    Outcome::Found(Finding { severity, what, objects: Vec::new(), effect: effect.to_owned(), next: next.to_owned() })
}

fn of_step(step: &Step, trial: &Trial) -> Outcome {
    let (doing, effect) = match step.name {
        "list" | "listing" => ("list objects", "Nothing is uploaded, backed up, restored or deleted."),
        "keys" => ("open the bucket's keys", "This node cannot read the objects that they encrypt."),
        "write" => ("write an object", "Nothing is uploaded or backed up, and tiered topics stay on the disks."),
        "delete" => {
            ("delete objects", "Expired records stay in the bucket, and so does this check's folder in check/.")
        }
        _ => ("read an object", "Records that have left the disks cannot be read."),
    };
    let problem = |cause: &str, next: &str| found(Severity::Problem, format!("cannot {doing}: {cause}"), effect, next);
    match &step.outcome {
        Err(BucketError::Store { url, fault, cause }) => problem(cause, fault.remedy(url)),
        Err(error) => {
            let message = error.to_string();
            let (cause, next) = message.split_once("; ").unwrap_or((&message, "check the bucket's settings"));
            problem(cause, next)
        }
        Ok(_) => match trial.ring_keys.filter(|keys| step.name == "keys" && keys.unreadable > 0) {
            Some(keys) => problem(
                &format!("{} of {} need a master key that this node lacks", keys.unreadable, keys.total),
                "give this node the cluster's master keys, as in encryption.key.file",
            ),
            None => Outcome::Well,
        },
    }
}

fn clock(ahead_s: i64) -> Outcome {
    if ahead_s.abs() <= MAX_CLOCK_DIFFERENCE_S {
        return Outcome::Well;
    }
    let what = format!("the clocks of this machine and of the store differ by {} s", ahead_s.abs());
    found(Severity::Note, what, "At 15 minutes, the store rejects every request.", "set both clocks, as by NTP")
}

fn order(is_sorted: bool) -> Outcome {
    if is_sorted {
        return Outcome::Well;
    }
    found(
        Severity::Note,
        "the store lists objects out of order".to_owned(),
        "Weir sorts every listing itself.",
        "nothing",
    )
}

fn latency(time: Duration) -> Outcome {
    if time <= SLOW_READ {
        return Outcome::Well;
    }
    let what = format!("a small read takes {} ms", time.as_millis());
    found(Severity::Note, what, "Consumers of old records start slowly.", "use a store near the brokers")
}

fn clusters(ids: &[String], own: Option<&str>) -> Outcome {
    if let Some(own) = own.filter(|own| !ids.iter().any(|id| id == own)) {
        return found(
            Severity::Note,
            format!("the prefix holds nothing of this node's cluster {own}"),
            "That is right only if the cluster has not used a bucket yet.",
            "otherwise correct bucket.url or bucket.endpoint, or mount the directory's volume",
        );
    }
    if ids.len() < 2 {
        return Outcome::Well;
    }
    found(
        Severity::Note,
        format!("the prefix holds {} clusters", ids.len()),
        "Each keeps to its own folder, but they must share the master key, and a restore must name one.",
        "give each new cluster a prefix of its own in bucket.url",
    )
}

#[cfg(test)]
mod tests {
    use weir_bucket::{Fault, RingKeys};

    use super::*;

    #[test]
    fn a_failed_step_is_a_problem_with_its_remedy_and_the_rest_are_notes() {
        let step = |name, outcome| Step { name, outcome };
        let mut trial = Trial {
            steps: vec![
                step("list", Ok(Duration::ZERO)),
                step("keys", Ok(Duration::ZERO)),
                step("range", Ok(SLOW_READ * 2)),
            ],
            clusters: vec!["one".into(), "two".into()],
            ring_keys: Some(RingKeys::default()),
            is_listing_sorted: Some(true),
            clock_ahead_s: Some(-400),
        };
        let screen = |trial: &Trial| Report::new(&BucketConfig::directory("/b".into()), trial, None).screen(false);
        let elsewhere = Report::new(&BucketConfig::directory("/b".into()), &trial, Some("three")).screen(false);
        assert!(elsewhere.contains("nothing of this node's cluster three"), "{elsewhere}");
        let notes = screen(&trial);
        for words in ["file:///b works\n  clusters: one, two", "differ by 400 s", "takes 500 ms", "holds 2 clusters"] {
            assert!(notes.contains(words), "{notes}");
        }
        let denied = BucketError::Store { url: String::new(), fault: Fault::Denied, cause: "403".into() };
        trial.steps.extend([step("delete", Err(denied)), step("read", Err(BucketError::Missing { name: "a".into() }))]);
        trial.ring_keys = Some(RingKeys { total: 2, unreadable: 1 });
        let problems = screen(&trial);
        for words in [
            "3 problems",
            "1 of 2 need a master key",
            "cannot delete objects: 403",
            "Next: allow s3:",
            "Next: restore it",
        ] {
            assert!(problems.contains(words), "{problems}");
        }
    }
}
