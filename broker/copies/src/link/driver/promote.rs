//! The promotion of a link's topics. Each request takes it as far as it can go now, and keeps no state.

use std::sync::Arc;
use std::time::Duration;

use ahash::AHashMap;
use tokio::time::Instant;
use weir_controller::decide::LinkChange;
use weir_controller::image::{MetadataImage, Topic};
use weir_controller::record::{Link, LinkStage};
use weir_private::Refused;
use weir_private::links::{LinkAnswer, Promote, Promotion, Remark};
use weir_protocol::clock::now_ms;
use weir_protocol::ids::{Offset, PartitionIndex};
use weir_protocol::ordered::Ordered;

use super::view::View;
use super::{Driver, describe};
use crate::link::{LinkName, refused, steps};

/// The time for which a step waits for a new look at the source.
const LOOK_PATIENCE: Duration = Duration::from_secs(15);
/// The same for a forced one, whose source may be lost.
const FORCED_LOOK_PATIENCE: Duration = Duration::from_secs(2);

impl Driver {
    pub(in crate::link) async fn promote(&self, request: &Promote) -> Result<LinkAnswer, Refused> {
        let is_current = self.look_again(if request.force { FORCED_LOOK_PATIENCE } else { LOOK_PATIENCE }).await;
        let _promoting = self.promoting.lock().await;
        let (image, mut view) = (self.links.image(), View::clone(&self.view()));
        let (_, link) = LinkName::of(&image, &self.name.name)?;
        let chosen = chosen_topics(&image, &self.name, &link, &request.topics)?;
        let mut copying = chosen.clone();
        copying.retain(|topic| image.links().of_topic(topic.id).is_some_and(|it| it.stage == LinkStage::Copying));
        let is_of_link = request.topics.is_empty() && !link.is_promoted;
        if request.force {
            view.copies.extend(steps::reports(&self.links, &self.name).await);
        } else if is_of_link || !copying.is_empty() {
            if !is_current {
                return Ok(LinkAnswer::Waiting { lag: 0, reason: "the source is slow to answer".to_owned() });
            }
            if let Some(waiting) = judge(request, link.settings.paused, &copying, &view, Instant::now())? {
                return Ok(waiting);
            }
        }
        let open = view.open_transactions(copying.iter());
        if request.stops_at_transactions && !open.is_empty() {
            return Ok(LinkAnswer::OpenTransactions(open));
        }
        let topics = copying.iter().map(|topic| topic.id).collect();
        self.links.change(&self.name, LinkChange::Seal { topics, is_last: request.topics.is_empty() }).await?;
        let aborted_transactions = match self.finish_promotions().await {
            Ok(aborted) => aborted,
            Err(reason) => return Ok(LinkAnswer::Waiting { lag: 0, reason }),
        };
        steps::spread_metadata(&self.links, &self.name).await;
        let promotion = outcome(&self.links.image(), request, &chosen, &view, is_current);
        Ok(LinkAnswer::Promoted(Promotion { aborted_transactions, aborted_from: open, ..promotion }))
    }

    /// Promotes the sealed topics whose leaders have all ended their copies. Returns the number of aborted transactions,
    /// or the reason why a topic stays sealed.
    pub(super) async fn finish_promotions(&self) -> Result<u64, String> {
        let image = self.links.image();
        let Some(link) = self.name.find(&image) else { return Ok(0) };
        let sealed = Vec::from_iter(image.topics_of(&link).filter(|(_, origin)| origin.stage == LinkStage::Sealing));
        if sealed.is_empty() {
            return Ok(0);
        }
        let seals: AHashMap<_, _> = steps::seal(&self.links, &self.name).await.into_iter().collect();
        let (mut promoted, mut aborted, mut obstacle) = (Vec::new(), 0, None);
        for (topic, _) in sealed {
            let seal = |(index, _)| {
                let seal = seals
                    .get(&(topic.id, index))
                    .cloned()
                    .unwrap_or_else(|| Err("its leader does not answer".to_owned()));
                seal.map_err(|cause| format!("partition {}-{index} is not sealed yet: {cause}", topic.name))
            };
            match topic.partitions().map(seal).collect::<Result<Vec<_>, _>>() {
                Ok(seals) => {
                    aborted += seals.iter().map(|seal| seal.aborted).sum::<u64>();
                    promoted.push((topic.id, seals.iter().map(|seal| seal.copied_end).collect()));
                }
                Err(cause) => obstacle = Some(cause),
            }
        }
        if !promoted.is_empty() {
            let topics = promoted.len();
            self.links.change(&self.name, LinkChange::Promote(promoted)).await.map_err(|error| error.message)?;
            tracing::info!(link = %self.name.name, topics, aborted_transactions = aborted, "topics of a link are promoted");
        }
        obstacle.map_or(Ok(aborted), Err)
    }
}

