//! A driver's view in words: the states of topics and partitions, each problem with its remedy, and the line of
//! `weir health`.

use std::borrow::Cow;
use std::mem::discriminant;
use std::time::Duration;

use weir_controller::decide::SourceTopic;
use weir_controller::image::{MetadataImage, Topic};
use weir_controller::record::{Link, LinkStage};
use weir_private::links::{CopyState, LinkDescription, LinkState, LinkedPartition, LinkedTopic, Remark};
use weir_private::troubles::{Facts, Severity, Trouble};
use weir_protocol::ids::{Offset, PartitionIndex};

use super::late_writes::{LateRange, MAX_RANGES};
use super::view::{Pair, View};
use crate::link::copy::Halt;

/// The most remarks of a list. One more tells the number of the others.
const MAX_REMARKS: usize = 1_000;
/// `weir health` mentions a lag that has lasted this long.
const LASTING_LAG: Duration = Duration::from_secs(10);
/// A source whose ends have stood still for this long has written the markers of all its decided transactions.
const MARKERS_WRITTEN: Duration = Duration::from_secs(2);

pub(super) fn link(image: &MetadataImage, name: &str, link: &Link, view: &View) -> LinkDescription {
    let (mut topics, mut problems) = (Vec::new(), Vec::new());
    let mut lacking = Vec::new();
    let mut own = Vec::from_iter(image.topics_of(link));
    own.sort_by(|one, other| one.0.name.cmp(&other.0.name));
    for (topic, origin) in own {
        let usual = match origin.stage {
            LinkStage::Copying if link.settings.paused => CopyState::Paused,
            LinkStage::Copying if view.unreached.is_some() => CopyState::Waiting,
            LinkStage::Copying => CopyState::Copying,
            LinkStage::Sealing => CopyState::Promoting,
            LinkStage::Promoted { .. } => CopyState::Promoted,
        };
        let indexes = topic.partitions().filter(|_| usual != CopyState::Promoted);
        let partitions = Vec::from_iter(
            indexes.map(|(index, _)| partition(index, view.pair(&topic.name, (topic.id, index)), usual)),
        );
        topics.push(summed(&topic.name, topic.partition_count(), usual, partitions));
        if origin.stage == LinkStage::Copying {
            problems.extend(problems_of(name, topic, view).into_iter().map(|(_, remark)| remark));
            lacking.extend(older_records(topic, view));
        }
    }
    problems.extend(view.written_after_promotion.iter().map(|(topic, ranges)| late_writes(name, topic, ranges, view)));
    let mut described = summary(name, link, view, topics, problems);
    described.left_behind.extend(limited(lacking.into_iter()));
    let copies = image.topics_of(link).filter(|(_, origin)| origin.stage == LinkStage::Copying);
    described.open_transactions = view.open_transactions(copies.map(|(topic, _)| topic));
    described
}

/// The problem of a promoted topic of which the source has further records.
fn late_writes(link: &str, topic: &str, ranges: &[LateRange], view: &View) -> Remark {
    let words = |LateRange { partition, offsets, aborted }: &LateRange| match aborted {
        None => format!("{topic}-{partition} from {} to {}", offsets.start, offsets.end + -1),
        Some(aborted) => format!(
            "{topic}-{partition} from {} to {} (before {}, those of the transactions that the promotion aborted here)",
            aborted.start,
            offsets.end + -1,
            aborted.end
        ),
    };
    let reason = format!(
        "the source has records that are not here, from after the promotion or before a forced one, so offsets of groups \
         are no longer copied: {}{}",
        Vec::from_iter(ranges.iter().take(MAX_RANGES).map(words)).join(", "),
        if ranges.len() > MAX_RANGES { ", and more" } else { "" }
    );
    let reverse = if view.is_source_weir == Some(true) {
        ", or make the source a standby with --reverse. If the promotion was a drill, `weir link rewind` ends it"
    } else {
        ""
    };
    let next = format!(
        "stop its producers there, and move those records by hand; then run `weir link delete {link}`{reverse}"
    );
    Remark::new(format!("topic {topic}"), reason, next)
}

/// The remarks on records that the source has before the starts of a topic's copies.
fn older_records(topic: &Topic, view: &View) -> impl Iterator<Item = Remark> {
    topic.partitions().filter_map(|(index, _)| {
        let name = &topic.name;
        let lacking = view.pair(name, (topic.id, index)).back_at_source()?;
        let reason = format!("it lacks offsets {} to {}, which the source has", lacking.start, lacking.end + -1);
        Some(Remark::new(format!("partition {name}-{index}"), reason, copying_again(name)))
    })
}

