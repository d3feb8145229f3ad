//! A follower of a link's copy misses a rewind: its next fetch arrives when the leader has copied other records.

use weir_config::CopiedBy;
use weir_controller::record::{BucketPointer, BucketPointerRecord, Drill, DroppedTail, PointerEnd, PointerStart};
use weir_protocol::ids::{LeaderEpoch, Offset};
use weir_storage::config::LocalRetention;

use super::following::catch_up;
use super::world::*;
use crate::partition::{Fetched, Start};

const SOURCE_EPOCHS: [LeaderEpoch; 2] = [LeaderEpoch(0), LeaderEpoch::NONE];
/// The source's epoch is 0, and the drill's is 2.
const DRILL_EPOCH: LeaderEpoch = LeaderEpoch(2);
const DRILL_START: Offset = Offset(5);

/// A tiered copy of five records on brokers 1 and 2, promoted for a drill that writes `drilled` more.
struct Standby {
    world: World,
    source_epoch: LeaderEpoch,
}

impl Standby {
    fn after_drill(source_epoch: LeaderEpoch, drilled: usize) -> Self {
        let mut world = World::without_topic();
        world.config.log.local_retention = Some(LocalRetention { ms: -1, bytes: -1 });
        world.config.log.first_own_epoch = LeaderEpoch(1);
        world.config.link = Some(link(None));
        world.create(&[1, 2]);
        let mut standby = Self { world, source_epoch };
        standby.elect(1);
        standby.copy(1, DRILL_START.get());
        standby.set_link(None);
        standby.elect(1);
        assert_eq!(standby.epoch(), DRILL_EPOCH);
        standby.write(drilled);
        catch_up(&standby.world, 2);
        standby.settle(2);
        standby
    }

    fn epoch(&self) -> LeaderEpoch {
        self.world.partition(1).registration().leader_epoch
    }

    fn elect(&mut self, leader: i32) {
        self.world.elect(leader, &[1, 2]);
    }

    fn set_link(&mut self, link: Option<CopiedBy>) {
        self.world.config.link = link;
        self.world.brokers.iter().for_each(|broker| drop(broker.table.set_config(TOPIC, self.world.config.clone())));
    }

    /// Appends a client's records at broker 1, one in each batch.
    fn write(&self, records: usize) {
        for _ in 0..records {
            self.world.produce(1, 1).unwrap();
        }
    }

    /// Appends the source's records up to `end`, one in each batch.
    fn copy(&self, leader: i32, end: i64) {
        for offset in self.world.log_end(leader)..end {
            let mut bytes = batch(1, None);
            bytes[..8].copy_from_slice(&offset.to_be_bytes());
            bytes[12..16].copy_from_slice(&self.source_epoch.get().to_be_bytes());
            self.world.partition(leader).append_copied(self.epoch(), Offset(offset), &bytes, 1).unwrap();
        }
    }

    fn set_uploaded_end(&mut self, offset: i64) {
        let epoch = if offset > DRILL_START.get() { DRILL_EPOCH } else { self.source_epoch };
        let pointer = BucketPointer {
            start: PointerStart { offset: Offset(0), epoch: self.source_epoch, bytes: 0, oldest_ms: 0 },
            end: PointerEnd { offset: Offset(offset), epoch, bytes: 0, newest_ms: 0, manifest: None },
        };
        self.world.apply(&[BucketPointerRecord { topic_id: TOPIC, partition: INDEX, pointer: Some(pointer) }.into()]);
    }

    /// Rewinds the link, and has `leader` drop the drill. The bucket then ends at `uploaded_end`, if it has records.
    fn rewind(&mut self, leader: i32, uploaded_end: Option<i64>) {
        let (ends, epochs) = (vec![DRILL_START], DRILL_EPOCH..LeaderEpoch(self.epoch().get() + 1));
        self.world.config.log.first_own_epoch = epochs.end;
        self.world.config.dropped = vec![DroppedTail { epochs, starts: ends.clone() }];
        let named_ends = vec![Offset(self.world.log_end(leader))];
        self.set_link(Some(link(Some(Drill { first_epoch: DRILL_EPOCH, ends, named_ends }))));
        self.elect(leader);
        uploaded_end.into_iter().for_each(|end| self.set_uploaded_end(end));
        self.world.partition(leader).cut_copy(self.epoch(), DRILL_START).unwrap();
        self.world.broker(leader).logs.flush_waiting();
        self.elect(leader);
    }

    /// Has broker 2 fetch once, and start from the bucket if it is to.
    fn fetch(&self) {
        let follower = self.world.partition(2);
        self.world.fetch(2);
        if let Some(pointer) = follower.pointer() {
            follower.start_from_bucket(Some((&pointer, Start { producers: Vec::new(), aborted: None }))).unwrap();
        }
        self.world.broker(2).logs.flush_waiting();
    }

    fn settle(&self, fetches: usize) {
        (0..fetches).for_each(|_| self.fetch());
    }

    /// Has broker 2 drop its log and start at `offset`, as a new replica does after the bucket.
    fn empty_follower(&self, offset: i64) {
        let fetched = Fetched { leader_epoch: self.epoch(), fetch_offset: Offset(self.world.log_end(2)) };
        self.world.partition(2).start_over(fetched, Offset(offset)).unwrap();
        self.world.broker(2).logs.flush_waiting();
    }

