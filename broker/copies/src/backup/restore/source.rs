//! The bucket as a restore reads it: the cluster in it, its generations and its backups.

use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep};
use weir_broker::cluster::features::FEATURES;
use weir_broker::process::StartError;
use weir_bucket::{Bucket, BucketError};
use weir_config::{BrokerConfig, Settings};
use weir_controller::image::{MetadataImage, Topic};
use weir_controller::record::BucketStateRecord;
use weir_protocol::clock::now_ms;
use weir_quorum::CLUSTER_METADATA_FOLDER;
use weir_storage::identity::{Owner, inspect};
use weir_storage::manager::{has_partitions, usable_bytes};

use super::pointers::with_pointers;
use super::{RestoreError, runtime};
use crate::backup::head::{Head, HeadName};
use crate::backup::{generation, inherited, room, time};

/// Interval of the look for a new backup of a cluster that may still run.
const LIVENESS_INTERVAL: Duration = Duration::from_millis(250);

/// The objects of one cluster.
pub(super) struct BackedUpCluster {
    bucket: Bucket,
    cluster_id: Arc<str>,
    /// `restore.at`.
    at_ms: Option<i64>,
    /// This node's `bucket.upload.interval.ms`, which stands for that of a backup without notes.
    upload_interval: Duration,
    settings: Settings,
}

/// A backup that is ready for the controller.
pub(super) struct Backup {
    pub(super) cut_ms: i64,
    /// With the pointers from which the replicas start.
    pub(super) image: Arc<MetadataImage>,
}

/// With `--restore`, sets `cluster.id` to that of the cluster in the bucket. Writes nothing, so a restore that cannot
/// succeed leaves the disks empty and a former cluster undisturbed.
pub fn choose_cluster(config: &mut BrokerConfig) -> Result<(), StartError> {
    if config.restore.is_none() {
        return Ok(());
    }
    let (mut recorded, owner) = (None, Owner { node_id: config.node_id, cluster_id: None, boot_id: None });
    for dir in config.directories() {
        recorded = recorded.or(inspect(&dir, &owner)?.and_then(|found| found.cluster_id));
    }
    let (runtime, bucket) = (runtime()?, open(config)?);
    let (clusters, url) = (runtime.block_on(backed_up_clusters(&bucket)), bucket.url().to_owned());
    if let Some(id) = recorded {
        // The flag may have stayed since the restore, so an unavailable store or an unmounted volume does not stop this start.
        let is_other = clusters.is_ok_and(|clusters| !clusters.is_empty() && clusters.iter().all(|it| it.id != id));
        if is_other || config.cluster_id.as_ref().is_some_and(|wanted| *wanted != id) {
            return Err(RestoreError::OtherDisks { url, id, dirs: config.data_dirs() }.into());
        }
        if config.metadata_log_dir.join(CLUSTER_METADATA_FOLDER).exists() {
            tracing::info!(
                "this node has metadata of the cluster already, and continues with them. A new restore needs empty \
                 directories on every node; `weir recover-quorum` instead keeps the records that the remaining nodes \
                 have"
            );
        } else if let Some(dir) = config.directories().into_iter().find(|dir| has_partitions(dir)) {
            return Err(RestoreError::FormerRecords(dir).into());
        }
        return Ok(());
    }
    let mut clusters = clusters.map_err(RestoreError::Store)?;
    if clusters.len() > 1 {
        runtime.block_on(count_topics(config, &bucket, &mut clusters));
    }
    let id = choose(&clusters, config.cluster_id.as_deref(), url)?;
    let mut source = BackedUpCluster::new(config, bucket, id.as_str().into());
    // This node may replace one of a cluster that was restored long ago. Otherwise the active controller checks the time.
    let has_other_time = source.at_ms.take_if(|_| config.quorum.is_some()).is_some();
    if let Some(head) = runtime.block_on(source.check_readable())?.filter(|_| !has_other_time) {
        check_room(config, &head)?;
    }
    config.cluster_id = Some(id);
    Ok(())
}

