//! The copy of the partitions that this broker leads for one link.
//!
//! | file | owns |
//! |---|---|
//! | this one | which partitions are copied here, and which broker of the source leads each |
//! | `fetcher` | one connection to one broker of the source, on a thread of its own |
//! | `cursor` | a fetcher's place in one partition: its comparison with the source, and its appends |
//! | `difference` | the reads with which a cursor compares both logs |
//! | `drill` | drops the records of a failover drill |
//! | `decide` | core: whether a copy continues the source's log, and which batches it can take |
//! | `search` | core: the first record in which a copy and its source differ |
//! | `resume` | core: whether a copy goes on, truncates, starts over or stops |
//! | `reading` | core: the appends and trims that follow from an answer |
//! | `progress` | core: the state of one partition's copy, and the reasons why it halts |
//! | `throttle` | this broker's share of the link's rate |

mod cursor;
mod decide;
mod difference;
mod drill;
mod fetcher;
mod progress;
mod reading;
mod resume;
mod search;
#[cfg(test)]
pub(super) mod tests;
mod throttle;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use ahash::AHashMap;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, sleep_until};
use weir_broker::partition::{Partition, PartitionKey};
use weir_broker::peers::other_metadata_than;
use weir_client::{Address, Metadata};
use weir_controller::image::MetadataImage;
use weir_controller::record::{Link, LinkStage, SealedAccess};
use weir_protocol::clock::now_ms;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{LeaderEpoch, TopicId, TopicPartition};

use super::source::SourceClient;
use super::{LinkName, Links};
use fetcher::{FetcherHandle, Route};
use progress::Progress;
use throttle::Throttle;

pub(super) use decide::{are_different, is_restored_between};
pub(super) use progress::{Halt, Standing};

/// The longest time between two looks at the source's leaders.
const LEADERS_MAX_AGE: Duration = Duration::from_secs(5);
/// The time until the next look while a partition has no leader at the source, or the source does not answer.
const RETRY: Duration = Duration::from_millis(500);
/// The shortest time between two looks, however often the metadata change.
const MIN_INTERVAL: Duration = Duration::from_millis(50);

/// The copier of one link.
pub(super) struct Copier {
    links: Arc<Links>,
    name: LinkName,
    copies: Mutex<AHashMap<PartitionKey, Arc<Copy>>>,
    throttle: Throttle,
    copied_bytes: AtomicU64,
    /// A fetcher has met an error that another leader may explain.
    doubts_leaders: Notify,
}

/// The copy of one partition, for as long as this broker leads it in one epoch.
#[derive(Debug)]
pub(super) struct Copy {
    partition: Arc<Partition>,
    leader_epoch: LeaderEpoch,
    source_topic_id: TopicId,
    pub(super) progress: Mutex<Progress>,
}

impl Copy {
    fn halt(&self, halt: Halt) {
        if self.progress.lock().halt(&halt, Instant::now().into_std(), now_ms()) {
            tracing::warn!(partition = %self.partition.topic_partition(), reason = ?halt, "the copy of a partition has stopped: see `weir link describe`");
        }
    }
}

/// The state of the copier's task.
#[derive(Default)]
struct Routing {
    source: Option<(SealedAccess, SourceClient)>,
    fetchers: BTreeMap<Address, FetcherHandle>,
}

impl Copier {
    /// Starts its task, which ends with the link.
    pub(super) fn start(links: Arc<Links>, name: LinkName) -> Arc<Self> {
        let (copies, throttle, copied_bytes, doubts_leaders) = Default::default();
        let copier = Arc::new(Self { links, name, copies, throttle, copied_bytes, doubts_leaders });
        tokio::spawn(copier.clone().run());
        copier
    }

    pub(super) fn name(&self) -> &Arc<str> {
        &self.name.name
    }

    pub(super) fn copied_bytes(&self) -> u64 {
        self.copied_bytes.load(Ordering::Relaxed)
    }

    /// The copy of a partition that this broker leads.
    pub(super) fn copy(&self, key: PartitionKey) -> Option<Arc<Copy>> {
        self.copies.lock().get(&key).cloned()
    }

    fn is_paused(&self) -> bool {
        self.name.find(&self.links.image()).is_none_or(|link| link.settings.paused)
    }

    async fn run(self: Arc<Self>) {
        let _registered = Registered(&self);
        let (mut routing, mut routed, mut due) = (Routing::default(), None, Instant::now());
        loop {
            let image = self.links.image();
            let Some(link) = self.name.find(&image) else { return };
            let (has_changed, is_complete) = self.find_copies(&image, &link);
            if has_changed || routed.as_ref() != Some(&link) || due <= Instant::now() {
                let is_settled = self.route(&mut routing, &link).await && is_complete;
                (routed, due) = (Some(link), Instant::now() + if is_settled { LEADERS_MAX_AGE } else { RETRY });
            }
            sleep(MIN_INTERVAL).await;
            tokio::select! {
                () = other_metadata_than(&self.links.parts.node.controller, &image) => {}
                () = self.doubts_leaders.notified() => due = Instant::now(),
                () = sleep_until(due) => {}
            }
        }
    }

