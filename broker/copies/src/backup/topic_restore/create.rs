//! Restores a topic under a new id, so that no stray log, fetch session or link takes it for the former one.
//!
//! | partition | its pointer |
//! |---|---|
//! | tiered | names a new manifest of the backup's parts and tails |
//! | any other | names the parts of the backup's copy, which each replica downloads |
//!
//! The topic forgets the producers of its inherited batches. Their sequences belong to the former topic, and would make
//! new batches look like duplicates.

use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::join_all;
use futures_util::stream::{self, StreamExt};
use weir_broker::durability::tiering::{is_lost, pack_manifests};
use weir_broker::peers::controller_client::answer_to;
use weir_bucket::BucketError;
use weir_bucket::layout::{Folder, Manifest};
use weir_config::TopicConfig;
use weir_config::in_metadata::layers;
use weir_controller::decide::{
    ControllerRequest, ControllerResponse, CreatedTopic, MeteredRequest, NewTopic, RESTORE_EPOCH_MARGIN,
    RestoreTopicRequest,
};
use weir_controller::record::{BucketStateRecord, TopicOrigin};
use weir_private::topic_restore::{Change, Offsets, RestoreTopic, Restored};
use weir_protocol::clock::now_ms;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{LeaderEpoch, Offset, TopicId};

use super::error::RestoreError;
use super::expiry::Planned;

use super::{Chosen, MAX_ATTEMPTS, Restorer, lost_in, restored};
use crate::backup::head::Saved;
use crate::backup::lost::output::covering;
use crate::backup::lost::survey::manifest_of;
use crate::backup::restore::pointers::OfTopic;
use crate::backup::steps::{Done, Step, Terms};
use crate::backup::{inherited, room};

/// The most manifests that are read at a time.
const PARALLEL_MANIFESTS: usize = 32;

impl Restorer {
    pub(super) async fn create(&self, asked: &RestoreTopic, chosen: &Chosen) -> Result<Restored, RestoreError> {
        let mut request = request(asked, chosen).ok_or(RestoreError::BackupGone(chosen.backup.cut_ms))?;
        let former_defaults = self.former_defaults(chosen, &request.topic);
        request
            .topic
            .configs
            .extend(former_defaults.iter().map(|(name, value)| (Arc::from(&**name), Some(Arc::from(&**value)))));
        let CreatedTopic { configs, replication_factor, .. } = self.decide(request.clone().into()).await?;
        self.check_room(chosen, replication_factor.unsigned_abs().into()).await?;
        let config = TopicConfig::new(layers(self.node.id(), &self.node.settings, &self.node.image()), &configs).log;
        request.validate_only = false;
        for _ in 0..MAX_ATTEMPTS {
            let state = self.node.image().bucket().state();
            let mut logs = self.logs(chosen, request.topic_id, state).await?;
            let expiring_offsets = self.check_retention(&config, &logs).await?;
            self.hand_over(&mut logs, request.topic_id, state.sweep).await?;
            let written = logs.iter().filter(|log| log.pointer.end.offset > Offset(0));
            request.pointers = written.map(|log| (log.manifest.partition, log.pointer)).collect();
            request.now_ms = now_ms();
            match self.decide(self.metered(request.clone())).await {
                // The sweep number has passed the new objects.
                Err(RestoreError::Rejected(error)) if error.code == ErrorCode::InvalidUpdateVersion => continue,
                // The controller's answer to this very request was lost.
                Err(_) if self.node.image().topic(request.topic_id).is_some() => {}
                outcome => drop(outcome?),
            }
            return Ok(Restored { expiring_offsets, former_defaults, ..outcome(chosen, &logs) });
        }
        Err(RestoreError::Overtaken)
    }