/// The link's topics with these names, or all of them.
pub(super) fn chosen_topics(
    image: &MetadataImage,
    name: &LinkName,
    link: &Link,
    names: &[String],
) -> Result<Vec<Arc<Topic>>, Refused> {
    let mut own = image.topics_of(link).map(|(topic, _)| (&*topic.name, topic.clone())).into_map();
    if let Some(other) = names.iter().find(|it| !own.contains_key(it.as_str())) {
        let link = &name.name;
        return Err(refused(format!("link {link} has no topic {other}: `weir link describe {link}` lists its topics")));
    }
    own.retain(|own, _| names.is_empty() || names.iter().any(|name| name == own));
    Ok(own.into_values().collect())
}

/// Refuses a promotion that no wait would allow, and returns the reason for a wait if there is one. Pure.
pub(super) fn judge(
    request: &Promote,
    is_paused: bool,
    topics: &[Arc<Topic>],
    view: &View,
    now: Instant,
) -> Result<Option<LinkAnswer>, Refused> {
    let name = &request.name;
    if is_paused {
        return Err(refused(format!("the link is paused: run `weir link resume {name}` first, or add --force")));
    }
    if let Some(cause) = &view.unreached {
        return Err(refused(format!(
            "the source does not answer the link ({cause}): fix that, or if it is lost, --force promotes the copy as it is"
        )));
    }
    let is_chosen = |topic: &str| request.topics.is_empty() || request.topics.iter().any(|it| it == topic);
    let uncopied =
        view.topic_problems.iter().filter(|(topic, _)| is_chosen(topic)).map(|(_, remark)| (true, remark.clone()));
    let problems =
        Vec::from_iter(uncopied.chain(topics.iter().flat_map(|topic| describe::problems_of(name, topic, view))));
    if let Some((_, Remark { subject, reason, next })) = problems.iter().find(|(needs_operator, _)| *needs_operator) {
        return Err(refused(format!("{subject}: {reason}. Next: {next}")));
    }
    let waited = Duration::from_millis(request.waited_ms);
    let ends = |topic: &Topic| view.topics.get(&topic.name);
    let written = topics.iter().filter(|topic| ends(topic).is_some_and(|ends| ends.has_moved_within(waited, now)));
    if let Some(written) = some_names(written.map(|topic| &*topic.name)) {
        return Err(refused(format!("the source still accepts records for {written}: stop their producers first")));
    }
    let pairs = || {
        let partitions = topics.iter().flat_map(|topic| topic.partitions().map(move |(index, _)| (topic, index)));
        partitions.map(|(topic, index)| (topic, index, view.pair(&topic.name, (topic.id, index))))
    };
    let is_seen =
        |topic: &Topic| ends(topic).is_some_and(|it| it.is_current && it.partitions.len() <= topic.partition_count());
    let is_quiet = |topic: &Topic| ends(topic).is_some_and(|it| it.quiet_for.as_millis() >= request.quiet_ms.into());
    let reason = if let Some(topic) = topics.iter().find(|topic| !is_seen(topic)) {
        format!("the source does not report the end offsets of {}", topic.name)
    } else if let Some((topic, index, _)) = pairs().find(|(.., pair)| !pair.is_whole() || pair.lost_marker().is_some())
    {
        let waits = problems.first().map(|(_, it)| format!("{}: {}", it.subject, it.reason));
        waits.unwrap_or_else(|| format!("partition {}-{index} lags", topic.name))
    } else if let Some(cause) = &view.groups.failure {
        format!("the offsets of groups: {cause}")
    } else if !topics.iter().all(|topic| is_quiet(topic)) {
        format!("the source must receive no record for {:?}", Duration::from_millis(request.quiet_ms))
    } else {
        return Ok(None);
    };
    let lag = pairs().filter_map(|(.., pair)| pair.lag()).fold(0, u64::saturating_add);
    Ok(Some(LinkAnswer::Waiting { lag, reason }))
}

/// The first names, and the number of the others; `None` if there is no name.
pub(super) fn some_names<'a>(mut names: impl Iterator<Item = &'a str>) -> Option<String> {
    const SHOWN: usize = 5;
    let shown = Vec::from_iter(names.by_ref().take(SHOWN)).join(", ");
    match names.count() {
        0 => Some(shown).filter(|shown| !shown.is_empty()),
        more => Some(format!("{shown} and {more} more")),
    }
}

