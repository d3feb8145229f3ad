//! The outcomes of the transactions that were open in a topic at its deletion.
//!
//! A deleted topic takes no marker, and a coordinator forgets an outcome once the markers are written. So the coordinator has the
//! outcome noted here before it completes the transaction. If the topic comes back, its leaders append the marker.
//!
//! A transaction knows its topics only by name, and a new topic may have that name. But a producer has one transaction at a time:
//! the first that it completes after a deletion is the only one that can be open in the deleted topic. So one note for each producer
//! is enough, and the note of a producer that never wrote there has no effect.

use std::collections::BTreeMap;
use std::sync::Arc;

use weir_private::undo::Actor;
use weir_protocol::ids::ProducerId;

use super::{Stamp, UndoRequest};
use crate::image::MetadataImage;
use crate::record::{Loss, MetadataRecord, UndoableChange};

impl UndoRequest {
    /// The request that must succeed before a transaction in these topics is complete, if there is one.
    pub fn for_outcome<'a>(
        image: &MetadataImage,
        topics: impl Iterator<Item = &'a str>,
        producer_id: ProducerId,
        committed: bool,
    ) -> Option<Self> {
        let mut deletions = Vec::<&Arc<UndoableChange>>::new();
        for name in topics {
            // Markers reach a topic that is back under its name.
            let unreached = image.undo().deletions_of(name).filter(|it| it.topic_id() != image.topic_id(name));
            deletions.extend(unreached.filter(|it| it.deleted().is_some_and(|(_, next)| producer_id < next)));
        }
        let newest = deletions.iter().max_by_key(|it| it.id)?;
        let until_ms = deletions.iter().map(|it| kept_until_ms(it)).max()?;
        image.undo().outcome(producer_id, newest.id).is_none().then(|| {
            let stamp = Stamp { by: Actor::default(), at_ms: newest.at_ms, until_ms };
            Self::Note(stamp, Loss::Outcome { producer_id, deletion: newest.id, committed })
        })
    }
}

/// The record that takes the place of a topic's deletion once that is undone.
pub(super) fn returned(change: &UndoableChange) -> Option<MetadataRecord> {
    let Loss::Topic { topic_id, ref name, next_producer_id } = change.loss else { return None };
    let epochs = BTreeMap::from_iter(change.former.iter().filter_map(|record| match record {
        MetadataRecord::Partition(former) => Some((former.partition, former.leader_epoch)),
        _ => None,
    }));
    let stamp = Stamp { by: change.by.clone(), at_ms: change.at_ms, until_ms: kept_until_ms(change) };
    let loss = Loss::Returned { topic_id, name: name.clone(), next_producer_id, epochs };
    Some(stamp.on(change.id, loss, Vec::new()).into())
}

/// A deletion may be undone at its last moment. The leaders then have as long again to append the markers.
fn kept_until_ms(deletion: &UndoableChange) -> i64 {
    deletion.until_ms.saturating_add(deletion.until_ms.saturating_sub(deletion.at_ms))
}
