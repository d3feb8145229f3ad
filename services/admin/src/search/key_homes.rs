//! Finds the partitions that have a key. Clients hash keys in different ways, and the number of partitions may have grown,
//! so a tombstone that follows Java's hash may miss the records that it is to delete, and a record may lose its order.

use std::time::Duration;

use tokio::time::timeout;
use weir_client::Client;
use weir_protocol::ids::PartitionIndex;

use super::{Direction, Filter, Query, Search, SearchError};
use crate::finding::some;
use crate::records::hex;

/// The partitions with records of one key.
#[derive(Debug, Default)]
pub struct KeyHomes {
    /// The partitions in which the key was found, in ascending order.
    pub partitions: Vec<PartitionIndex>,
    /// The reason why there may be more.
    pub doubt: Option<String>,
}

impl KeyHomes {
    /// Searches the `count` partitions of `topic` for at most `patience`.
    pub async fn find(client: &Client, topic: &str, count: usize, key: &[u8], patience: Duration) -> Self {
        Self::search(client, topic, count, key, patience, count).await
    }

    /// The same, but only for the partition of the key's newest record.
    pub async fn newest(client: &Client, topic: &str, count: usize, key: &[u8], patience: Duration) -> Self {
        Self::search(client, topic, count, key, patience, 1).await
    }

    async fn search(
        client: &Client,
        topic: &str,
        count: usize,
        key: &[u8],
        patience: Duration,
        max_homes: usize,
    ) -> Self {
        let filter = match str::from_utf8(key) {
            Ok(text) => Filter { key: Some(text.to_owned()), ..Filter::default() },
            Err(_) => Filter { query: Some(format!("key = \"{}\"", hex::pairs(key))), ..Filter::default() },
        };
        let query = Query {
            partitions: (0..count as i32).collect(),
            filter,
            direction: Direction::NewestFirst,
            uncommitted: true,
            cut_bytes: Some(key.len() as u32),
            ..Query::new(topic)
        };
        let mut partitions = Vec::new();
        let doubt = match timeout(patience, collect(client, query, key, max_homes, &mut partitions)).await {
            Ok(Ok(doubt)) => doubt,
            Ok(Err(error)) => Some(error.to_string()),
            Err(_) => Some(format!("the search did not end within {patience:?}")),
        };
        partitions.sort_unstable();
        Self { partitions, doubt }
    }

    /// The partition of each tombstone. `None` leaves the choice to the producer, if the key was not found or may be elsewhere too.
    pub fn targets(&self) -> Vec<Option<PartitionIndex>> {
        let by_hash = (self.partitions.is_empty() || self.doubt.is_some()).then_some(None);
        self.partitions.iter().copied().map(Some).chain(by_hash).collect()
    }

    /// Sentences for the user, unless the tombstones are sure to reach all records of the key.
    pub fn warning(&self) -> Option<String> {
        match self.doubt.as_deref().map(|cause| cause.trim_end_matches('.')) {
            Some(cause) => Some(format!(
                "Not all partitions could be searched for the key: {cause}. Its records in a partition that gets no \
                 tombstone stay. Name that partition, if you know it."
            )),
            None if self.partitions.is_empty() => {
                Some("No partition has a record with exactly this key, so the tombstone deletes nothing.".to_owned())
            }
            None => None,
        }
    }

    /// The same for a single tombstone in `target`.
    pub fn warning_for(&self, target: PartitionIndex) -> Option<String> {
        let others =
            Vec::from_iter(self.partitions.iter().filter(|it| **it != target).map(|it| format!("partition {it}")));
        let miss = (!self.partitions.contains(&target)).then(|| match &self.doubt {
            Some(cause) => {
                format!("It is not known whether partition {target} has this key: {}.", cause.trim_end_matches('.'))
            }
            None => {
                format!("Partition {target} has no record with exactly this key, so the tombstone deletes nothing.")
            }
        });
        let rest = (!others.is_empty()).then(|| format!("The key's records in {} stay.", some(&others)));
        miss.into_iter().chain(rest).reduce(|first, second| format!("{first} {second}"))
    }
}

/// Adds each partition with the key to `homes`, and returns the reason why one may be missing.
async fn collect(
    client: &Client,
    mut query: Query,
    key: &[u8],
    max_homes: usize,
    homes: &mut Vec<PartitionIndex>,
) -> Result<Option<String>, SearchError> {
    'search: while homes.len() < max_homes {
        let mut search = Search::start(client, query.clone(), None).await?;
        while !search.is_done() {
            // The leaders also match keys that only decode to the same text.
            let is_same = |it: &super::Found| it.key_bytes == key.len() && it.record.key.as_deref() == Some(key);
            if let Some(found) = search.next(1).await?.into_iter().find(is_same) {
                // The key may have millions of records there, so the next search leaves that partition out.
                homes.push(PartitionIndex(found.partition));
                query.partitions.retain(|index| *index != found.partition);
                continue 'search;
            }
        }
        let coverage = search.coverage();
        let is_whole = coverage.is_complete() && coverage.partitions.iter().all(|it| it.unreadable == 0);
        return Ok((!is_whole).then(|| coverage.gaps().join(" ")));
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn after_an_incomplete_search_a_tombstone_also_follows_the_hash() {
        let found = PartitionIndex(2);
        let mut homes = KeyHomes { partitions: vec![found], doubt: None };
        assert_eq!(homes.targets(), [Some(found)]);
        homes.doubt = Some("the search did not end".to_owned());
        assert_eq!(homes.targets(), [Some(found), None]);
        assert_eq!(KeyHomes::default().targets(), [None]);
    }
}
