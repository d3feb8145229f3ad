//! The operator's requests: `weir backup list` and `create`. Any broker answers them.

use weir_broker::durability::tiering::Standing;
use weir_private::backups::{BackupAnswer, BackupList, ListedBackup};

use super::coverage::Coverage;
use super::head::{HeadName, Notes};
use super::requests::{Progress, Purpose};
use super::{Backups, generation};

impl Backups {
    /// Lists the backups in the bucket, whichever cluster has made them.
    pub async fn list(&self) -> Result<BackupAnswer, String> {
        let store = self.tiering.reads();
        let mut listed =
            store.list_folder(&HeadName::folder(self.cluster_id())).await.map_err(|error| error.to_string())?;
        listed.sort_unstable();
        let heads = HeadName::all_in(&listed);
        let notes = self.notes_of(heads.last().copied()).await;
        let backups = heads.iter().map(|head| {
            let path = head.path(self.cluster_id());
            ListedBackup {
                cut_ms: head.cut_ms,
                generation: generation::ordinal(head.generation),
                head_bytes: listed.binary_search_by(|it| it.name.cmp(&path)).map_or(0, |at| listed[at].size),
                kept_for: notes
                    .iter()
                    .flat_map(|notes| &notes.pins)
                    .find(|pin| pin.head == *head)
                    .map(|pin| pin.kept_for),
            }
        });
        let problem = match self.tiering.store.standing() {
            Standing::Own | Standing::Proved => self.trouble().map(|trouble| trouble.what),
            _ => self.status.lock().failure.clone(),
        };
        Ok(BackupAnswer::List(BackupList {
            backups: backups.collect(),
            retention_ms: self.retention_ms(),
            topics_without_copy: self.topics_without_copy(notes.as_ref()),
            problem,
        }))
    }

    /// Asks for a backup, and waits a moment for it.
    pub async fn create(&self, ticket: Option<i64>) -> Result<BackupAnswer, String> {
        if let Standing::Foreign | Standing::ReadOnly = self.tiering.store.standing() {
            // It may have been reclaimed through another broker.
            self.check_ownership(false).await?;
        }
        match self.request(Purpose::Command, ticket).await? {
            Progress::Waiting { ticket, failure } => Ok(BackupAnswer::Waiting { ticket, failure }),
            Progress::Complete { cut_ms } => {
                let listed = self.tiering.reads().list_folder(&HeadName::folder(self.cluster_id())).await;
                let newest = listed.ok().and_then(|listed| HeadName::all_in(&listed).pop());
                let topics_without_copy = self.topics_without_copy(self.notes_of(newest).await.as_ref());
                Ok(BackupAnswer::Created { cut_ms, topics_without_copy })
            }
        }
    }

    async fn notes_of(&self, head: Option<HeadName>) -> Option<Notes> {
        self.read_head(head?).await.ok()??.notes
    }

    /// Judges by the setting with which the newest backup was made, because the driver's file may differ from this broker's.
    fn topics_without_copy(&self, notes: Option<&Notes>) -> Vec<String> {
        let image = self.node.image();
        let mut coverage = Coverage::of(&self.node, &image);
        let mut settings = notes.into_iter().flat_map(|notes| &notes.settings);
        if let Some((_, value)) = settings.find(|(name, _)| name == "bucket.backup.all.topics") {
            coverage.all_topics = value == "true";
        }
        coverage.topics_without_copy(&self.node)
    }
}
