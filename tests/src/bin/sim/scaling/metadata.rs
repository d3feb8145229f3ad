//! The metadata: real decisions against a real image. Every decision is committed at once.

use std::sync::Arc;

use uuid::Uuid;
use weir_controller::autoscale::Fleet;
use weir_controller::decide::{
    AnyConfig, Context, ControllerRequest, ControllerResponse, Defaults, FenceBrokerRequest, FullLogDirs, decide,
};
use weir_controller::image::{ELIGIBLE_LEADER_REPLICAS_FEATURE, MetadataImage, PartitionRegistration};
use weir_controller::record::{ClusterIdRecord, FeatureLevelRecord, MetadataRecord};
use weir_protocol::ids::{BrokerId, LeaderEpoch, Offset, TopicId, TopicPartition};

pub(super) const CLUSTER: &str = "simulated";
/// The features, with their levels.
pub(super) const FEATURES: [(&str, i16); 2] = [("metadata.version", 25), (ELIGIBLE_LEADER_REPLICAS_FEATURE, 1)];

/// A partition as the metadata have it.
pub(super) struct Partition {
    pub(super) name: TopicPartition,
    pub(super) topic_id: TopicId,
    pub(super) state: Arc<PartitionRegistration>,
}

#[derive(Default)]
pub(super) struct Metadata {
    pub(super) image: MetadataImage,
    /// The number of changes so far.
    pub(super) offset: i64,
    /// The fleet and the partitions in the image.
    pub(super) fleet: Fleet,
    pub(super) partitions: Arc<[Partition]>,
    defaults: Defaults,
    topic_ids: u64,
}

impl Metadata {
    pub(super) fn new(tracks_eligible_leaders: bool) -> Self {
        let features = FEATURES.iter().take(1 + usize::from(tracks_eligible_leaders));
        let features = features.map(|(name, level)| FeatureLevelRecord { name: (*name).into(), level: *level }.into());
        let mut metadata = Self::default();
        metadata.commit(features.chain([ClusterIdRecord { cluster_id: CLUSTER.into() }.into()]).collect());
        metadata
    }

    pub(super) fn decide(&mut self, request: impl Into<ControllerRequest>) -> ControllerResponse {
        let mut fresh_topic_id = || {
            self.topic_ids += 1;
            Uuid::from_u64_pair(1, self.topic_ids)
        };
        let mut context = Context {
            next_offset: Offset(self.offset + 1),
            seed: self.offset.unsigned_abs(),
            fresh_topic_id: &mut fresh_topic_id,
            catalog: &AnyConfig,
            defaults: &self.defaults,
            full_log_dirs: &FullLogDirs::default(),
        };
        let decision = decide(&self.image, &request.into(), &mut context);
        self.commit(decision.records);
        decision.response
    }

    pub(super) fn fence(&mut self, broker: BrokerId) {
        if let Some(broker_epoch) = self.image.broker(broker).filter(|it| !it.fenced).map(|it| it.epoch) {
            self.decide(FenceBrokerRequest { broker, broker_epoch });
        }
    }

    fn commit(&mut self, records: Vec<MetadataRecord>) {
        if records.is_empty() {
            return;
        }
        records.iter().for_each(|record| self.image.apply(record).expect("a decision can be applied"));
        self.offset += 1;
        self.image.set_applied(Offset(self.offset), LeaderEpoch(0));
        self.fleet = Fleet::of(&self.image);
        let partitions = self.image.topics().flat_map(|topic| {
            topic.partitions().map(|(index, state)| Partition {
                name: TopicPartition::new(topic.name.clone(), index),
                topic_id: topic.id,
                state: state.clone(),
            })
        });
        self.partitions = partitions.collect();
    }
}
