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
                is_requested: notes.as_ref().is_some_and(|notes| notes.requested.contains(head)),
            }
        });
        let problem = match self.tiering.store.standing() {
            Standing::Own | Standing::Proved => self.trouble().map(|trouble| trouble.what),
            _ => self.status.lock().failure.clone(),
        };
        Ok(BackupAnswer::List(BackupList {
            backups: backups.collect(),
            retention_ms: self.retention_ms(),
            topics_without_copy: self.topics_without_copy(),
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
                Ok(BackupAnswer::Created { cut_ms, topics_without_copy: self.topics_without_copy() })
            }
        }
    }

    async fn notes_of(&self, head: Option<HeadName>) -> Option<Notes> {
        self.read_head(head?).await.ok()??.notes
    }

    fn topics_without_copy(&self) -> Vec<String> {
        Coverage::of(&self.node, &self.node.image()).topics_without_copy(&self.node)
    }
}