/// Tells what the promoted `topics` lack, by a view from before their seal.
fn outcome(
    image: &MetadataImage,
    request: &Promote,
    topics: &[Arc<Topic>],
    view: &View,
    is_current: bool,
) -> Promotion {
    let mut promotion =
        Promotion { topics: topics.iter().map(|it| it.name.to_string()).collect(), ..Promotion::default() };
    for topic in topics {
        let Some(LinkStage::Promoted { ends }) = image.links().of_topic(topic.id).map(|it| &it.stage) else { continue };
        let count = view.topics.get(&topic.name).map_or(0, |it| it.partitions.len()).max(ends.len());
        for index in 0..count {
            let end = ends.get(index).copied().unwrap_or(Offset(0));
            let pair = view.pair(&topic.name, (topic.id, PartitionIndex(index as i32)));
            promotion.remarks.extend(pair.lacking_before_start().or_else(|| pair.back_at_source()).map(|lacking| {
                let reason =
                    format!("it lacks offsets {} to {}, which the source has", lacking.start, lacking.end + -1);
                let next = "keep the topic at the source, and read them there";
                Remark::new(format!("partition {}-{index}", topic.name), reason, next)
            }));
            if let Some(from) = pair.copy.and_then(|copy| copy.drill_from).filter(|from| *from < end) {
                let reason = format!("offsets {from} to {} are a drill's, which its rewind had not dropped", end + -1);
                let next = format!(
                    "have consumers skip them, with `weir topic skip-lost` if `weir health` names them; the source's \
                     records from offset {from} on are missing"
                );
                promotion.remarks.push(Remark::new(format!("partition {}-{index}", topic.name), reason, next));
            }
            if let Some(source_end) = pair.furthest_source_end().filter(|source_end| *source_end > end) {
                promotion.missing.insert(format!("{}-{index}", topic.name), (end.get(), source_end.get() - 1));
            }
        }
    }
    let (link, remarks) = (&request.name, &mut promotion.remarks);
    let is_lost = view.unreached.is_some() || !is_current;
    if is_lost {
        let next =
            format!("if it comes back, keep its producers stopped: `weir link describe {link}` then shows what it has");
        remarks.push(Remark::new("the source", silence(view), next));
    } else {
        let reads = |theirs: &[Arc<str>]| theirs.iter().any(|name| topics.iter().any(|topic| topic.name == *name));
        let active = view.groups.active.iter().filter(|(_, theirs)| reads(theirs)).map(|(name, _)| name.as_str());
        remarks.extend(some_names(active).map(|groups| {
            let next =
                "stop them there, and start them here when `weir link describe` has run: it copies their last offsets";
            Remark::new(format!("groups {groups}"), "they still have members at the source", next)
        }));
    }
    let is_unseen = |topic: &&Arc<Topic>| view.topics.get(&topic.name).is_some_and(|ends| !ends.is_current);
    let unseen = some_names(topics.iter().filter(is_unseen).map(|topic| &*topic.name));
    remarks.extend(unseen.filter(|_| request.force && view.unreached.is_none()).map(|topics| {
        let next = format!("once they have leaders there, `weir link describe {link}` shows what they have");
        Remark::new(
            format!("topics {topics}"),
            "the source does not report all their end offsets, so more may be missing",
            next,
        )
    }));
    if request.topics.is_empty() {
        remarks.extend(view.topic_problems.iter().map(|(_, remark)| remark.clone()));
    }
    if request.force && (is_lost || !promotion.missing.is_empty() || topics.iter().any(|it| is_unseen(&it))) {
        // A copy forgets a producer at its marker, so only the source knows whether a transaction is torn.
        remarks.push(Remark::new(
            "transactions",
            "each partition is copied on its own, so a transaction may be committed in one, and missing or aborted in another",
            "if producers use transactions, check the last ones in all partitions that they write",
        ));
    }
    remarks.extend(view.groups.left_behind.iter().cloned());
    remarks.extend(some_names(view.standby.deliveries.copied.iter().map(String::as_str)).map(|names| {
        let next =
            "pause them at the source unless it is lost, then run `weir delivery resume NAME` here; not in a drill";
        Remark::new(format!("deliveries {names}"), "they stay paused here", next)
    }));
    promotion.left_behind = describe::limited(describe::left_behind(view));
    promotion
}

/// The time from which the data of a source that does not answer are missing.
fn silence(view: &View) -> String {
    let missing = "any later records and offsets of groups are missing";
    if let Some(at) = view.contact {
        return format!("it last answered {} s ago, and {missing}", at.elapsed().as_secs());
    }
    let silent = "it has not answered since this broker began to drive the link";
    match view.copies.values().filter_map(|copy| copy.last_write_ms).max() {
        Some(ms) => {
            format!("{silent}; the last record was copied {} s ago, and {missing}", (now_ms() - ms).max(0) / 1000)
        }
        None => format!("{silent}, so an unknown number of records and offsets of groups are missing"),
    }
}
