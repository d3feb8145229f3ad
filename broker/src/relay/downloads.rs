//! Downloads each section once, however many partitions and requests need it.
//!
//! A section is kept until all its batches have been read, for a few seconds at most. Dropping it too early costs a download.

use std::collections::VecDeque;
use std::sync::Arc;

use ahash::AHashMap;
use bytes::{Bytes, BytesMut};
use futures_util::future::BoxFuture;
use serde::{Deserialize, Serialize};
use tokio::sync::SetOnce;
use tokio::time::{Instant, timeout, timeout_at};
use weir_private::numbers::PrivateApi;
use weir_private::{Outcome, Question};
use weir_protocol::ids::BrokerId;

use super::pieces::{self, Piece, Section};
use super::{Hop, Relay};
use crate::peers::Purpose;
use crate::replication::RelayedRecords;

/// The most bytes of sections. The oldest make room.
const MAX_CACHED_BYTES: usize = 256 << 20;

/// Asks a broker to download a section. The answer tells whether it has.
#[derive(Serialize, Deserialize)]
pub(crate) struct Load {
    pub(crate) section: Section,
    /// That of the broker that is asked. No API tells it to clients.
    pub(crate) incarnation_id: u128,
}

impl Question for Load {
    const API: PrivateApi = PrivateApi::RelayLoad;
    type Answer = bool;
}

/// The parts of a section that this broker has, each with its position, ascending. No extent spans two of them.
#[derive(Default)]
pub(super) struct Content(pub(super) Vec<(u32, Bytes)>);

impl Content {
    /// The bytes from `position` to the end of its part.
    fn at(&self, position: u32) -> Option<&[u8]> {
        let (start, part) = self.0[..self.0.partition_point(|(start, _)| *start <= position)].last()?;
        part.get((position - start) as usize..)
    }
}

/// Gets the content of a section, or `None` if its download fails.
type Download = Arc<SetOnce<Option<Content>>>;

/// The sections that are here or under way.
#[derive(Default)]
pub(super) struct Cache {
    sections: AHashMap<Section, Cached>,
    /// With the time of arrival, oldest first. Some have been dropped since.
    arrivals: VecDeque<(i64, Section)>,
    bytes: usize,
}

struct Cached {
    download: Download,
    /// The size of the batches that this broker has yet to read.
    unread_bytes: usize,
}

impl Cache {
    /// Drops the sections that arrived before this time, and those beyond the limit.
    pub(super) fn expire(&mut self, before_ms: i64) {
        while let Some(&(arrived_ms, section)) = self.arrivals.front()
            && (arrived_ms < before_ms || self.bytes > MAX_CACHED_BYTES)
        {
            self.arrivals.pop_front();
            self.remove(&section);
        }
    }

    fn insert(&mut self, now_ms: i64, section: Section, cached: Cached) {
        self.remove(&section);
        self.sections.insert(section, cached);
        self.arrivals.push_back((now_ms, section));
        self.bytes += section.length as usize;
        self.expire(i64::MIN);
    }

    fn on_read(&mut self, section: &Section, bytes: usize) {
        let Some(cached) = self.sections.get_mut(section) else { return };
        cached.unread_bytes = cached.unread_bytes.saturating_sub(bytes);
        if cached.unread_bytes == 0 {
            self.remove(section);
        }
    }

    fn remove(&mut self, section: &Section) {
        if self.sections.remove(section).is_some() {
            self.bytes -= section.length as usize;
            debug_assert!(!self.sections.is_empty() || self.bytes == 0, "the cache counts only its sections");
        }
    }
}