/// Fails if this broker's share of the records that replicas download does not fit its disks.
fn check_room(config: &BrokerConfig, head: &Head) -> Result<(), RestoreError> {
    if config.roles.is_controller_only() {
        return Ok(());
    }
    let former = head.image.brokers().filter(|broker| broker.is_active()).count();
    let brokers = config.restore.and_then(|options| options.brokers).unwrap_or(former).max(1);
    let brokers = if config.quorum.is_some() { brokers } else { 1 };
    let replica_bytes = |topic: &Arc<Topic>| {
        head.download_bytes(topic.id).iter().sum::<u64>() * topic.replication_factor().min(brokers) as u64
    };
    let share = head.image.topics().map(replica_bytes).sum::<u64>() / brokers as u64;
    // The directories do not exist yet.
    let free_bytes = |dir: &PathBuf| std::path::absolute(dir).ok()?.ancestors().find_map(|it| usable_bytes(it).ok());
    let Some(free_bytes) = config.log_dirs.iter().map(free_bytes).sum::<Option<u64>>() else { return Ok(()) };
    room::check(&[share], &[free_bytes]).map_err(|source| RestoreError::NoRoom { brokers, source })
}

fn open(config: &BrokerConfig) -> Result<Bucket, StartError> {
    let settings = config.bucket.as_ref().ok_or(RestoreError::NoBucket)?;
    Bucket::open(&settings.bucket, config.key_wrap()?).map_err(StartError::Bucket)
}

/// A cluster with a backup.
struct Candidate {
    id: String,
    newest: HeadName,
    /// The number of topics in that backup, if it was read.
    topics: Option<usize>,
}

impl fmt::Display for Candidate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let topics = self.topics.map(|count| format!(", topics: {count}")).unwrap_or_default();
        write!(f, "{} (backup of {}{topics})", self.id, time(self.newest.cut_ms))
    }
}

async fn backed_up_clusters(bucket: &Bucket) -> Result<Vec<Candidate>, BucketError> {
    let mut clusters = Vec::new();
    for id in bucket.clusters().await? {
        let heads = HeadName::all_in(&bucket.list(&HeadName::folder(&id)).await?);
        clusters.extend(heads.last().map(|&newest| Candidate { id, newest, topics: None }));
    }
    Ok(clusters)
}

/// The newest backup may be that of an empty cluster, which a start without `--restore` has formed.
async fn count_topics(config: &BrokerConfig, bucket: &Bucket, clusters: &mut [Candidate]) {
    for cluster in clusters {
        let source = BackedUpCluster::new(config, bucket.clone(), cluster.id.as_str().into());
        cluster.topics = source.read(cluster.newest).await.ok().map(|head| head.image.topic_count());
    }
}

fn choose(clusters: &[Candidate], wanted: Option<&str>, url: String) -> Result<String, RestoreError> {
    let named = clusters.iter().map(Candidate::to_string).collect::<Vec<_>>().join(", ");
    match (clusters, wanted) {
        ([], _) => Err(RestoreError::NoBackup(url)),
        ([only], None) => Ok(only.id.clone()),
        (_, None) => Err(RestoreError::SeveralClusters { url, clusters: named }),
        (_, Some(id)) if clusters.iter().any(|it| it.id == id) => Ok(id.to_owned()),
        (_, Some(id)) => Err(RestoreError::OtherCluster { url, id: id.to_owned(), clusters: named }),
    }
}

/// The heads that a restore tries, the best first. `at_ms` is `restore.at`.
pub(in crate::backup) fn candidates(
    mut heads: Vec<HeadName>,
    at_ms: Option<i64>,
) -> Result<Vec<HeadName>, RestoreError> {
    if let Some(at_ms) = at_ms {
        heads.sort_by_key(|head| head.cut_ms);
        if let Some(oldest) = heads.first().filter(|oldest| oldest.cut_ms > at_ms) {
            return Err(RestoreError::TooEarly { at: time(at_ms), oldest: time(oldest.cut_ms) });
        }
        heads.retain(|head| head.cut_ms <= at_ms);
    }
    heads.reverse();
    Ok(heads)
}