/// The description of a link that would create `topics`.
pub(super) fn preview(
    image: &MetadataImage,
    name: &str,
    link: &Link,
    view: &View,
    topics: &[SourceTopic],
) -> LinkDescription {
    let topics = topics.iter().map(|topic| {
        let is_new = image.topic_by_name(&topic.name).is_none();
        let partitions = (0..topic.partitions).map(|partition| {
            let source = view.extent(&topic.name, PartitionIndex(partition));
            let lag = source.filter(|_| is_new).and_then(|it| u64::try_from(it.end - it.start).ok());
            LinkedPartition {
                partition,
                state: CopyState::Copying,
                end: None,
                source_end: source.map(|it| it.end.get()),
                lag,
                resync_drops: Vec::new(),
                refuses_resync: false,
            }
        });
        summed(&topic.name, topic.partitions as usize, CopyState::Copying, partitions.collect())
    });
    summary(name, link, view, topics.collect(), Vec::new())
}

fn summary(name: &str, link: &Link, view: &View, topics: Vec<LinkedTopic>, of_topics: Vec<Remark>) -> LinkDescription {
    let is_promoted = link.is_promoted && topics.iter().all(|topic| topic.state == CopyState::Promoted);
    let is_resting = is_promoted || link.settings.paused;
    let unreached = view.unreached.as_ref().filter(|_| !is_resting).map(|cause| {
        let next = format!(
            "the link retries by itself; after a change of address or login, name the source as for `create` in `weir \
             link alter {name}`; if it is lost, `weir link promote {name} --force` promotes the copy as it is"
        );
        Remark::new("the source", format!("it does not answer the link: {cause}"), next)
    });
    let failure = view.groups.failure.as_ref().filter(|_| view.unreached.is_none() && !is_resting);
    let failure = failure.map(|cause| Remark::new("the offsets of groups", cause, "the link retries by itself"));
    let uncopied = view.topic_problems.iter().map(|(_, remark)| remark.clone());
    let problems = limited(unreached.iter().cloned().chain(uncopied).chain(of_topics).chain(failure));
    let state = match (link.settings.paused, unreached, problems.is_empty()) {
        (true, ..) if !is_promoted => LinkState::Paused,
        (_, Some(_), _) => LinkState::Unreachable,
        (.., false) => LinkState::Troubled,
        _ if is_promoted => LinkState::Promoted,
        _ => LinkState::Copying,
    };
    LinkDescription {
        name: name.to_owned(),
        source: link.access.summary.clone(),
        source_cluster_id: link.source_cluster_id.clone(),
        settings: link.settings.clone(),
        state,
        last_contact_ms: view.contact.map(|at| at.elapsed().as_millis() as u64),
        age_ms: view.began.map(|at| at.elapsed().as_millis() as u64),
        is_stale: false,
        lag: topics.iter().map(|topic| topic.lag).fold(0, u64::saturating_add),
        topics,
        groups: view.groups.copied,
        acls: view.extras.acls,
        quotas: view.extras.quotas,
        users: view.standby.users.copied.len(),
        queues: view.standby.queues.copied.len(),
        deliveries: view.standby.deliveries.copied.len(),
        problems,
        left_behind: limited(left_behind(view).chain(view.groups.left_behind.iter().cloned())),
        open_transactions: view.open_at_source.clone(),
        deleted_topics: link.deleted_topics.iter().filter(|_| !link.is_promoted).map(|it| it.to_string()).collect(),
    }
}

/// The things that are not copied, apart from groups.
pub(super) fn left_behind(view: &View) -> impl Iterator<Item = Remark> {
    view.extras.left_behind.iter().chain(view.standby.left_behind()).chain(&view.left_behind).cloned()
}

pub(super) fn limited(mut remarks: impl Iterator<Item = Remark>) -> Vec<Remark> {
    let mut first = Vec::from_iter(remarks.by_ref().take(MAX_REMARKS));
    match remarks.count() {
        0 => {}
        more => first.push(Remark::new(format!("{more} more"), "they are not shown", "deal with the first ones")),
    }
    first
}

fn summed(name: &str, partition_count: usize, usual: CopyState, partitions: Vec<LinkedPartition>) -> LinkedTopic {
    let state = partitions.iter().map(|it| it.state).fold(usual, Ord::max);
    let lag = partitions.iter().filter_map(|it| it.lag).fold(0, u64::saturating_add);
    let counted = partitions.iter().filter(|it| it.lag.is_some()).count();
    let is_lag_complete = state == CopyState::Promoted || counted == partition_count;
    LinkedTopic { name: name.to_owned(), state, partition_count, lag, is_lag_complete, partitions }
}

