//! The driver of one link: looks at the source in rounds, and copies everything but records.
//!
//! | file | owns |
//! |---|---|
//! | `round` | one look at the source, and the changes here that follow from it |
//! | `gate` | keeps a round from acting on settings that have changed |
//! | `selection` | the patterns that choose topics and groups |
//! | `plan` | the topics that are to be here, and the reasons for those that cannot be |
//! | `left_behind` | the remarks on topics, replicas and settings that are not copied |
//! | `settings` | the settings of a copied topic |
//! | `groups` | the offsets of groups |
//! | `access` | ACLs and quotas, and the logins that cannot come along |
//! | `origins` | the clusters through which the source's rights have come |
//! | `standby` | users, queues and deliveries, which only Weir hands out |
//! | `late_writes` | records that the source takes after a promotion |
//! | `view` | the knowledge of the last round |
//! | `describe` | a view in words |
//! | `promote` | the promotion |
//! | `resync` | lets stopped partitions go on with a loss |
//! | `rewind` | the end of a failover drill |
//! | `transactions` | the open transactions that forbid a truncation |

mod access;
mod describe;
mod gate;
mod groups;
mod late_writes;
mod left_behind;
mod origins;
mod plan;
mod promote;
mod resync;
mod rewind;
mod round;
mod selection;
mod settings;
mod standby;
#[cfg(test)]
mod tests;
mod transactions;
mod view;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::sync::{Mutex, Notify, watch};
use tokio::time::{Instant, timeout};
use weir_controller::image::MetadataImage;
use weir_controller::record::Link;
use weir_private::Refused;
use weir_private::links::LinkDescription;
use weir_private::troubles::Trouble;

use super::source::SourceClient;
use super::{LinkName, Links, refused, steps};
use gate::Gate;
use round::Rounds;
use view::View;

pub(super) use selection::Selection;

/// The pause between two rounds.
const INTERVAL: Duration = Duration::from_secs(1);
/// With a source so large that a round takes long, the pause is that many times as long, up to the maximum.
const PAUSE_PER_ROUND: u32 = 4;
const MAX_INTERVAL: Duration = Duration::from_secs(10);

/// The driver of one link.
pub(super) struct Driver {
    links: Arc<Links>,
    name: LinkName,
    view: watch::Sender<Arc<View>>,
    hurry: Notify,
    /// Whether the next round also reads what seldom changes.
    must_read_all: AtomicBool,
    /// Held from the seal of topics to their promotion.
    promoting: Mutex<()>,
    gate: Arc<Gate>,
}

impl Driver {
    /// Starts its task, which ends with the link, or when another broker drives it.
    pub(super) fn start(links: Arc<Links>, name: LinkName) -> Arc<Self> {
        let (view, hurry, must_read_all, promoting, gate) = Default::default();
        let driver = Arc::new(Self { links, name, view, hurry, must_read_all, promoting, gate });
        tokio::spawn(driver.clone().run());
        driver
    }

    async fn run(self: Arc<Self>) {
        let _registered = Registered(&self);
        let mut rounds = Rounds::new(self.links.clone(), self.name.clone(), self.gate.clone());
        loop {
            let image = self.links.image();
            let is_driver = image.driving_broker() == Some(self.links.parts.node.id);
            let Some(link) = self.name.find(&image).filter(|_| is_driver) else { return };
            // A promotion goes on without its command, and without the source.
            if let Ok(_promoting) = self.promoting.try_lock() {
                let _ = self.finish_promotions().await;
            }
            let view = rounds.next(&link, self.must_read_all.swap(false, Ordering::Relaxed)).await;
            if !self.gate.end_round(&self.links, &self.name, &link) {
                self.must_read_all.store(true, Ordering::Relaxed);
                continue;
            }
            let took = view.began.filter(|_| view.unreached.is_none()).map_or(Duration::ZERO, |began| began.elapsed());
            self.view.send_replace(Arc::new(view));
            let _ = timeout((took * PAUSE_PER_ROUND).clamp(INTERVAL, MAX_INTERVAL), self.hurry.notified()).await;
        }
    }

    /// Waits for a round that begins now, and reads everything. Returns whether one has ended within `patience`.
    pub(super) async fn look_again(&self, patience: Duration) -> bool {
        let (asked, mut views) = (Instant::now(), self.view.subscribe());
        self.hurry_to_read_all();
        timeout(patience, views.wait_for(|view| view.began >= Some(asked))).await.is_ok()
    }

    fn hurry_to_read_all(&self) {
        self.must_read_all.store(true, Ordering::Relaxed);
        self.hurry.notify_one();
    }

    /// Waits until no round acts on earlier settings.
    pub(super) async fn settle(&self) {
        self.gate.until_free().await;
    }

    fn view(&self) -> Arc<View> {
        self.view.borrow().clone()
    }

    /// The link as it was last seen, unless it has been deleted.
    pub(super) fn describe(&self, image: &MetadataImage) -> Option<LinkDescription> {
        Some(describe::link(image, &self.name.name, &*self.name.find(image)?, &self.view()))
    }

    /// The link after a new look at the source. If that outlasts `patience`, only the leaders' reports are new.
    pub(super) async fn describe_anew(&self, patience: Duration) -> Option<LinkDescription> {
        if self.look_again(patience).await {
            return self.describe(&self.links.image());
        }
        let mut view = View::clone(&self.view());
        view.copies.extend(steps::reports(&self.links, &self.name).await);
        let image = self.links.image();
        let described = describe::link(&image, &self.name.name, &*self.name.find(&image)?, &view);
        Some(LinkDescription { is_stale: true, ..described })
    }

    /// The line of `weir health` for the link, if it needs one.
    pub(super) fn trouble(&self, image: &MetadataImage) -> Option<Trouble> {
        describe::trouble(&self.describe(image)?, &self.view())
    }
}

/// Takes a driver off the broker's list when its task ends or is dropped. The two refer to each other.
struct Registered<'a>(&'a Driver);

impl Drop for Registered<'_> {
    fn drop(&mut self) {
        self.0.links.drivers.lock().remove(&self.0.name.id);
    }
}

/// Describes a link that does not exist yet, and changes nothing in the cluster. Refuses one that could only copy in a
/// circle. Sets [`Link::keeps_own_access`] if it repeats a link that was promoted.
pub(super) async fn preview(
    links: &Arc<Links>,
    name: &LinkName,
    link: &mut Link,
    source: SourceClient,
) -> Result<LinkDescription, Refused> {
    let (view, plan) = Rounds::preview(links.clone(), name.clone(), link, source).await.map_err(refused)?;
    if let Some(topic) = plan.circles.first().filter(|_| plan.topics.is_empty()) {
        return Err(refused(format!(
            "the link would form a cycle: the source copies {topic} from this cluster. To reverse the direction, \
             promote it there first, and then add --reverse"
        )));
    }
    Ok(describe::preview(&links.image(), &name.name, link, &view, &plan.topics))
}
