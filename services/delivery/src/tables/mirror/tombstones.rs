//! The deletes that must outlast their commit, because another partition may still bring an earlier change of their key.
//!
//! They exist only while a partition is behind. A new file absorbs the smaller ones before it, so there are few.

use weir_table::iceberg::metadata::Metadata;
use weir_table::mirror::{Join, tombstone_schema};
use weir_table::parquet::{Merge, ParquetError};

use super::Mirror;
use super::cache::no_scratch;
use super::state::TombstoneFile;
use crate::halt::Halt;
use crate::tables::flush::unwritable;
use crate::tables::rewrite::target_bytes;

impl Mirror<'_> {
    /// The time before which all partitions have been read, in microseconds. A redrive reads none of them.
    pub(super) fn horizon(&self, behind: &[i32]) -> i64 {
        if self.table.job.redrive.is_some() {
            return i64::MIN;
        }
        let times = behind.iter().map(|partition| self.times.get(partition).copied().unwrap_or(i64::MIN));
        times.min().filter(|_| self.table.job.partitions.len() > 1).unwrap_or(i64::MAX)
    }

    pub(super) async fn against_tombstones(&mut self, mut join: Join, files: &[TombstoneFile]) -> Result<Join, Halt> {
        for file in files {
            let index = self.cache.index(&file.url, file.bytes, &tombstone_schema()).await?;
            let search = move || join.against_tombstones(&index).map(|()| join);
            join = self.table.job.node.compute(search).await.map_err(no_scratch)?;
        }
        Ok(join)
    }

    /// Stores the deletes of `join` that are still needed, and returns all files that are.
    pub(super) async fn next_tombstones(
        &self,
        head: &Metadata,
        join: Join,
        mut files: Vec<TombstoneFile>,
        horizon_micros: i64,
    ) -> Result<Vec<TombstoneFile>, Halt> {
        let node = &self.table.job.node;
        let store = &self.table.store;
        files.retain(|file| file.last_micros >= horizon_micros);
        let new = node.compute(move || join.tombstones(horizon_micros)).await.map_err(unwritable)?;
        let Some((mut written, mut last_micros)) = new else { return Ok(files) };
        let most_bytes = target_bytes(self.table) / 4;
        while let Some(older) =
            files.pop_if(|it| it.rows <= 2 * written.rows && it.bytes + written.bytes.len() as u64 <= most_bytes)
        {
            let contents = [store.get(&older.url, older.bytes).await?, written.bytes];
            let merge = move || {
                let mut merge = Merge::new(&tombstone_schema())?;
                contents.into_iter().try_for_each(|content| merge.add(content))?;
                merge.finish()
            };
            let damaged =
                |cause: ParquetError| Halt::wait(format!("{}: {cause}", older.url), "put it back from a copy");
            written = node.compute(merge).await.map_err(damaged)?;
            last_micros = last_micros.max(older.last_micros);
        }
        let url = store.new_tombstones_url(head.last_sequence_number);
        let file = TombstoneFile { url, rows: written.rows, bytes: written.bytes.len() as u64, last_micros };
        store.put(&file.url, written.bytes).await?;
        files.push(file);
        Ok(files)
    }
}
