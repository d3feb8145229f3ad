//! Reads the job's partitions into one buffer while the buffer before it is flushed.

use std::future::ready;
use std::time::Duration;

use futures_util::TryFutureExt;
use tokio::sync::{Semaphore, SemaphorePermit, mpsc};
use tokio::time::{Instant, sleep_until, timeout};
use weir_protocol::clock::now_ms;

use super::buffer::Buffer;
use super::flush::flush;
use super::layout::{found_columns, own_partitions};
use super::mirror::Mirror;
use super::pace::Pace;
use super::screen::screen;
use super::table::{Outcome, Table};
use crate::halt::Halt;
use crate::job::{Counts, Erasure, NamedCounts, of_partitions};
use crate::letters::Letters;
use crate::position::Positions;
use crate::source::{Chunk, ChunkSource};

/// Two buffers and the files of a flush take one part of the job's memory each. The rest is for the source, and for the
/// blocks that growing columns leave with the allocator.
const MEMORY_PARTS: usize = 6;
/// The longest time until an idle job notices that its table was dropped or rolled back.
const MAX_IDLE: Duration = Duration::from_secs(120);

/// A buffer, with the right to be the one that is flushed.
type Turn<'a> = (Buffer, SemaphorePermit<'a>);

/// Returns when the job ends, or when the table's offsets are no longer those that it reads from.
pub(super) async fn feed(table: &Table) -> Result<(), Halt> {
    let (job, ledger) = (&table.job, table.head().await?.ledger);
    if let Some(redrive) = &job.redrive {
        // A restore can bring back a redrive that had been stopped for an erasure.
        let known = Erasure::load(&job.node.state, &job.definition)?;
        if redrive.endangered_erasure(&job.definition, ledger.erasure_ms(), known.as_ref()).is_some() {
            let command = format!("weir delivery redrive {}", job.definition.name);
            let next = format!("run `{command} --stop`, or `{command} --despite-erasure` and then repeat the erasure");
            return Err(Halt::wait("the redrive may deliver erased keys again", next));
        }
    }
    let positions = ledger.positions_of(&job.inputs);
    job.note_table_totals(ledger.totals);
    job.advance(&positions, Counts::default());

    let (source, turns) = (ChunkSource::open(job, positions.clone()), Semaphore::new(1));
    let (to_writer, from_reader) = mpsc::channel(1);
    let mut writing = std::pin::pin!(write(table, positions, from_reader));
    tokio::select! {
        read = read(table, source, &turns, to_writer) => {
            let written = writing.await;
            read.and(written)
        }
        written = &mut writing => written,
    }
}

/// Hands over its last buffer also after a halt, since the records before a halt are sound.
async fn read<'a>(
    table: &Table,
    mut source: ChunkSource,
    turns: &'a Semaphore,
    writer: mpsc::Sender<Turn<'a>>,
) -> Result<(), Halt> {
    let job = &table.job;
    let mut pace = Pace::new(Instant::now(), table.settings().interval);
    let (mut buffer, mut rest, mut end) = (None::<Buffer>, None, None);
    loop {
        if let Some(end) = end.take_if(|_| buffer.is_none()) {
            return end;
        }
        let (limit_bytes, is_at_end) = (job.memory.bytes() / MEMORY_PARTS, rest.is_none() && source.is_at_end());
        let is_closed = end.is_some() || buffer.as_ref().is_some_and(|it| it.is_full(limit_bytes));
        let deadline = pace.deadline(is_at_end).filter(|_| !is_closed);
        let turn = async {
            if let Some(deadline) = deadline.filter(|deadline| *deadline > Instant::now()) {
                sleep_until(deadline).await;
            }
            turns.acquire().await.expect("the semaphore is never closed")
        };
        let next = async { if let Some(rest) = rest.take() { Ok(rest) } else { source.next().await } };
        tokio::select! {
            biased;
            turn = turn, if buffer.is_some() => {
                pace.on_flush(Instant::now(), is_at_end);
                if let Some(intake) = buffer.as_mut().and_then(|buffer| buffer.intake.as_mut()) {
                    intake.behind = source.behind().chain(rest.as_ref().map(|rest: &Chunk| rest.partition)).collect();
                }
                let sent = buffer.take().is_some_and(|buffer| writer.try_send((buffer, turn)).is_ok());
                assert!(sent, "the writer is idle, and outlives the reader");
            }
            () = job.ending(), if end.is_none() => end = Some(Ok(())),
            chunk = next, if !is_closed => match ready(chunk).and_then(|chunk| screen(table, chunk)).await {
                Err(halt) => end = Some(Err(halt)),
                Ok(chunk) if chunk.from == chunk.next.offset => {}
                Ok(chunk) => {
                    pace.on_records(Instant::now());
                    let mut filling = buffer.unwrap_or_else(|| Buffer::new(&table.last_seen(), &job.settings));
                    let add = move || (filling.add(chunk, limit_bytes, now_ms()), Some(filling));
                    (rest, buffer) = job.node.compute(add).await;
                }
            },
        }
    }
}

async fn write(table: &Table, mut positions: Positions, mut reader: mpsc::Receiver<Turn<'_>>) -> Result<(), Halt> {
    let letters = Letters::new(&table.job);
    let mut mirror = table.settings().is_mirror.then(|| Mirror::open(table)).transpose()?;
    let mut has_rows = false;
    let mut reported = NamedCounts::default();
    loop {
        report_partitions(table, has_rows, &mut reported);
        let goes_on = match timeout(MAX_IDLE.min(2 * table.settings().interval), reader.recv()).await {
            Ok(Some((mut buffer, _turn))) => {
                if mirror.is_some() {
                    // A mirror's changes depend on the partitions that they do not come from too.
                    buffer.from.clone_from(&positions);
                }
                positions.extend(&buffer.next);
                has_rows |= !buffer.rows.is_empty();
                flush(table, &letters, mirror.as_mut(), buffer).await? == Outcome::Landed
            }
            Ok(None) => false,
            Err(_idle) => table.head().await?.ledger.ends_at(&positions),
        };
        if !goes_on {
            return Ok(());
        }
        if let Some(mirror) = &mut mirror {
            mirror.compact(&|| !reader.is_empty()).await?;
        }
    }
}

/// Tells `describe` how the table's partitions differ from `--partition-by`, if that is not `reported` yet.
fn report_partitions(table: &Table, has_rows: bool, reported: &mut NamedCounts) {
    let metadata = table.last_seen();
    let mut columns = found_columns(&metadata, table.settings());
    columns.retain(|(_, is_found)| *is_found || has_rows);
    let news = of_partitions(&columns, own_partitions(&metadata, table.settings()).as_deref());
    if news != *reported {
        table.job.count_named(&news);
        *reported = news;
    }
}
