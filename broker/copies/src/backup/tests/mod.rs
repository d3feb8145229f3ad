//! A seeded model of backups: random histories over a bucket in memory.
//!
//! The logs, the copier, the cores, the encodings and the writer of a restore's pointers are the real ones. The model stands in
//! for the shells around them, for the controller, and for the uploader and the sweep of tiered storage. It rewrites no object. Its logs have no
//! transactions, are not compacted, and keep their leader.
//!
//! | promise | checked |
//! |---|---|
//! | no object is deleted while a kept backup or the cluster reaches it | after each deletion |
//! | the last backups stay, and during a hold all from before it | at each deletion of heads |
//! | a backup has exactly the records of its cut | when its head is written; by each restore |
//! | garbage goes | after the faults have ended |
//!
//! | file | owns |
//! |---|---|
//! | `bucket` | the objects, and the records that a pointer reaches |
//! | `cluster` | clients, uploads, the sweep and restores |
//! | `driver` | a backup and the tidying after it, with faults at each request |
//! | `leader` | the logs |
//!
//! `WEIR_TESTS_SEED` runs one history, and `WEIR_TESTS_SEED=100..900` a range of them.

mod bucket;
mod cluster;
mod driver;
pub(super) mod leader;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use weir_broker::durability::tiering::KEPT_BACKUPS;
use weir_broker::partition::Partition;

use weir_controller::image::{DeletionHold, MetadataImage};
use weir_controller::record::{BucketStateRecord, MetadataRecord};
use weir_protocol::ids::{Offset, PartitionIndex, TopicId};

use super::head::HeadName;
use bucket::{CLUSTER, MemoryBucket};
use driver::Driver;
use leader::Leader;

const SEEDS: Range<u64> = 0..8;
const STEPS: usize = 400;

/// Enough backups for the earlier ones to expire, and for their objects to be settled and swept.
const QUIET_BACKUPS: usize = 24;

const PERIOD_MS: i64 = 27_000;
const INDEX: PartitionIndex = PartitionIndex(0);

struct World {
    random: fastrand::Rng,
    /// The chance that a request fails.
    fault_rate: f64,
    retention_ms: i64,
    /// The wall clock, which may step, and the monotonic one.
    now_ms: i64,
    now: Instant,
    hold: Option<DeletionHold>,
    image: MetadataImage,
    leader: Leader,
    topics: BTreeMap<TopicId, Arc<Partition>>,
    created_topics: u128,
    bucket: MemoryBucket,
    driver: Driver,
    /// Every backup whose head was sent to the bucket and has not been deleted.
    backups: BTreeMap<HeadName, Backup>,
    /// The heads whose upload seemed to fail, and that will still arrive.
    late: Vec<HeadName>,
}

/// The truth about a backup.
struct Backup {
    head: Bytes,
    /// The logs at the cut.
    logs: BTreeMap<TopicId, Records>,
    /// The names of the objects that its restore reads.
    reached: BTreeSet<String>,
}

/// The content of a log.
#[derive(Clone, Debug, Default, PartialEq)]
struct Records {
    offsets: Range<Offset>,
    batches: Bytes,
}

impl World {
    fn new(seed: u64) -> Self {
        let mut random = fastrand::Rng::with_seed(seed);
        let mut world = Self {
            fault_rate: [0.0, 0.02, 0.1][random.usize(..3)],
            retention_ms: [0, 6, 20, 100][random.usize(..4)] * PERIOD_MS,
            random,
            now_ms: 1 << 40,
            now: Instant::now(),
            hold: None,
            image: MetadataImage::default(),
            leader: Leader::new(),
            topics: BTreeMap::new(),
            created_topics: 0,
            bucket: MemoryBucket::default(),
            driver: Driver::default(),
            backups: BTreeMap::new(),
            late: Vec::new(),
        };
        world.apply(BucketStateRecord { generation: 1 << 32, ..BucketStateRecord::default() });
        world
    }

    fn apply(&mut self, record: impl Into<MetadataRecord>) {
        self.image.apply(&record.into()).unwrap();
    }

    fn pass(&mut self, time_ms: i64) {
        self.now_ms += time_ms;
        self.now += Duration::from_millis(time_ms.unsigned_abs());
        self.hold.take_if(|hold| hold.until_ms <= self.now_ms);
    }

    fn step(&mut self) {
        match self.random.u32(..200) {
            0..60 => {
                self.pass(PERIOD_MS);
                self.cycle();
            }
            60..170 => self.serve_client(),
            170..190 => self.upload(),
            190..193 => {
                let step_ms = self.random.i64(-20 * PERIOD_MS..40 * PERIOD_MS);
                self.pass(step_ms);
            }
            193..195 => self.driver = Driver::default(),
            195 => self.restore_cluster(),
            196 => {
                if let Some(name) = self.random.choice(self.bucket.heads()) {
                    self.bucket.objects.insert(name.path(CLUSTER), Bytes::new());
                }
            }
            _ => self.put_heads_back(),
        }
    }

    /// An operator repairs the damaged heads.
    fn put_heads_back(&mut self) {
        for name in self.bucket.heads() {
            self.bucket.objects.insert(name.path(CLUSTER), self.backups[&name].head.clone());
        }
    }

    /// The names of the objects that the present pointers reach.
    fn reached_by_cluster(&self) -> BTreeSet<String> {
        self.bucket.reached_by(self.image.bucket())
    }

    fn check_nothing_is_missing(&self) {
        for (name, backup) in &self.backups {
            let missing = backup.reached.iter().find(|object| !self.bucket.objects.contains_key(*object));
            assert_eq!(missing, None, "the backup {name} has lost an object");
        }
        self.reached_by_cluster();
    }

    fn check_garbage_goes(&mut self) {
        self.fault_rate = 0.0;
        self.put_heads_back();
        // No earlier step of the clock leaves a time in the future.
        self.pass(STEPS as i64 * 40 * PERIOD_MS);
        for _ in 0..QUIET_BACKUPS {
            self.pass(self.retention_ms + PERIOD_MS);
            self.back_up(false).expect("a backup without faults");
        }
        let heads = self.bucket.heads();
        assert_eq!(heads.len(), KEPT_BACKUPS, "{heads:?}");
        let newest = heads[KEPT_BACKUPS - 1];
        let mut needed = self.backups[&newest].reached.clone();
        needed.extend(heads.iter().map(|name| name.path(CLUSTER)));
        assert_eq!(self.bucket.objects.keys().find(|name| !needed.contains(*name)), None, "garbage has stayed");
    }
}

fn seeds() -> Range<u64> {
    let Ok(text) = std::env::var("WEIR_TESTS_SEED") else { return SEEDS };
    let number = |text: &str| text.parse::<u64>().expect("WEIR_TESTS_SEED is a number or a range");
    text.split_once("..").map_or_else(|| number(&text)..number(&text) + 1, |(from, to)| number(from)..number(to))
}

#[test]
fn kept_backups_restore_the_records_of_their_cuts_and_all_else_goes() {
    for seed in seeds() {
        println!("WEIR_TESTS_SEED={seed}");
        let mut world = World::new(seed);
        (0..STEPS).for_each(|_| world.step());
        world.check_garbage_goes();
    }
}