impl Relay {
    /// The bytes that `pieces` describe, verified. After `None` the breaker is tripped.
    pub(crate) async fn assemble(self: &Arc<Self>, hop: Hop, pieces: &[Piece]) -> Option<BytesMut> {
        let mut downloads = AHashMap::new();
        for extent in pieces.iter().filter_map(|piece| piece.extent) {
            downloads.entry(extent.section).or_insert_with(|| self.download(extent.section));
        }
        let deadline = Instant::now() + self.timeout;
        for download in downloads.values() {
            if !matches!(timeout_at(deadline, download.wait()).await, Ok(Some(_))) {
                if !self.breaker.lock().is_tripped() {
                    self.on_failure("a download has not succeeded in time".to_owned());
                }
                return None;
            }
        }
        let whole = pieces::assemble(pieces, |it| downloads.get(&it.section)?.get()?.as_ref()?.at(it.start));
        if whole.is_none() {
            self.on_failure("an object has other bytes than its sender".to_owned());
        }
        let mut cache = self.cache.lock();
        for piece in pieces {
            let Some(extent) = &piece.extent else { continue };
            // A follower's literal replaces the start of the uploaded batch.
            let bytes = if hop == Hop::Follower { piece.size_bytes() } else { extent.length as usize };
            cache.on_read(&extent.section, bytes);
        }
        whole
    }

    /// Answers [`Load`].
    pub(crate) async fn load(self: &Arc<Self>, section: Section) -> bool {
        self.can_download() && matches!(timeout(self.timeout, self.download(section).wait()).await, Ok(Some(_)))
    }

    pub(super) async fn ask_to_load(&self, reader: BrokerId, section: Section) -> bool {
        let ask = async {
            let incarnation_id = self.parts.node.image().broker(reader)?.incarnation_id.as_u128();
            let body = serde_json::to_vec(&Load { section, incarnation_id }).ok()?;
            let answer = self.parts.peers.ask_private(reader, Purpose::Relay, Load::API, Load::VERSION, &body).await;
            serde_json::from_slice::<Outcome<Load>>(&answer.ok()?).ok()?.ok()
        };
        matches!(timeout(self.timeout, ask).await, Ok(Some(true)))
    }

    /// Keeps the parts of an uploaded section that this broker will read as a follower.
    pub(super) fn keep(&self, section: Section, content: Content) {
        debug_assert!(content.0.is_sorted_by_key(|(start, _)| *start), "the parts of a section ascend");
        let unread_bytes = content.0.iter().map(|(_, part)| part.len()).sum();
        let download = Arc::new(SetOnce::new_with(Some(Some(content))));
        self.cache.lock().insert(self.now_ms(), section, Cached { download, unread_bytes });
    }

    fn download(self: &Arc<Self>, section: Section) -> Download {
        let mut cache = self.cache.lock();
        if let Some(known) = cache.sections.get(&section) {
            return known.download.clone();
        }
        let download = Download::default();
        cache.insert(
            self.now_ms(),
            section,
            Cached { download: download.clone(), unread_bytes: section.length as usize },
        );
        let relay = self.clone();
        let outcome = download.clone();
        self.runtime.spawn(async move {
            // Only this task sets it.
            let _ = outcome.set(relay.get(section).await.map(|whole| Content(vec![(0, whole)])));
        });
        download
    }
}

impl RelayedRecords for Relay {
    fn can_download(&self) -> bool {
        !self.breaker.lock().is_tripped()
    }

    fn records(self: Arc<Self>, message: Bytes) -> BoxFuture<'static, Option<Bytes>> {
        Box::pin(async move {
            let Some(pieces) = pieces::decode(&message) else {
                self.on_failure("a leader's extents cannot be decoded".to_owned());
                return None;
            };
            self.assemble(Hop::Follower, &pieces).await.map(BytesMut::freeze)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn content_is_found_only_within_its_parts() {
        let content = Content(vec![(1, "ab".into()), (3, "c".into()), (7, "d".into())]);
        let found = [0, 2, 3, 5, 7].map(|position| content.at(position));
        assert_eq!(found, [None, Some("b"), Some("c"), None, Some("d")].map(|it| it.map(str::as_bytes)));
    }

    #[test]
    fn a_section_goes_when_it_is_read_or_old() {
        let mut cache = Cache::default();
        let [read, unread] = [1, 2].map(|object| Section { object, start: 0, length: 10 });
        for section in [read, unread] {
            cache.insert(0, section, Cached { download: Download::default(), unread_bytes: 10 });
        }
        cache.on_read(&read, 9);
        assert_eq!(cache.bytes, 20);
        cache.on_read(&read, 1);
        assert_eq!(cache.bytes, 10);
        cache.expire(1);
        assert_eq!((cache.bytes, cache.sections.len()), (0, 0));
    }
}
