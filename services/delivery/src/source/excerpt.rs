//! One step of SQL over a topic: its committed records as Parquet, with the columns that a table would give them.
//!
//! No delivery takes part, and nothing is stored. A record that a table would set aside keeps its value as bytes.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use tokio::time::Instant;
use weir_admin::queues::letter::Letter;
use weir_client::host::{Caller, SQL_CLIENT_ID};
use weir_client::{Client, ClientConfig, Isolation};
use weir_schema::frame::SchemaId;
use weir_table::entry::{Entry, content_bytes};
use weir_table::mask::Mask;
use weir_table::parquet::{self, Codec};
use weir_table::rows::{Mode, Rows};
use weir_table::types::Schema;

use super::chunk::Chunk;
use super::decoder::{Decoder, Framers};
use super::framing::lacks_schema;
use super::scan::Log;
use crate::api::{Content, Excerpt, ExcerptRequest, ExcerptSummary};
use crate::halt::Halt;
use crate::job::{Found, Node, SchemaError, Schemas, Subjects};

/// The bounds for the rows of one step. Between them, the step's share of the node's memory decides.
const MIN_ROW_BYTES: usize = 4 << 20;
const MAX_ROW_BYTES: usize = 16 << 20;
/// The time after which a step answers with the rows that it has.
const STEP_TIME: Duration = Duration::from_secs(2);

/// Reads with the rights of `caller`.
pub(crate) async fn excerpt(node: &Arc<Node>, caller: &dyn Caller, request: ExcerptRequest) -> Result<Excerpt, Halt> {
    let ExcerptRequest { topic, topic_id, ranges, times, schema, needs_content, only_names } = request;
    let log = Log::open(node, query_client(caller), &topic, topic_id, Isolation::ReadCommitted).await?;
    let log = log.ok_or_else(|| Halt::wait(format!("topic {topic} was deleted"), "see `weir topic list`"))?;
    let _turn = node.query_turn().await;
    let memory = node.memory.share(1);
    let deadline = Instant::now() + STEP_TIME;
    let decoder = Decoder::of_topic(&topic);
    let registry = ReadableSchemas { all: node.schemas.clone(), has_denied: AtomicBool::new(false) };

    let mut builder = Builder::new(schema, memory.bytes().clamp(MIN_ROW_BYTES, MAX_ROW_BYTES));
    let mut scan = log.scan(ranges.clone());
    let mut next = scan.next().await?;
    let mut unread = scan.unread.clone();
    while let Some(mut chunk) = next {
        chunk.entries.retain(|entry| times.admits(entry.record.timestamp));
        let partition = chunk.partition;
        let framers =
            if needs_content { Some(decoder.framers(&registry, caller, &chunk.entries).await?) } else { None };
        let add = node.compute(move || (builder.add(chunk, framers), builder));
        let ((rest, filled), following) = tokio::join!(add, scan.next());
        builder = filled;
        if let Some(offset) = rest {
            unread.insert(partition, offset..ranges[&partition].end);
        }
        if builder.is_full() || Instant::now() >= deadline {
            break;
        }
        next = following?;
        unread.clone_from(&scan.unread);
    }
    builder.summary.is_schema_denied = registry.has_denied.into_inner();
    Ok(Excerpt { unread, ..node.compute(move || builder.finish(only_names.as_ref())).await? })
}

/// The client that reads for a query of `caller`.
pub(crate) fn query_client(caller: &dyn Caller) -> Client {
    Client::new(ClientConfig { client_id: SQL_CLIENT_ID.to_owned(), ..caller.client() })
}

/// The rows of one step.
struct Builder {
    schema: Schema,
    mask: Mask,
    decoded: Rows,
    /// The rows whose values stay bytes. They begin with the first such record, since they add the column `_value`.
    raw: Option<Rows>,
    limit_bytes: usize,
    summary: ExcerptSummary,
}

impl Builder {
    fn new(schema: Schema, limit_bytes: usize) -> Self {
        let mask = Mask::default();
        let decoded = Rows::new(&schema, &mask, Mode::Auto);
        Self { schema, mask, decoded, raw: None, limit_bytes, summary: ExcerptSummary::default() }
    }

    fn is_full(&self) -> bool {
        let size_bytes = self.decoded.size_bytes() + self.raw.as_ref().map_or(0, Rows::size_bytes);
        self.summary.rows > 0 && size_bytes >= self.limit_bytes
    }