    /// Keeps a copy for each partition that this broker leads. Returns whether they have changed, and whether the table of
    /// partitions had them all.
    fn find_copies(&self, image: &MetadataImage, link: &Link) -> (bool, bool) {
        let (parts, mut copies) = (&self.links.parts, self.copies.lock());
        let (mut earlier, mut has_new, mut is_complete, mut total) = (std::mem::take(&mut *copies), false, true, 0);
        for (topic, origin) in image.topics_of(link).filter(|(_, it)| it.stage == LinkStage::Copying) {
            total += topic.partition_count();
            for (index, registration) in topic.partitions().filter(|(_, it)| it.leader == parts.node.id) {
                let Some(partition) = parts.partitions.get(topic.id, index) else {
                    is_complete = false;
                    continue;
                };
                let leader_epoch = registration.leader_epoch;
                let copy = match earlier.remove(&partition.key()) {
                    Some(kept) if Arc::ptr_eq(&kept.partition, &partition) && kept.leader_epoch == leader_epoch => kept,
                    ended => {
                        has_new = true;
                        let progress = ended.map(|ended| ended.progress.lock().successor()).unwrap_or_default().into();
                        Arc::new(Copy { partition, leader_epoch, source_topic_id: origin.source_topic_id, progress })
                    }
                };
                copy.progress.lock().has_begun |= origin.has_begun;
                copies.insert((topic.id, index), copy);
            }
        }
        self.throttle.set_share(link.settings.throttle, copies.len(), total);
        (has_new || !earlier.is_empty(), is_complete)
    }

    /// Gives each copy to the fetcher for its leader at the source. Returns whether each has one.
    async fn route(self: &Arc<Self>, routing: &mut Routing, link: &Link) -> bool {
        let mut copies = Vec::from_iter(self.copies.lock().values().cloned());
        copies.sort_by_key(|copy| copy.partition.key());
        if link.settings.paused || copies.is_empty() {
            *routing = Routing::default();
            copies.iter().for_each(|copy| copy.progress.lock().note_pause(now_ms()));
            return true;
        }
        let (source, metadata) = match self.leaders(routing, link, &copies).await {
            Ok(found) => found,
            Err(cause) => {
                // The fetchers go on with the leaders that they know.
                let unrouted =
                    copies.iter().filter(|copy| routing.fetchers.is_empty() || !copy.progress.lock().is_verified);
                unrouted.for_each(|copy| copy.halt(Halt::Source(cause.clone())));
                return false;
            }
        };
        let (mut routes, mut is_settled) = (BTreeMap::<_, Vec<_>>::new(), true);
        for copy in copies {
            match leader_of(&copy.partition.topic_partition(), copy.source_topic_id, &metadata) {
                Ok((address, source_epoch)) => routes.entry(address).or_default().push(Route { copy, source_epoch }),
                Err(halt) => {
                    is_settled &= halt.is_stop();
                    copy.halt(halt);
                }
            }
        }
        routing.fetchers.retain(|address, _| routes.contains_key(address));
        for (address, routes) in routes {
            if let Some(fetcher) = routing.fetchers.get(&address) {
                fetcher.set_routes(routes);
                continue;
            }
            match FetcherHandle::start(self.clone(), source.clone(), address.clone(), routes.clone()) {
                Ok(fetcher) => drop(routing.fetchers.insert(address, fetcher)),
                Err(error) => {
                    is_settled = false;
                    routes.iter().for_each(|it| it.copy.halt(Halt::Here(format!("no thread can be started: {error}"))));
                }
            }
        }
        is_settled
    }

    async fn leaders(
        &self,
        routing: &mut Routing,
        link: &Link,
        copies: &[Arc<Copy>],
    ) -> Result<(SourceClient, Arc<Metadata>), String> {
        let source = match &routing.source {
            Some((access, source)) if *access == link.access => source.clone(),
            _ => {
                *routing = Routing::default();
                routing.source.insert((link.access.clone(), self.links.source_of(&self.name, link)?)).1.clone()
            }
        };
        let mut topics: Vec<&str> = copies.iter().map(|copy| &*copy.partition.topic().name).collect();
        topics.dedup();
        let metadata = source.metadata(Some(&topics)).await?;
        Ok((source, metadata))
    }
}

/// Takes a copier off the broker's list when its task ends or is dropped. The two refer to each other.
struct Registered<'a>(&'a Copier);

impl Drop for Registered<'_> {
    fn drop(&mut self) {
        self.0.links.copiers.lock().remove(&self.0.name.id);
    }
}

/// The address and the epoch of a partition's leader at the source, if its topic there still has this `id`.
fn leader_of(name: &TopicPartition, id: TopicId, metadata: &Metadata) -> Result<(Address, LeaderEpoch), Halt> {
    let topic = metadata.topics.get(&name.topic).ok_or(Halt::Deleted)?;
    if !topic.error.is_none() {
        return Err(Halt::of_code(topic.error));
    }
    if topic.id != Some(id) {
        return Err(Halt::Recreated);
    }
    let partition = topic.partitions.get(&name.partition).ok_or(Halt::of_code(ErrorCode::UnknownTopicOrPartition))?;
    let leader = partition.leader.and_then(|leader| metadata.brokers.get(&leader));
    let leader = leader.ok_or_else(|| Halt::Source("it has no leader there".to_owned()))?;
    Ok((leader.address.clone(), partition.leader_epoch))
}
