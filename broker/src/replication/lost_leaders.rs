//! Leaders whose connection to this broker's fetchers has just broken.
//!
//! A client whose leader dies asks another broker at once for the new leader, a few milliseconds before the controller
//! has elected one. If the answer names the dead leader again, some clients retry only a second later. So a Metadata
//! request is answered once the metadata has changed, or the leader answers again, or [`PATIENCE`] has passed since it
//! was lost: within that time a dead broker is fenced, even if a controller has to be elected first. If the leader
//! stays away for longer, the answer follows the metadata.

use std::time::Duration;

use ahash::AHashMap;
use parking_lot::Mutex;
use tokio::time::Instant;
use weir_controller::image::MetadataImage;
use weir_protocol::ids::{BrokerEpoch, BrokerId};

/// Longest delay of a Metadata answer after a leader was lost.
pub(crate) const PATIENCE: Duration = Duration::from_millis(300);

/// The lost leaders: at most one entry for each broker of the cluster.
#[derive(Debug, Default)]
pub(crate) struct LostLeaders {
    lost: Mutex<AHashMap<BrokerId, Lost>>,
}

#[derive(Clone, Copy, Debug)]
struct Lost {
    /// The broker epoch at the time of the loss; a later epoch belongs to another process.
    epoch: Option<BrokerEpoch>,
    since: Instant,
}

impl LostLeaders {
    /// Notes that the connection to a leader broke or was refused. Only the first of several failures counts.
    pub(super) fn note_lost(&self, leader: BrokerId, image: &MetadataImage, now: Instant) {
        let epoch = image.broker(leader).map(|broker| broker.epoch);
        let mut lost = self.lost.lock();
        let entry = lost.entry(leader).or_insert(Lost { epoch, since: now });
        if entry.epoch != epoch {
            *entry = Lost { epoch, since: now };
        }
    }

    /// Notes that a leader answered.
    pub(super) fn note_answer(&self, leader: BrokerId) {
        self.lost.lock().remove(&leader);
    }

    /// The time until which to wait for newer metadata than `image`, if one of `leaders` has just been lost.
    pub(crate) fn wait_until(
        &self,
        image: &MetadataImage,
        mut leaders: impl Iterator<Item = BrokerId>,
        now: Instant,
    ) -> Option<Instant> {
        let lost = self.lost.lock();
        let fresh = lost.iter().filter(|(leader, lost)| {
            let known = image.broker(**leader).filter(|broker| !broker.fenced).map(|broker| broker.epoch);
            known.is_some() && known == lost.epoch && lost.since + PATIENCE > now
        });
        let fresh = fresh.map(|(leader, lost)| (*leader, lost.since + PATIENCE)).collect::<Vec<_>>();
        if fresh.is_empty() {
            return None;
        }
        leaders.find_map(|leader| fresh.iter().find(|(lost, _)| *lost == leader)).map(|(_, until)| *until)
    }
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;
    use weir_controller::record::{BrokerRegistrationChangeRecord, RegisterBrokerRecord};

    use super::*;

    const LEADER: BrokerId = BrokerId(1);
    const OTHER: BrokerId = BrokerId(2);

    fn register(image: &mut MetadataImage, epoch: i64) {
        let record = RegisterBrokerRecord {
            broker: LEADER,
            is_migrating_zk_broker: false,
            incarnation_id: Uuid::nil(),
            broker_epoch: BrokerEpoch(epoch),
            endpoints: vec![],
            features: vec![],
            rack: None,
            fenced: false,
            in_controlled_shutdown: false,
            log_dirs: vec![],
            cordoned_log_dirs: None,
        };
        image.apply(&record.into()).unwrap();
    }

    fn image() -> MetadataImage {
        let mut image = MetadataImage::default();
        register(&mut image, 10);
        image
    }

    #[test]
    fn an_answer_that_names_a_lost_leader_waits_and_no_longer_than_since_it_was_lost() {
        let (lost, image, now) = (LostLeaders::default(), image(), Instant::now());
        let wait = |leader, now| lost.wait_until(&image, [leader].into_iter(), now);
        assert_eq!(wait(LEADER, now), None);
        lost.note_lost(LEADER, &image, now);
        let later = now + PATIENCE / 2;
        lost.note_lost(LEADER, &image, later);
        assert_eq!((wait(LEADER, later), wait(OTHER, later)), (Some(now + PATIENCE), None));
        assert_eq!(wait(LEADER, now + PATIENCE), None);
    }

    #[test]
    fn a_leader_that_answers_is_not_waited_for() {
        let (lost, image, now) = (LostLeaders::default(), image(), Instant::now());
        lost.note_lost(LEADER, &image, now);
        lost.note_answer(LEADER);
        assert_eq!(lost.wait_until(&image, [LEADER].into_iter(), now), None);
    }

    #[test]
    fn metadata_that_know_of_the_loss_are_not_waited_for() {
        let (lost, mut image, now) = (LostLeaders::default(), image(), Instant::now());
        lost.note_lost(LEADER, &image, now);
        let change = BrokerRegistrationChangeRecord::new(LEADER, BrokerEpoch(10));
        image.apply(&BrokerRegistrationChangeRecord { fenced: Some(true), ..change }.into()).unwrap();
        assert_eq!(lost.wait_until(&image, [LEADER].into_iter(), now), None);
    }

    #[test]
    fn another_process_of_the_broker_is_lost_anew() {
        let (lost, mut image, now) = (LostLeaders::default(), image(), Instant::now());
        lost.note_lost(LEADER, &image, now);
        register(&mut image, 20);
        assert_eq!(lost.wait_until(&image, [LEADER].into_iter(), now), None);
        let later = now + PATIENCE;
        lost.note_lost(LEADER, &image, later);
        assert_eq!(lost.wait_until(&image, [LEADER].into_iter(), later), Some(later + PATIENCE));
    }
}
