//! One topic, as Kafka's APIs describe it.

use std::collections::BTreeMap;

use weir_client::{Admin, ConfigResource, EligibleLeaders, TopicMetadata};
use weir_protocol::ids::PartitionIndex;

use crate::failure::Failed;
use crate::setting::{Setting, settings};

/// A topic with its settings, and the replicas that may lead its partitions.
#[derive(Debug)]
pub struct TopicDescription<'a> {
    /// Its name.
    pub name: &'a str,
    /// Its partitions.
    pub metadata: &'a TopicMetadata,
    /// All its settings, also the defaults.
    pub settings: Vec<Setting>,
    /// Eligible leaders that are not in sync; `None` if the cluster does not report them.
    pub eligible: Option<BTreeMap<PartitionIndex, EligibleLeaders>>,
}

impl<'a> TopicDescription<'a> {
    /// Asks for what `metadata` lacks.
    pub async fn ask(admin: &Admin, name: &'a str, metadata: &'a TopicMetadata) -> Result<Self, Failed> {
        let failed = |error| Failed::new(format!("describe topic {name}"), error);
        let settings = settings(admin, &ConfigResource::Topic(name.to_owned())).await;
        let settings = settings.map_err(|error| failed(*error.source))?;
        let eligible = admin.eligible_leaders(name).await.map_err(failed)?;
        Ok(Self { name, metadata, settings, eligible })
    }

    /// Those of one partition; `None` if the cluster does not report them.
    pub fn eligible_leaders(&self, index: PartitionIndex) -> Option<EligibleLeaders> {
        Some(self.eligible.as_ref()?.get(&index).cloned().unwrap_or_default())
    }
}
