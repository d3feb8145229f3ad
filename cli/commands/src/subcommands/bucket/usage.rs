//! `weir bucket usage`: the size of the cluster's objects beside that of its records.

use std::time::Duration;

use serde::Serialize;
use weir_admin::brokers::{self, Unanswered};
use weir_admin::finding::counted;
use weir_admin::text::quantity::rough_duration;
use weir_controller::balance::Resource;
use weir_private::bucket_usage::{ShowBucketUsage, Space, Usage};
use weir_protocol::clock;
use weir_protocol::ids::BrokerId;

use crate::connection::ClusterOptions;
use crate::error::{CommandError, Failure};
use crate::output::{self, Format, numbers, words};

/// The age from which the figures are shown as those of the last sweep.
const FRESH: Duration = Duration::from_secs(60);

/// The output of `--output json`.
#[derive(Debug, Serialize)]
struct Report {
    url: String,
    #[serde(flatten)]
    space: Space,
}

#[derive(Debug, thiserror::Error)]
enum Unmeasured {
    #[error("cannot get the size of the bucket from broker {0}: {1}")]
    Broker(BrokerId, Unanswered),
    #[error("no broker has measured the bucket")]
    Nowhere,
}

impl Failure for Unmeasured {
    fn hint(&self) -> Option<String> {
        let is_unreached = !matches!(self, Self::Broker(_, Unanswered::Closed | Unanswered::Refused(_)));
        is_unreached.then(|| "`weir health` shows the state of the brokers".to_owned())
    }
}

pub(super) async fn run(cluster: &ClusterOptions) -> Result<(), CommandError> {
    let client = cluster.connect().await?;
    let all = brokers::ask_all(&client, &ShowBucketUsage { lists: false }).await;
    let all = all.map_err(|error| CommandError::client("find the brokers", error))?;
    // Only the broker that sweeps knows what the backups keep.
    let sweeper = all.answers.iter().max_by_key(|(_, usage)| usage.space.map(|space| space.measured_ms));
    let Some((&broker, _)) = sweeper else {
        let first = all.missing.into_iter().next();
        return Err(first.map_or(Unmeasured::Nowhere, |(broker, cause)| Unmeasured::Broker(broker, cause)).into());
    };
    let usage = brokers::ask(&client, broker, &ShowBucketUsage { lists: true }).await;
    let Usage { url, space } = usage.map_err(|cause| Unmeasured::Broker(broker, cause))?;
    let report = Report { url, space: space.ok_or(Unmeasured::Nowhere)? };
    match cluster.output {
        Format::Json => output::print_json(&report),
        Format::Table => output::print(&report.screen(clock::now_ms())),
    }
}

impl Report {
    fn screen(&self, now_ms: i64) -> String {
        let Space { measured_ms, objects, stored_bytes, live_bytes, kept_bytes, backup_bytes } = self.space;
        let size = |bytes: u64| Resource::DiskBytes.figure(bytes as f64).to_string();
        let mut stored = format!("records of tiered topics and of backups, in {}", counted(objects as usize, "object"));
        if live_bytes > 0 {
            stored += &format!("; {:.2} times the live bytes", stored_bytes as f64 / live_bytes as f64);
        }
        let kept = match kept_bytes {
            Some(_) => "stored objects that only kept backups need, as of the last sweep",
            None => "stored objects that only kept backups need; no sweep has measured them yet",
        };
        let rows = [
            ["stored".to_owned(), size(stored_bytes), stored],
            ["live".to_owned(), size(live_bytes), "their records that have not expired".to_owned()],
            ["kept".to_owned(), output::or_dash(kept_bytes.map(size)), kept.to_owned()],
            ["backups".to_owned(), size(backup_bytes), "the backups' metadata, in addition".to_owned()],
        ];
        let age = Duration::from_millis(now_ms.saturating_sub(measured_ms).try_into().unwrap_or(0));
        let time = if age < FRESH { String::new() } else { format!(", measured {} ago", rough_duration(age)) };
        format!("{}{time}\n\n{}", self.url, output::table([words("BYTES"), numbers("SIZE"), words("MEANING")], rows))
    }
}
