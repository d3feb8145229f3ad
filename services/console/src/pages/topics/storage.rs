//! The way in which a topic keeps its records: retention, compaction, the bucket, and the relay.

use maud::{Html, html};
use weir_admin::setting::{self, Setting, has_policy};
use weir_admin::topics::compaction::{in_words, saved, soonest};
use weir_client::host::Resource;
use weir_private::log_cleaning::{LogCleaning, NextPass};
use weir_private::topics::Replica;
use weir_protocol::acl::Operation;
use weir_protocol::clock::now_ms;

use super::survey::Survey;
use crate::problem::Problem;
use crate::ui::figures::{self, NONE};
use crate::ui::parts::{self, fact};
use crate::ui::{Command, Tone, text};
use crate::visit::Visit;

/// The most replicas whose obstacle to compaction is told.
const MAX_OBSTACLES: usize = 3;

/// No settings for a user without the right to them. To ask anyway would put a denial into the audit log at each look.
pub(super) async fn settings(visit: &Visit) -> Result<Vec<Setting>, Problem> {
    let may_ask = visit.caller.may(Operation::DescribeConfigs, Resource::Topic(visit.name("topic")));
    if may_ask { super::settings::ask(visit).await } else { Ok(Vec::new()) }
}

pub(super) fn sections(survey: &Survey, settings: &[Setting]) -> Html {
    html! {
        @if !settings.is_empty() { (parts::section("Retention", retention(settings))) }
        @if survey.leaders().any(|it| it.cleaning.is_some()) { (parts::section("Compaction", compaction(survey))) }
        @if survey.topic.is_tiered { (parts::section("Bucket", bucket(survey, settings))) }
        @if is_relayed(survey, settings) { (parts::section("Between zones", relay())) }
    }
}

/// The key has no effect on a link's copy.
pub(super) fn is_relayed(survey: &Survey, settings: &[Setting]) -> bool {
    value(settings, "replication.path") == "bucket" && survey.topic.link.is_none()
}

fn relay() -> Html {
    html! {
        dl.facts {
            (fact("Records travel", "through the bucket, or directly if it fails or traffic is low"))
            (fact("A write waits for", "an upload and a download"))
            (fact("Clients stay in their zone", html! { "with " code { "zone=ZONE" } " in their client.id" }))
        }
        (Command::new("cluster cost"))
    }
}

pub(super) fn value<'a>(settings: &'a [Setting], key: &str) -> &'a str {
    setting::value(settings, key).unwrap_or(NONE)
}

/// The keys `STEM.ms` and `STEM.bytes` in words; `None` if neither is a limit.
fn limits(settings: &[Setting], stem: &str) -> Option<String> {
    let limit = |unit| value(settings, &format!("{stem}.{unit}")).parse().ok().filter(|it| (0..i64::MAX).contains(it));
    let age = limit("ms").map(|ms| format!("after {}", figures::span(ms)));
    let size = limit("bytes").map(|bytes| format!("beyond {} a partition", figures::bytes(bytes.unsigned_abs())));
    age.into_iter().chain(size).reduce(|age, size| format!("{age}, or {size}"))
}

fn retention(settings: &[Setting]) -> Html {
    let limits = if has_policy(settings, "delete") { limits(settings, "retention") } else { None };
    let kept = if has_policy(settings, "compact") { "at least the last record of each key" } else { "every record" };
    let until = if limits.is_some() { ", until it expires" } else { "" };
    html! {
        dl.facts {
            (fact("Keeps", format!("{kept}{until}")))
            (fact("Records expire", limits.as_deref().unwrap_or("never")))
            @if let Some(limits) = self::limits(settings, "segment") { (fact("A new segment begins", limits)) }
        }
        @if limits.is_some() { p.muted { "Only whole segments are deleted, so records can outlast these limits." } }
    }
}

fn compaction(survey: &Survey) -> Html {
    let logs = survey.leaders().filter_map(|it| it.cleaning.as_ref());
    let passes = logs.clone().filter_map(|it| it.last_pass);
    let last = html! {
        @if let Some(ended_ms) = passes.clone().map(|it| it.ended_ms).max() {
            (figures::ago(ended_ms)) ", " (figures::bytes(passes.map(saved).sum())) " saved"
        } @else {
            "none since the leaders started"
        }
    };
    let obstacles = survey.partitions.iter().flat_map(|it| &it.replicas).filter_map(|(broker, replica)| {
        Some(format!("Partition {} on broker {broker}: {}.", replica.partition, obstacle(replica.cleaning.as_ref()?)?))
    });
    html! {
        @for obstacle in obstacles.take(MAX_OBSTACLES) { (parts::notice(Tone::Warning, &obstacle, "")) }
        dl.facts {
            (fact("Last pass", last))
            @if let Some(next) = soonest(logs.clone().map(|it| &it.next_pass)) { (fact("Next pass", next_pass(next))) }
            (fact("Compacted", figures::bytes(logs.clone().map(|it| it.clean_bytes).sum())))
            (fact("Not yet compacted", figures::bytes(logs.map(|it| it.dirty_bytes).sum())))
        }
        (omission(survey))
        (Command::new("topic clean").word(&survey.topic.name))
    }
}

pub(super) fn next_pass(next: &NextPass) -> String {
    text::plain(&in_words(next, now_ms(), figures::bytes))
}

fn obstacle(log: &LogCleaning) -> Option<String> {
    match (log.unreadable_segments.first(), &log.next_pass) {
        (Some(it), _) => Some(format!("the segment at offset {} cannot be read: {}", it.base_offset, it.reason)),
        (None, NextPass::Blocked { reason }) => Some(format!("compaction is blocked: {reason}")),
        (None, _) => None,
    }
}

fn bucket(survey: &Survey, settings: &[Setting]) -> Html {
    let offsets = |count: fn(&Replica) -> Option<i64>| {
        figures::counted(survey.leaders().filter_map(count).sum::<i64>(), "offset")
    };
    let only_uploaded = offsets(|it| Some((it.uploaded?.local_start_offset - it.offsets.as_ref()?.start).max(0)));
    let is_stopped = value(settings, "remote.log.copy.disable").eq_ignore_ascii_case("true");
    html! {
        dl.facts {
            (fact("Only in the bucket", only_uploaded))
            (fact("To upload", offsets(to_upload)))
            @if is_stopped { (fact("Uploads", "stopped by remote.log.copy.disable")) }
            @if let Some(limits) = limits(settings, "local.retention") { (fact("Records leave the disks", limits)) }
        }
        (omission(survey))
    }
}

/// Says how many partitions a sum over the leaders lacks.
fn omission(survey: &Survey) -> Html {
    let missing = survey.partitions.len() - survey.leaders().count();
    html! {
        @if missing > 0 {
            p.muted { "These figures leave out " (figures::counted(missing, "partition")) " without a leader that answers." }
        }
    }
}

/// The number of offsets that are only on disk.
pub(super) fn to_upload(leader: &Replica) -> Option<i64> {
    let offsets = leader.offsets.as_ref()?;
    Some((offsets.end - leader.uploaded.map_or(0, |it| it.end_offset).max(offsets.start)).max(0))
}
