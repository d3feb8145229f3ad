//! The topic of a run: one of the user's, or a temporary one that is deleted at the end.

use std::hash::{BuildHasher, RandomState};

use weir_client::{Admin, ClientError, NewTopic, TopicSelector};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::TopicPartition;

use crate::admin::topic_lookup;
use crate::error::{CommandError, Failure};
use crate::process::interrupted::interrupted;

/// Partitions of a temporary topic, unless the command names a number.
const PARTITIONS: i32 = 6;

/// A topic that outlives the command.
#[derive(Debug, thiserror::Error)]
#[error("the temporary topic {name} was not deleted")]
struct LeftBehind {
    name: String,
}

impl Failure for LeftBehind {
    fn hint(&self) -> Option<String> {
        Some(format!("`weir topic delete {}` deletes it", self.name))
    }
}

/// The topic of a run.
#[derive(Clone, Debug)]
pub(super) struct BenchTopic {
    pub(super) name: String,
    is_temporary: bool,
}

impl BenchTopic {
    /// The topic `name` of the user or, without one, a temporary topic that is still to be created.
    pub(super) fn new(name: Option<String>) -> Self {
        let is_temporary = name.is_none();
        let random = RandomState::new().hash_one(0) as u32;
        Self { name: name.unwrap_or_else(|| format!("weir-bench-{random:08x}")), is_temporary }
    }

    /// Creates a temporary topic, or finds the user's. Returns its partitions.
    pub(super) async fn open(
        &self,
        admin: &Admin,
        partitions: Option<i32>,
        replication_factor: Option<i16>,
    ) -> Result<Vec<TopicPartition>, CommandError> {
        if self.is_temporary {
            let partitions = Some(partitions.unwrap_or(PARTITIONS));
            let topic = NewTopic { name: self.name.clone(), partitions, replication_factor, ..NewTopic::default() };
            let failed = |error| CommandError::client("create a temporary topic", error);
            for (_, created) in admin.create_topics(&[topic], false).await.map_err(failed)? {
                created.map_err(failed)?;
            }
            topic_lookup::until_usable(admin, &self.name).await;
        }
        topic_lookup::partitions(admin, &self.name, &[]).await
    }

    /// Deletes a temporary topic. An impatient user may interrupt that too.
    pub(super) async fn close(&self, admin: &Admin) -> Result<(), CommandError> {
        if !self.is_temporary {
            return Ok(());
        }
        let left = || LeftBehind { name: self.name.clone() };
        tokio::select! {
            deleted = self.delete(admin) => {
                let failed = |error| CommandError::client("delete the temporary topic", error);
                deleted.map_err(|error| CommandError::Several(vec![failed(error), left().into()]))
            }
            () = interrupted() => Err(left().into()),
        }
    }

    async fn delete(&self, admin: &Admin) -> Result<(), ClientError> {
        for (_, deleted) in admin.delete_topics(&[TopicSelector::Name(self.name.clone())]).await? {
            match deleted {
                // The command may have ended before the topic was created.
                Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => {}
                deleted => deleted?,
            }
        }
        // Nobody wants these records back. If this fails, they go after a day.
        let _ = weir_admin::undo::purge_of_topic(admin.client(), &self.name, |_| true).await;
        Ok(())
    }
}