    /// Fails if a broker may get replicas that do not fit its disks. One that does not answer gets none.
    async fn check_room(&self, chosen: &Chosen, replicas: usize) -> Result<(), RestoreError> {
        let image = self.node.image();
        let brokers: Vec<_> = image.brokers().map(|it| it.id).filter(|id| image.takes_replicas(*id)).collect();
        let share = room::share(chosen.head.download_bytes(chosen.held.topic_id), replicas, brokers.len());
        let calls = brokers.iter().map(|broker| self.backups.call(*broker, Terms::default(), Step::FreeSpace));
        for (&broker, answer) in brokers.iter().zip(join_all(calls.collect::<Vec<_>>()).await) {
            if let Ok(Done::FreeSpace(free_bytes)) = answer {
                room::check(&share, &free_bytes).map_err(|source| RestoreError::NoRoom { broker, source })?;
            }
        }
        Ok(())
    }

    /// The defaults that the topic had inherited at the backup, as far as today's would delete more of it.
    fn former_defaults(&self, chosen: &Chosen, topic: &NewTopic) -> Vec<(String, String)> {
        let former = chosen.head.notes.as_ref().map_or(&[][..], |notes| &notes.settings);
        let image = self.node.image();
        let shortened = inherited::shortened_for_topics(former, layers(self.node.id(), &self.node.settings, &image));
        let inherited = shortened.into_iter().filter(|(name, _)| topic.configs.iter().all(|(own, _)| **own != **name));
        inherited.map(|(name, value)| (name.to_owned(), value)).collect()
    }

    fn metered(&self, request: RestoreTopicRequest) -> ControllerRequest {
        let request = Box::new(request.into());
        let (user, limits) = (self.payer.user.name.as_str().into(), self.payer.limits);
        MeteredRequest { user, client_id: "".into(), is_strict: true, request, allowance: None, limits }.into()
    }

    async fn decide(&self, request: ControllerRequest) -> Result<CreatedTopic, RestoreError> {
        let response = match self.submit(request).await? {
            ControllerResponse::Metered(metered) => *metered.response,
            response => response,
        };
        let result = answer_to::<RestoreTopicRequest>(response)
            .map_err(|error| RestoreError::NoController(error.error_code()))?;
        result.outcome.map_err(|error| match error.code {
            ErrorCode::TopicAlreadyExists => RestoreError::NameInUse(result.name.to_string()),
            _ => RestoreError::Rejected(error),
        })
    }

    /// The partitions under their former id. One whose manifest or tail is lost starts empty at its former end.
    async fn logs(
        &self,
        chosen: &Chosen,
        owner: TopicId,
        state: BucketStateRecord,
    ) -> Result<Vec<Planned>, BucketError> {
        let saved = &chosen.held.partitions;
        match self.plan(chosen, saved, owner, state).await {
            Err(error) if is_lost(&error) => {}
            outcome => return outcome,
        }
        let mut logs = Vec::new();
        for saved in saved {
            match self.plan(chosen, std::slice::from_ref(saved), owner, state).await {
                Err(error) if is_lost(&error) => {
                    tracing::warn!(partition = %saved.partition, %error, "a partition is restored without its records");
                    logs.push(empty_log(saved));
                }
                planned => logs.extend(planned?),
            }
        }
        Ok(logs)
    }

    async fn plan(
        &self,
        chosen: &Chosen,
        saved: &[Saved],
        owner: TopicId,
        state: BucketStateRecord,
    ) -> Result<Vec<Planned>, BucketError> {
        let image = &chosen.head.image;
        let topic =
            OfTopic { name: chosen.backup.into(), image, partitions: saved, is_tiered: chosen.is_tiered(), owner };
        let pointers =
            topic.pointers(self.tiering.store.bucket(), self.node.controller.cluster_id(), state.sweep).await?;
        let objects = &self.objects();
        let reads: Vec<_> = pointers.iter().map(|(key, pointer)| manifest_of(objects, *key, pointer)).collect();
        let manifests: Vec<_> = stream::iter(reads).buffered(PARALLEL_MANIFESTS).collect().await;
        let mut logs = Vec::new();
        for (&(key, pointer), manifest) in pointers.iter().zip(manifests) {
            let mut manifest = if pointer.is_empty() { Manifest::new(key.0, key.1) } else { manifest?? };
            manifest.forget_before(pointer.start.offset);
            logs.push(Planned { pointer, manifest });
        }
        Ok(logs)
    }

