//! Runs the waiting work of a request for all its partitions at once.
//!
//! A request may name one partition a million times, and a future takes far more memory than its entry in the frame. So there
//! is one future for each partition, which handles that partition's entries in turn.

use futures_util::future::join_all;

use crate::partition::PartitionKey;

/// Sorts `entries` by partition, and returns the result of `work` for each, in that order.
pub(super) async fn join<T, R>(
    entries: &mut [T],
    partition: impl Fn(&T) -> PartitionKey,
    work: impl AsyncFn(&T) -> R,
) -> Vec<R> {
    entries.sort_by_key(&partition);
    let in_turn = async |entries: &[T]| {
        let mut results = Vec::with_capacity(entries.len());
        for entry in entries {
            results.push(work(entry).await);
        }
        results
    };
    let of_partitions = entries.chunk_by(|one, next| partition(one) == partition(next));
    join_all(of_partitions.map(&in_turn)).await.into_iter().flatten().collect()
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use weir_protocol::ids::{PartitionIndex, TopicId};

    use super::*;

    #[tokio::test]
    async fn partitions_run_at_once_and_the_entries_of_each_in_turn() {
        let mut entries = [(1, 'a'), (0, 'b'), (1, 'c'), (2, 'd'), (1, 'e')];
        // A capital letter is the end of an entry's work.
        let steps = RefCell::new(String::new());
        let work = async |&(_, name): &(i32, char)| {
            steps.borrow_mut().push(name);
            tokio::task::yield_now().await;
            steps.borrow_mut().push(name.to_ascii_uppercase());
            name
        };
        let results = join(&mut entries, |(index, _)| (TopicId::nil(), PartitionIndex(*index)), work).await;
        assert_eq!(steps.into_inner(), "badBAcDCeE");
        assert_eq!(results, ['b', 'a', 'c', 'e', 'd']);
        assert_eq!(results, entries.map(|(_, name)| name));
    }
}