/// Whether an older backup may be whole. Any other failure would only make it lose writes for nothing.
fn is_damage(error: &RestoreError) -> bool {
    matches!(error, RestoreError::Store(BucketError::Missing { .. } | BucketError::Damaged { .. }))
}

impl BackedUpCluster {
    pub(super) fn open(config: &BrokerConfig, cluster_id: Arc<str>) -> Result<Self, StartError> {
        Ok(Self::new(config, open(config)?, cluster_id))
    }

    fn new(config: &BrokerConfig, bucket: Bucket, cluster_id: Arc<str>) -> Self {
        let at_ms = config.restore.and_then(|options| options.at_ms);
        let upload_interval = config.bucket.as_ref().map_or(Duration::ZERO, |bucket| bucket.upload_interval);
        Self { bucket, cluster_id, at_ms, upload_interval, settings: config.settings.clone() }
    }

    /// Fails if a cluster is making backups here. After a recent backup, it waits until the next one is overdue.
    pub(super) async fn check_stopped(&self) -> Result<(), RestoreError> {
        let Some(newest) = self.heads().await?.pop() else { return Ok(()) };
        let notes = self.read(newest).await.ok().and_then(|head| head.notes);
        if notes.as_ref().is_some_and(|notes| notes.is_last) {
            return Ok(());
        }
        let silence_ms = generation::silence_ms(notes.map_or(self.upload_interval, |notes| notes.upload_interval));
        let age_ms = now_ms().saturating_sub(newest.cut_ms).max(0);
        let Ok(wait) = u64::try_from(silence_ms - age_ms).map(Duration::from_millis) else { return Ok(()) };
        tracing::info!(
            "the newest backup is that of {}: the restore waits {} s to see whether its cluster still runs; --take-over skips that",
            time(newest.cut_ms),
            wait.as_secs() + 1
        );
        let deadline = Instant::now() + wait;
        while Instant::now() < deadline {
            sleep(LIVENESS_INTERVAL).await;
            if let Some(later) = self.heads().await?.pop().filter(|head| *head > newest) {
                return Err(RestoreError::StillRunning { url: self.bucket.url().to_owned(), cut: time(later.cut_ms) });
            }
        }
        Ok(())
    }

    /// Fails if `restore.at` chooses the very backup from which the newest one descends: the setting is left from that restore.
    pub(super) async fn check_not_repeated(&self) -> Result<(), RestoreError> {
        let heads = self.heads().await?;
        let newest = heads.last().copied();
        let chosen = candidates(heads, self.at_ms)?.first().copied();
        let Some((chosen, newest)) = chosen.zip(newest).filter(|(one, other)| one != other) else {
            return Ok(());
        };
        let restored_from = self.read(newest).await.ok().and_then(|head| head.image.bucket().backups().restored_from);
        // Thinning may have taken the restored backup since.
        if restored_from.is_some_and(|from| from.includes(chosen.into()) && Some(from.cut_ms) <= self.at_ms) {
            return Err(RestoreError::RestoredBefore { cut: time(chosen.cut_ms), newest: time(newest.cut_ms) });
        }
        Ok(())
    }

    pub(super) async fn newest_generation(&self) -> Result<Option<u64>, BucketError> {
        let marked = generation::newest_in(&self.bucket.list(&generation::folder(&self.cluster_id)).await?);
        Ok(marked.max(self.heads().await?.last().map(|head| head.generation)))
    }

    /// Makes the bucket this generation's. A former cluster stops when it sees that.
    pub(super) async fn take_over(&self, generation: u64) -> Result<(), BucketError> {
        let (name, content) = generation::object(&self.cluster_id, generation);
        self.bucket.put(&name, content).await
    }

