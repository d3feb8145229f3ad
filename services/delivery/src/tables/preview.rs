//! The files that a commit would add to one version of a table now, so that a query sees each record exactly once.
//!
//! A preview begins at the offsets in that version's ledger, and takes the steps of a flush with the delivery's filters and
//! masks. It writes no file, no letter and no state, and any node can make it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;
use weir_client::host::Caller;
use weir_protocol::clock::now_ms;
use weir_table::iceberg::snapshot::Change;
use weir_table::iceberg::update::Commit;
use weir_table::iceberg::{DataFile, Partition};
use weir_table::mirror::with_stamps;
use weir_table::parquet::{self, Codec};
use weir_table::types::Schema;

use super::buffer::Buffer;
use super::catalog::Loaded;
use super::flush::unwritable;
use super::ledger::Ledger;
use super::mirror::Mirror;
use super::register::{Registered, catalog_of};
use super::store::Store;
use super::table::Table;
use crate::halt::Halt;
use crate::job::{Definition, Job, Node};
use crate::position::Positions;
use crate::source::{Log, query_client};

/// The most memory for the rows, if the preview's share of the node's memory is larger.
const MAX_BYTES: usize = 64 << 20;
/// The time after which no more records are read.
const READ_TIME: Duration = Duration::from_secs(5);

pub(super) struct Preview {
    /// The table's columns after the commit.
    pub(super) schema: Schema,
    pub(super) change: Change,
    /// It has the added files as drafts.
    pub(super) store: Store,
    /// The number of offsets that were left for lack of memory or time.
    pub(super) unread: i64,
    /// The number of offsets that the topic no longer has.
    pub(super) skipped: u64,
}

/// Fetches with the rights of `caller`. `None` if the table lacks no record, or has no topic any more.
pub(super) async fn preview(
    node: &Arc<Node>,
    caller: &dyn Caller,
    entry: &Registered,
    loaded: &Loaded,
) -> Result<Option<Preview>, Halt> {
    let topic = &entry.definition.topic;
    let client = query_client(caller);
    let topic_id = match client.metadata_of(topic).await {
        Ok(metadata) => metadata.topics.get(&**topic).and_then(|it| it.id),
        Err(error) if error.is_unknown_topic() => return Ok(None),
        Err(error) => return Err(error.into()),
    };
    let detached = |cause| Halt::wait(cause, format!("the view topics.\"{topic}\" reads the topic itself"));
    let living = node.state.get::<Definition>(&Definition::key_of(&entry.definition.name))?;
    let definition =
        living.filter(|it| it.id == entry.definition.id).ok_or_else(|| detached("its delivery was deleted"))?;
    if topic_id != Some(definition.topic_id) {
        return Err(detached("its topic was deleted and created again"));
    }
    let ledger = Ledger::of(&loaded.metadata).ok().filter(|ledger| ledger.is_of(&definition)).ok_or_else(|| {
        let next = format!("see `weir delivery describe {}`", definition.name);
        Halt::wait("its delivery has not begun to write it", next)
    })?;
    let log = Log::of_delivery(node, &definition, client).await?;
    let mut ranges: BTreeMap<_, _> =
        log.ends.iter().map(|(&partition, &end)| (partition, ledger.position(partition).offset..end)).collect();
    if ranges.values().all(|range| range.is_empty()) {
        return Ok(None);
    }

    let _turn = node.query_turn().await;
    let partitions = ranges.keys().copied().collect();
    let job = Arc::new(Job::preview(node.clone(), definition, partitions, !ledger.knows_glue).await?);
    job.table.get_or_init(|| loaded.metadata.table_uuid);
    let limit_bytes = job.memory.bytes().min(MAX_BYTES);
    let deadline = Instant::now() + READ_TIME;
    let mut buffer = Buffer::new(&loaded.metadata, &job.settings);
    // One file takes the rows of all periods.
    buffer.spec = None;
    let mut scan = log.scan(ranges.clone()).sifted_for(&job);
    while let Some(chunk) = scan.next().await? {
        let add = move || (buffer.add(chunk, limit_bytes, now_ms()).is_none(), buffer);
        let has_fitted;
        (has_fitted, buffer) = node.compute(add).await;
        if !has_fitted || buffer.is_full(limit_bytes) || Instant::now() >= deadline {
            break;
        }
    }
    ranges.retain(|partition, range| {
        range.start = buffer.next.get(partition).map_or(range.start, |next| next.offset);
        range.start < range.end
    });
    if let Some(intake) = &mut buffer.intake {
        intake.behind = ranges.keys().copied().collect();
    }

    let table = Table::for_preview(&job, catalog_of(node, &job.settings)?, with_room(loaded, &buffer)?)?;
    let skipped = buffer.counts.skipped;
    let change = plan(&table, buffer).await?;
    let unread = ranges.values().map(|range| range.end - range.start).sum();
    Ok(Some(Preview {
        schema: table.last_seen().schema().clone(),
        change,
        store: table.store.clone(),
        unread,
        skipped,
    }))
}

/// The version with the columns and the spec that `buffer` needs.
fn with_room(loaded: &Loaded, buffer: &Buffer) -> Result<Loaded, Halt> {
    let Loaded { url, metadata } = loaded;
    let needed = if buffer.intake.is_some() { with_stamps(&buffer.rows.schema()) } else { buffer.rows.schema() };
    let united = super::layout::united(metadata, &needed);
    let united = united.map_err(|conflict| Halt::wait(conflict, "rename or drop that column"))?;
    let holds = "a commit fits the version that it was made for";
    let mut next = Commit::of_schema(metadata, united).apply(metadata, url, now_ms()).expect(holds);
    if next.spec_without_fields().is_none() {
        next = Commit::of_spec_without_fields(&next).apply(&next, url, now_ms()).expect(holds);
    }
    Ok(Loaded { url: url.clone(), metadata: Arc::new(next) })
}

async fn plan(table: &Table, buffer: Buffer) -> Result<Change, Halt> {
    let Buffer { rows, intake, .. } = buffer;
    let base = table.last_seen();
    let batch = rows.finish().pop();
    if let Some(intake) = intake {
        let mut mirror = Mirror::open(table)?;
        let staged = mirror.stage(&base, batch, intake, &Positions::new()).await?;
        return mirror.preview(staged.expect("no commit overtakes a pinned version")).await;
    }
    let Some(batch) = batch else { return Ok(Change::default()) };
    let url = table.store.new_data_url(base.last_sequence_number);
    let spec_id = base.spec_without_fields().expect("`with_room` has added it").spec_id;
    let written = table.job.node.compute(move || parquet::write(base.schema(), &batch, Codec::Zstd)).await;
    let written = written.map_err(unwritable)?;
    let file = DataFile::new(url, spec_id, Partition::default(), &written);
    table.store.put(&file.url, written.bytes).await?;
    Ok(Change { added: vec![file], ..Change::default() })
}
