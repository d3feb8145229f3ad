//! Lets stopped partitions go on with a loss, and reports those that it cannot truncate.
//!
//! A resync never moves a pointer's end back, as a rewind does. A rewind is stored in the metadata, so the next leader
//! finishes a truncation that has reached the bucket and not the disk, and the last backup before it is kept. The consent to
//! a resync lives only in the leader's memory.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::{Instant, sleep};
use weir_broker::partition::PartitionKey;
use weir_controller::decide::LinkChange;
use weir_private::Refused;
use weir_protocol::ids::TopicPartition;

use super::transactions::refuse_open_transactions;
use super::{Driver, describe, groups, promote};
use crate::link::copy::Halt;
use crate::link::steps::{self, Report};
use crate::link::{LinkName, refused};

/// The time for which the answer waits until the partitions go on. An upload may still make their records final.
const PATIENCE: Duration = Duration::from_secs(5);
const INTERVAL: Duration = Duration::from_millis(100);

impl Driver {
    /// Lets the stopped partitions of these topics, or of all, go on with a loss, and has the named topics copied again
    /// that were deleted after their promotion. Returns the names of both. Fails if a partition cannot drop its records.
    pub(in crate::link) async fn resync(&self, topics: Vec<String>) -> Result<Vec<String>, Refused> {
        let image = self.links.image();
        let (_, link) = LinkName::of(&image, &self.name.name)?;
        let is_deleted = |name: &String| !link.is_promoted && link.deleted_topics.contains(name.as_str());
        let (mut resumed, topics): (Vec<_>, Vec<_>) = topics.into_iter().partition(is_deleted);
        let chosen = promote::chosen_topics(&image, &self.name, &link, &topics)?;
        if !resumed.is_empty() {
            self.links.change(&self.name, LinkChange::CopyAgain(resumed.clone())).await?;
            if topics.is_empty() {
                return Ok(resumed);
            }
        }
        let name_of = |(id, index): PartitionKey| {
            chosen.iter().find(|topic| topic.id == id).map(|topic| TopicPartition::new(topic.name.clone(), index.get()))
        };
        let mut cuts = BTreeMap::new();
        let mut dropped = Vec::new();
        for (key, report) in steps::reports(&self.links, &self.name).await {
            if let Some(Halt::Diverged { at, is_final: false, starts, .. }) = report.standing.halt
                && let Some(partition) = name_of(key)
            {
                cuts.insert(partition, at.max(starts.source));
                dropped.push((key.0, key.1, at));
            }
        }
        if !cuts.is_empty() {
            let here = self.links.own_client();
            refuse_open_transactions(&here, &cuts).await?;
            self.links.change(&self.name, LinkChange::Resync(dropped)).await?;
            let failed = |error| refused(format!("the offsets of groups cannot be moved back ({error}): try again"));
            groups::cut_back(&here, &image, &cuts).await.map_err(failed)?;
        }
        let keys = steps::resync(&self.links, &self.name, topics).await;
        let mut stuck = BTreeMap::new();
        for (key, report) in self.reports_after(if link.settings.paused { &[] } else { &keys }).await {
            stuck.extend(name_of(key).zip(report.standing.halt.filter(Halt::is_final)));
        }
        let continuing = keys.into_iter().filter_map(name_of).filter(|partition| !stuck.contains_key(partition));
        resumed.extend(continuing.map(|partition| partition.to_string()));
        match refusal(&self.name.name, &stuck, &resumed) {
            Some(refusal) => Err(refusal),
            None => Ok(resumed),
        }
    }

    /// The leaders' reports, once these partitions go on or have stopped again, or have had the time for that.
    async fn reports_after(&self, keys: &[PartitionKey]) -> Vec<(PartitionKey, Report)> {
        let deadline = Instant::now() + PATIENCE;
        let keys = ahash::AHashSet::from_iter(keys);
        loop {
            let reports = steps::reports(&self.links, &self.name).await;
            let is_open = |(key, Report { standing, .. }): &(PartitionKey, Report)| {
                keys.contains(key) && !standing.is_verified && standing.halt.is_none()
            };
            if !reports.iter().any(is_open) || Instant::now() >= deadline {
                return reports;
            }
            sleep(INTERVAL).await;
        }
    }
}

/// Names the `stuck` partitions, with the cause and the remedy of the first. `None` if there is none.
fn refusal(link: &str, stuck: &BTreeMap<TopicPartition, Halt>, resumed: &[String]) -> Option<Refused> {
    let (first, halt) = stuck.first_key_value()?;
    let names = Vec::from_iter(stuck.keys().map(TopicPartition::to_string));
    let names = promote::some_names(names.iter().map(String::as_str))?;
    let others = promote::some_names(resumed.iter().map(String::as_str));
    let others = others.map(|others| format!("{others} will continue, but ")).unwrap_or_default();
    let (reason, next) = describe::explain(halt, link, &first.topic);
    Some(refused(format!("{others}a resync cannot truncate {names}. In {first}, {reason}. Next: {next}")))
}