    /// Without `framers`, the rows get no content. Returns the offset of the first record that does not fit.
    fn add(&mut self, chunk: Chunk, mut framers: Option<Framers>) -> Option<i64> {
        let mut rest = None;
        for mut entry in chunk.entries {
            if self.is_full() {
                rest = Some(entry.record.offset);
                break;
            }
            self.summary.size_bytes += content_bytes(&entry.record) as u64;
            self.summary.note_time(chunk.partition, entry.record.timestamp);
            match &mut framers {
                Some(framers) => self.push(chunk.partition, entry, framers),
                None => {
                    entry.record.key = None;
                    entry.record.value = Some(Bytes::new());
                    entry.record.headers.clear();
                    self.push_raw(chunk.partition, &entry);
                }
            }
        }
        let too_large = chunk.letters.iter().filter(|letter| rest.is_none_or(|rest| letter.offset() < rest));
        self.summary.too_large += too_large.count() as u64;
        rest
    }

    fn push(&mut self, partition: i32, mut entry: Entry, framers: &mut Framers) {
        let is_ours = |letter: Letter<'_>| letter.queue().or(letter.delivery()).is_some();
        self.summary.has_letters = self.summary.has_letters || Letter::of(&entry.record).is_some_and(is_ours);
        if framers.attach(&mut entry, &self.mask).and_then(|_| self.decoded.push_in(None, partition, &entry)).is_ok() {
            self.summary.rows += 1;
            self.summary.undecoded += u64::from(lacks_schema(&entry));
        } else {
            self.summary.undecoded += 1;
            self.push_raw(partition, &Entry::new(entry.record, entry.timestamp_type));
        }
    }

    fn push_raw(&mut self, partition: i32, entry: &Entry) {
        let raw = self.raw.get_or_insert_with(|| Rows::new(&self.schema, &self.mask, Mode::Bytes));
        match raw.push_in(None, partition, entry) {
            Ok(()) => self.summary.rows += 1,
            Err(_) => self.summary.too_large += 1,
        }
    }

    fn finish(mut self, only_names: Option<&BTreeSet<String>>) -> Result<Excerpt, Halt> {
        let unfit = |cause: String| Halt::wait(format!("the records fit no columns ({cause})"), "read another range");
        let mut schema = self.schema;
        let mut files = Vec::new();
        for rows in [&self.decoded].into_iter().chain(&self.raw) {
            self.summary.byte_values += rows.byte_values();
            self.summary.has_met_limit |= rows.has_met_limit();
            schema = schema.union(&rows.schema(), 0).map_err(|cause| unfit(cause.to_string()))?;
        }
        let wider = self.decoded.wider(&schema);
        let mut wanted = schema.clone();
        wanted.fields.retain(|column| ExcerptRequest::wants(only_names, column));
        for rows in [self.decoded].into_iter().chain(self.raw) {
            for batch in rows.finish() {
                let written = parquet::write(&wanted, &batch, Codec::Zstd).map_err(|cause| unfit(cause.to_string()))?;
                files.push(Content(written.bytes));
            }
        }
        Ok(Excerpt { schema, wider, files, summary: self.summary, ..Excerpt::default() })
    }
}

/// The registry without the schemas that the caller may not read. A delivery waits for such a right, but a query goes on.
struct ReadableSchemas {
    all: Arc<dyn Schemas>,
    has_denied: AtomicBool,
}

impl Schemas for ReadableSchemas {
    fn find<'a>(
        &'a self,
        owner: &'a dyn Caller,
        id: SchemaId,
        subjects: &'a Subjects,
        needs_versions: bool,
    ) -> BoxFuture<'a, Result<Found, SchemaError>> {
        Box::pin(async move {
            match self.all.find(owner, id, subjects, needs_versions).await {
                Ok(Found { denial: Some(cause), .. }) | Err(SchemaError::Denied(cause)) => {
                    self.has_denied.store(true, Ordering::Relaxed);
                    Err(SchemaError::Unknown(cause))
                }
                other => other,
            }
        })
    }

    fn of_topic<'a>(
        &'a self,
        owner: &'a dyn Caller,
        subjects: &'a Subjects,
    ) -> BoxFuture<'a, Result<Vec<Arc<weir_schema::Schema>>, SchemaError>> {
        self.all.of_topic(owner, subjects)
    }

    fn latest<'a>(
        &'a self,
        owner: &'a dyn Caller,
        topic: &'a str,
    ) -> BoxFuture<'a, Result<Arc<weir_schema::Schema>, SchemaError>> {
        self.all.latest(owner, topic)
    }
}
