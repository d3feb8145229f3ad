//! The remark on a `min.insync.replicas` that promises more copies than a topic has.

use weir_client::{Admin, ConfigChange};

use super::lookup;
use crate::finding::counted;

/// The setting's name.
pub const KEY: &str = "min.insync.replicas";

/// A sentence if `value` exceeds the number of `replicas`. Brokers never wait for more than there are.
pub fn remark(value: &str, replicas: usize) -> Option<String> {
    let wanted = value.trim().parse::<usize>().ok().filter(|wanted| *wanted > replicas)?;
    Some(format!(
        "{KEY}={wanted} acts as {replicas}, because the topic has only {}. Writes with acks=all stop as soon as one replica fails.",
        counted(replicas, "replica")
    ))
}

/// The same for the value that `changes` give to a topic.
pub async fn remark_on_changes(admin: &Admin, topic: &str, changes: &[(String, ConfigChange)]) -> Option<String> {
    let (_, ConfigChange::Set(value)) = changes.iter().find(|(key, _)| key == KEY)? else { return None };
    remark_on_topic(admin, topic, value).await
}

/// The same for a topic's present replicas. `None` also if the topic cannot be described.
pub async fn remark_on_topic(admin: &Admin, topic: &str, value: &str) -> Option<String> {
    let topic = lookup::find(admin, topic).await.ok()??;
    remark(value, topic.partitions.values().map(|it| it.replicas.len()).min()?)
}
