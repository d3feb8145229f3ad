//! `--tombstone` without `--partition`: the tombstone goes to the partitions that have its key, whichever hash has put it there.

use std::time::Duration;

use weir_admin::search::KeyHomes;
use weir_client::{Client, NewRecord};

use crate::output::remark;

/// The longest search for the key.
const PATIENCE: Duration = Duration::from_secs(30);
/// The same in a topic with one partition, where the search only gives a warning.
const BRIEF_PATIENCE: Duration = Duration::from_secs(1);

/// The records to write for `record`. Any other than a tombstone without a partition stays as it is.
pub(super) async fn placed(client: &Client, topic: &str, record: NewRecord) -> Vec<NewRecord> {
    let NewRecord { key: Some(key), value: None, partition: None, .. } = &record else { return vec![record] };
    // The producer creates a missing topic, or reports it.
    let metadata = client.metadata_of(topic).await.unwrap_or_default();
    let Some(count) = metadata.topics.get(topic).map(|it| it.partitions.len()).filter(|count| *count > 0) else {
        return vec![record];
    };
    let homes = KeyHomes::find(client, topic, count, key, if count == 1 { BRIEF_PATIENCE } else { PATIENCE }).await;
    if let Some(warning) = homes.warning().filter(|_| count > 1 || homes.doubt.is_none()) {
        remark(&warning);
    }
    homes.targets().into_iter().map(|partition| NewRecord { partition, ..record.clone() }).collect()
}