    /// Writes the manifests under the new id, and has the pointers name them.
    async fn hand_over(&self, logs: &mut [Planned], topic_id: TopicId, sweep: u32) -> Result<(), BucketError> {
        let mut manifests = Vec::new();
        for log in logs.iter_mut() {
            log.manifest.topic_id = topic_id;
            log.manifest.producers = Bytes::new();
            manifests.extend((!log.pointer.is_empty()).then(|| log.manifest.encode()));
        }
        let (objects, places) = pack_manifests(sweep, manifests.into_iter());
        for (object, content) in objects {
            self.objects().put(Folder::Manifests, object, content).await?;
        }
        let mut places = places.into_iter();
        for Planned { pointer, .. } in logs {
            if pointer.is_empty() {
                *pointer = covering(pointer.end.offset, pointer.end.offset, None);
            } else {
                pointer.end.manifest = places.next();
            }
        }
        Ok(())
    }
}

/// The request without its pointers, to be validated.
fn request(asked: &RestoreTopic, chosen: &Chosen) -> Option<RestoreTopicRequest> {
    let former = chosen.head.image.topic(chosen.held.topic_id)?;
    let mut configs = chosen.head.image.topic_configs(&former.name).map(|set| (**set).clone()).unwrap_or_default();
    configs.extend(asked.configs.iter().map(|(name, value)| (Arc::from(&**name), Arc::from(&**value))));
    let replicas = former.partitions().map(|(_, partition)| partition.target_replication_factor()).max()?;
    let last_epoch = former.partitions().map(|(_, partition)| partition.leader_epoch).max()?;
    let topic = NewTopic {
        name: asked.target().into(),
        num_partitions: i32::try_from(former.partition_count()).ok()?,
        replication_factor: i16::try_from(replicas).ok()?,
        assignments: Vec::new(),
        configs: configs.into_iter().map(|(name, value)| (name, Some(value))).collect(),
    };
    let earlier = chosen.head.image.bucket().origin(former.id).into_iter().flat_map(|origin| &origin.ancestors);
    let origin = TopicOrigin {
        ancestors: [former.id].into_iter().chain(earlier.copied()).collect(),
        name: former.name.clone(),
        backup: chosen.backup,
        first_own_epoch: LeaderEpoch(last_epoch.get().saturating_add(RESTORE_EPOCH_MARGIN)),
        after_number: 0,
    };
    Some(RestoreTopicRequest {
        topic_id: TopicId::new_v4(),
        topic,
        is_tiered: chosen.is_tiered(),
        pointers: Vec::new(),
        origin,
        now_ms: now_ms(),
        validate_only: true,
    })
}

fn empty_log(saved: &Saved) -> Planned {
    let manifest = Manifest::new(saved.topic_id, saved.partition);
    Planned { pointer: covering(saved.end, saved.end, None), manifest }
}

fn outcome(chosen: &Chosen, logs: &[Planned]) -> Restored {
    let mut outcome = restored(Change::Created, chosen.backup);
    for Planned { pointer, manifest } in logs {
        let (partition, start) = (manifest.partition.get(), pointer.start.offset.get());
        outcome.offsets.push(Offsets { partition, start, end: pointer.end.offset.get() });
        if let Some(held) = chosen.held.offsets.get(&manifest.partition).filter(|held| held.start.get() < start) {
            outcome.missing.push(Offsets { partition, start: held.start.get(), end: start });
        }
        outcome.missing.extend(lost_in(manifest, start..pointer.end.offset.get()));
    }
    outcome.missing.extend(chosen.held.withheld.iter().copied());
    outcome.missing.sort_unstable_by_key(|offsets| (offsets.partition, offsets.start));
    outcome.offsets.sort_unstable_by_key(|offsets| offsets.partition);
    let open = chosen.held.partitions.iter().map(|saved| saved.open().len() as u64);
    Restored { aborted_transactions: open.sum(), ..outcome }
}