fn partition(index: PartitionIndex, pair: Pair<'_>, usual: CopyState) -> LinkedPartition {
    let halt = pair.copy.and_then(|copy| copy.standing.halt.as_ref());
    let state = match halt {
        Some(halt) if halt.is_stop() => CopyState::Stopped,
        _ if usual == CopyState::Paused => usual,
        Some(_) => CopyState::Waiting,
        None if pair.copy.is_none() => CopyState::Waiting,
        None => usual,
    };
    let (end, source_end) = (pair.end().map(Offset::get), pair.source_end().map(Offset::get));
    let dropped = halt.map(Halt::dropped).unwrap_or_default();
    let resync_drops = dropped.iter().map(|range| (range.start.get(), range.end.get() - 1)).collect();
    LinkedPartition {
        partition: index.get(),
        state: state.max(usual),
        end,
        source_end,
        lag: pair.lag(),
        resync_drops,
        refuses_resync: halt.is_some_and(Halt::is_final),
    }
}

/// The problems of a topic that is being copied, each with whether it needs an operator. Partitions with the same kind of
/// problem share a remark.
pub(super) fn problems_of(link: &str, topic: &Topic, view: &View) -> Vec<(bool, Remark)> {
    let (name, mut halts, mut problems) = (&topic.name, Vec::<(&Halt, Vec<PartitionIndex>)>::new(), Vec::new());
    let again = copying_again(name);
    let is_quiet = view.topics.get(name).is_some_and(|it| it.is_current && it.quiet_for >= MARKERS_WRITTEN);
    for (index, _) in topic.partitions() {
        let pair = view.pair(name, (topic.id, index));
        let Some(standing) = pair.copy.map(|copy| &copy.standing) else { continue };
        let remark = |reason: String| Remark::new(format!("partition {name}-{index}"), reason, &again);
        if let Some(offset) = pair.lost_marker().filter(|_| is_quiet) {
            let reason = format!(
                "the source has compacted the marker of the transaction at offset {offset} before it was copied"
            );
            problems.push((true, remark(reason)));
        }
        // A source that is away is told once.
        let halt = standing.halt.as_ref().filter(|halt| view.unreached.is_none() || !matches!(halt, Halt::Source(_)));
        let Some(halt) = halt else { continue };
        match halts.iter_mut().find(|(first, _)| kind(first) == kind(halt)) {
            Some((_, indexes)) => indexes.push(index),
            None => halts.push((halt, vec![index])),
        }
    }
    problems.extend(halts.into_iter().map(|(halt, indexes)| {
        let others = if indexes.len() > 1 { format!(" and {} more", indexes.len() - 1) } else { String::new() };
        let (reason, mut next) = explain(halt, link, name);
        if indexes.len() > 1 && !halt.dropped().is_empty() {
            next += "; with --dry-run, resync names the offsets in the other partitions";
        }
        (halt.is_stop(), Remark::new(format!("partition {name}-{}{others}", indexes[0]), reason, next))
    }));
    problems
}

pub(super) fn copying_again(topic: &str) -> String {
    format!("`weir topic delete {topic}` deletes all its records here, and makes the link copy it again")
}

/// Halts of one kind have the same remedy.
fn kind(halt: &Halt) -> impl Eq + use<> {
    let details = match *halt {
        Halt::Diverged { is_final, is_restored, .. } => (is_final, is_restored),
        Halt::Incomplete { is_in_bucket, .. } => (is_in_bucket, false),
        _ => (false, false),
    };
    (discriminant(halt), details)
}