    /// Asserts that broker 2 has the leader's records from `start` on.
    #[track_caller]
    fn assert_has_all_from(&self, start: i64) {
        let log = self.world.partition(2).log().unwrap().clone();
        let epoch = self.source_epoch;
        assert_eq!(
            (log.log_start_offset().get(), log.log_end_offset().get()),
            (start, self.world.log_end(1)),
            "{epoch}"
        );
        assert!(self.world.bytes(1).ends_with(&self.world.bytes(2)), "{epoch}");
    }
}

fn link(drill: Option<Drill>) -> CopiedBy {
    CopiedBy { name: "link".into(), is_sealed: false, is_repartition: false, drill }
}

#[test]
fn an_empty_follower_in_the_isr_confirms_nothing_that_it_has_skipped() {
    for source_epoch in SOURCE_EPOCHS {
        let mut standby = Standby::after_drill(source_epoch, 5);
        standby.set_uploaded_end(10);
        standby.empty_follower(10);
        standby.rewind(1, Some(5));
        standby.copy(1, 12);
        standby.elect(1);
        standby.fetch();
        assert_eq!(standby.world.high_watermark(1), 5, "{source_epoch}");
        standby.settle(4);
        standby.assert_has_all_from(5);
    }
}

#[test]
fn an_empty_follower_in_the_isr_copies_what_was_written_after_the_next_promotion() {
    let mut standby = Standby::after_drill(LeaderEpoch(0), 5);
    standby.set_uploaded_end(10);
    standby.empty_follower(10);
    standby.rewind(1, Some(5));
    standby.set_link(None);
    standby.elect(1);
    standby.write(7);
    standby.settle(5);
    standby.assert_has_all_from(5);
}

#[test]
fn a_follower_goes_back_to_the_end_of_the_bucket_if_it_has_deleted_records_that_have_left_it() {
    for (source_epoch, local_start) in SOURCE_EPOCHS.into_iter().flat_map(|epoch| [(epoch, 4), (epoch, 7)]) {
        let mut standby = Standby::after_drill(source_epoch, 5);
        standby.set_uploaded_end(10);
        standby.world.partition(2).log().unwrap().advance_log_start_offset(Offset(local_start)).unwrap();
        standby.rewind(1, Some(2));
        standby.copy(1, 12);
        standby.fetch();
        assert_eq!(standby.world.log_end(2), 2, "it must not lead with a gap");
        standby.settle(3);
        standby.assert_has_all_from(2);
    }
}

#[test]
fn so_does_a_follower_that_has_no_record_of_the_drill() {
    let mut standby = Standby::after_drill(LeaderEpoch(0), 0);
    standby.write(5);
    standby.set_uploaded_end(5);
    standby.world.partition(2).log().unwrap().advance_log_start_offset(Offset(4)).unwrap();
    standby.rewind(1, Some(2));
    standby.copy(1, 12);
    standby.settle(4);
    standby.assert_has_all_from(2);
}

#[test]
fn a_follower_drops_the_drill_also_if_the_source_has_no_epochs() {
    for source_epoch in SOURCE_EPOCHS {
        let mut standby = Standby::after_drill(source_epoch, 5);
        standby.rewind(1, None);
        standby.copy(1, 12);
        standby.settle(4);
        standby.assert_has_all_from(0);
    }
}

#[test]
fn a_follower_that_has_led_the_drill_from_an_earlier_offset_goes_back_to_that() {
    let mut standby = Standby::after_drill(LeaderEpoch::NONE, 0);
    let follower = standby.world.partition(2);
    standby.world.broker(2).logs.truncate(&follower.log().unwrap(), Offset(3)).unwrap();
    standby.elect(2);
    standby.world.produce(2, 1).unwrap();
    standby.rewind(1, None);
    standby.copy(1, 12);
    standby.settle(4);
    standby.assert_has_all_from(0);
    assert_eq!(follower.log().unwrap().latest_epoch(), None);
}

#[test]
fn an_epoch_of_the_drill_without_records_claims_no_copied_record() {
    for (leader, follower) in [(1, 2), (2, 1)] {
        let mut standby = Standby::after_drill(LeaderEpoch::NONE, 0);
        standby.elect(2);
        standby.rewind(1, None);
        standby.elect(leader);
        standby.copy(leader, 12);
        catch_up(&standby.world, follower);
        standby.assert_has_all_from(0);
        assert_eq!(standby.world.partition(2).log().unwrap().latest_epoch(), None, "led by {leader}");
    }
}

#[test]
fn a_new_replica_joins_a_leader_whose_epochs_claim_copied_records() {
    let mut standby = Standby::after_drill(LeaderEpoch::NONE, 0);
    standby.rewind(1, None);
    standby.copy(1, 12);
    standby.world.partition(1).log().unwrap().assign_epoch_start(DRILL_EPOCH, DRILL_START);
    standby.world.set_replicas(&[1, 2, 3], &[1, 2]);
    catch_up(&standby.world, 3);
    standby.world.fetch(3);
    assert_eq!(standby.world.log_end(3), 12);
}