    /// The newest backup that is whole, up to `restore.at`.
    pub(super) async fn newest_backup(&self, state: BucketStateRecord) -> Result<Backup, RestoreError> {
        let mut failure = None;
        let heads = self.heads().await?;
        let later = heads.iter().filter(|head| self.at_ms.is_some_and(|at_ms| head.cut_ms > at_ms));
        if let Some(newest_ms) = later.map(|head| head.cut_ms).max() {
            tracing::warn!(
                "restore.at skips later backups, up to that of {}: their writes are lost once they expire",
                time(newest_ms)
            );
        }
        for name in candidates(heads, self.at_ms)? {
            match self.prepare(name, state).await {
                Err(error) if is_damage(&error) => {
                    let backup = time(name.cut_ms);
                    tracing::error!(backup, %error, "A BACKUP IS DAMAGED; an older one is tried, which lacks more writes");
                    failure.get_or_insert(error);
                }
                outcome => return outcome,
            }
        }
        Err(failure.unwrap_or_else(|| RestoreError::NoBackup(self.bucket.url().to_owned())))
    }

    /// The backup that another process has chosen.
    pub(super) async fn backup_of(&self, cut_ms: i64, state: BucketStateRecord) -> Result<Backup, RestoreError> {
        let name = self.heads().await?.into_iter().rfind(|head| head.cut_ms == cut_ms);
        self.prepare(name.ok_or_else(|| RestoreError::BackupGone(time(cut_ms)))?, state).await
    }

    async fn prepare(&self, name: HeadName, state: BucketStateRecord) -> Result<Backup, RestoreError> {
        let mut head = self.read(name).await?;
        match &head.notes {
            Some(notes) => inherited::bring_back(&mut head.image, &notes.settings, &self.settings),
            None => tracing::warn!(
                "this backup does not hold the defaults of the former nodes' files, such as log.retention.ms: set them again \
                 before the hold on deletions ends"
            ),
        }
        let image = with_pointers(&self.bucket, &self.cluster_id, name, head, state).await?;
        Ok(Backup { cut_ms: name.cut_ms, image: Arc::new(image) })
    }

    /// The head that a restore would take. Fails for a wrong key, for a backup of a newer release, and if every head is damaged.
    pub(super) async fn check_readable(&self) -> Result<Option<Head>, RestoreError> {
        let mut failure = None;
        for name in candidates(self.heads().await?, self.at_ms)? {
            match self.read(name).await {
                Err(error) if is_damage(&error) => drop(failure.get_or_insert(error)),
                outcome => return outcome.map(Some),
            }
        }
        failure.map_or(Ok(None), Err)
    }

    async fn heads(&self) -> Result<Vec<HeadName>, BucketError> {
        Ok(HeadName::all_in(&self.bucket.list(&HeadName::folder(&self.cluster_id)).await?))
    }

    async fn read(&self, name: HeadName) -> Result<Head, RestoreError> {
        let path = name.path(&self.cluster_id);
        let head = Head::decode(&self.bucket.get(&path).await?).map_err(|error| error.in_object(path))?;
        let is_supported = |name: &str, level| FEATURES.iter().any(|it| it.name == name && level <= it.max);
        if let Some((name, level)) = head.image.features().find(|(name, level)| !is_supported(name, *level)) {
            return Err(RestoreError::NewerFeature { name: name.clone(), level });
        }
        Ok(head)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_cluster_is_taken_and_of_several_the_operator_chooses() {
        let newest = |cut_ms| HeadName { generation: 1, number: 1, cut_ms };
        let clusters = [("a", 0), ("b", 1_000)].map(|(id, cut_ms)| Candidate {
            id: id.to_owned(),
            newest: newest(cut_ms),
            topics: None,
        });
        let chosen =
            |count: usize, wanted| choose(&clusters[..count], wanted, "URL".into()).map_err(|it| it.to_string());
        assert_eq!([chosen(1, None), chosen(2, Some("b"))], [Ok("a".to_owned()), Ok("b".to_owned())]);
        assert!(chosen(0, None).unwrap_err().contains("URL holds no backup"));
        assert!(chosen(1, Some("b")).unwrap_err().contains("no backup of cluster.id=b, only of a"));
        let both = "a (backup of 1970-01-01T00:00:00.000Z), b (backup of 1970-01-01T00:00:01.000Z); choose one";
        assert!(chosen(2, None).unwrap_err().contains(both));
    }
}