/// The reason for a halt, and the remedies: first the one that keeps the records.
pub(super) fn explain(halt: &Halt, link: &str, topic: &str) -> (String, String) {
    let again = copying_again(topic);
    let (keep, resync) = (
        format!("`weir link promote {link} {topic} --force` keeps the copy as it is"),
        format!("`weir link resync {link} {topic}`"),
    );
    let dropped = halt.dropped().into_iter().map(|range| format!("{} to {}", range.start, range.end + -1));
    let drops = match Vec::from_iter(dropped).join(" and ") {
        none if none.is_empty() => format!("{resync} drops no record here"),
        offsets => format!("{resync} drops offsets {offsets} here"),
    };
    let by_itself = "it continues by itself";
    match halt {
        Halt::Source(cause) => (format!("the source returns no records: {cause}"), by_itself.to_owned()),
        Halt::Here(cause) => {
            (format!("this cluster accepts no records: {cause}"), format!("see `weir health`; {by_itself}"))
        }
        Halt::Denied => (
            "the source denies the link's login access to the topic".to_owned(),
            format!("allow it Read and DescribeConfigs there; {by_itself}"),
        ),
        Halt::Deleted => (
            "the source has deleted the topic".to_owned(),
            format!("{keep}; `weir topic delete {topic}` deletes the copy too, with all its records"),
        ),
        Halt::Recreated => {
            ("the source has deleted the topic, and created another of its name".to_owned(), format!("{keep}; {again}"))
        }
        Halt::Diverged { at, end, is_final, stays_on_followers, is_restored, is_compacted, .. } => {
            let offsets = format!("the records at offsets {at} to {}", *end + -1);
            let reason = if *is_restored {
                format!("the source was restored from a backup, and lacks {offsets}: this copy may be the only one")
            } else {
                format!(
                    "the source lacks {offsets}, or has others there, as after a restore, a lost disk, an unclean election or \
                     a forced promotion"
                )
            };
            let back = if *is_restored { ", and a link at the source with --reverse then copies it back" } else { "" };
            let save = format!("{keep}{back}");
            let next = if *stays_on_followers {
                format!(
                    "{save}; or save the records that you need: the source uses their leader epoch again, which hides them from \
                     followers here, so only {again}"
                )
            } else if *is_final {
                format!("{save}; or save the records that you need: they are in the bucket, so only {again}")
            } else if *is_compacted {
                format!(
                    "{save}; or save the records that you need, then {drops}, and copies the partition again, because \
                     compaction has removed earlier values of their keys"
                )
            } else {
                format!("{save}; or save the records that you need, then {drops}, and continues")
            };
            (reason, next)
        }
        Halt::Overtaken { end, start, .. } => (
            format!("the source has deleted offsets {end} to {} before they were copied", *start + -1),
            format!("{keep}; {drops}, and continues at {start}"),
        ),
        Halt::Incomplete { starts, is_in_bucket, .. } => (
            format!(
                "the copy lacks offsets {} to {}, which the source has, as after a restore of this cluster",
                starts.source,
                starts.copy + -1
            ),
            if *is_in_bucket {
                format!("its start is stored in the bucket, so only {again}, as far as the source has them")
            } else {
                format!("{drops}, and copies them again with the older ones; {keep}")
            },
        ),
        Halt::Compacted { offset } => (
            format!(
                "the source has compacted records from offset {offset} on while the copy was behind for longer than \
                 delete.retention.ms, so tombstones or markers may be gone"
            ),
            format!("{again}; {resync} continues, and may keep keys that the source has deleted"),
        ),
        Halt::Unreadable { offset, reason } => (
            format!("the batch at offset {offset} cannot be copied: {reason}"),
            format!(
                "let retention or `weir topic trim` at the source remove such batches, or move this topic with MirrorMaker; {keep}"
            ),
        ),
    }
}

/// The line of `weir health`. It names no topic, because its reader may have no right to know them.
pub(super) fn trouble(link: &LinkDescription, view: &View) -> Option<Trouble> {
    let (name, lag) = (&link.name, link.lag);
    let is_lasting = view.behind_since.is_some_and(|since| since.elapsed() >= LASTING_LAG) && lag > 0;
    let (severity, what, effect) = match link.state {
        LinkState::Unreachable => (Severity::Problem, "cannot reach its source".to_owned(), "Nothing is copied."),
        LinkState::Troubled => {
            let stopped =
                link.topics.iter().flat_map(|topic| &topic.partitions).filter(|it| it.state == CopyState::Stopped);
            let what = match (stopped.count(), link.problems.len()) {
                (0, 1) => "has a problem".to_owned(),
                (0, problems) => format!("has {problems} problems"),
                (1, _) => "has a stopped partition".to_owned(),
                (stopped, _) => format!("has {stopped} stopped partitions"),
            };
            let mut halts = view.copies.values().filter_map(|copy| copy.standing.halt.as_ref());
            let effect = if halts.any(|halt| matches!(halt, Halt::Diverged { is_restored: true, .. })) {
                "The source was restored without records that this cluster has. They may exist only here."
            } else {
                "This cluster differs from the source."
            };
            (Severity::Problem, what, effect)
        }
        LinkState::Paused => (
            Severity::Note,
            format!("is paused, {lag} offsets behind its source, as far as is known"),
            "Nothing is copied.",
        ),
        LinkState::Copying if is_lasting => (
            Severity::Note,
            format!("is at least {lag} offsets behind its source"),
            "A loss of the source would lose those records.",
        ),
        LinkState::Copying if view.copies.values().any(|copy| copy.standing.earlier_start.is_some()) => (
            Severity::Note,
            "lacks older records that its source has".to_owned(),
            "A loss of the source would lose those records.",
        ),
        LinkState::Copying if view.has_idle_pattern => (
            Severity::Note,
            "has a pattern that matches no topic".to_owned(),
            "If the pattern is mistyped, a topic is not copied.",
        ),
        LinkState::Copying | LinkState::Promoted => return None,
    };
    let next = format!("weir link {} {name}", if link.state == LinkState::Paused { "resume" } else { "describe" });
    Some(Trouble {
        facts: Facts::default(),
        severity,
        what: format!("link {name} {what}"),
        effect: effect.to_owned(),
        next,
    })
}

/// A name from the source as one word of a command.
pub(super) fn quoted(word: &str) -> Cow<'_, str> {
    shlex::try_quote(word).unwrap_or(word.into())
}
