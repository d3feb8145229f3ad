//! Writes the rows of some data files, without those that are to go, as one new file.
//!
//! It holds its output and at most as much input, or one input if that is larger. The caller commits the result.

use futures_util::future::try_join_all;
use weir_table::iceberg::merging::Size;
use weir_table::iceberg::metadata::Metadata;
use weir_table::iceberg::{DataFile, Partition};
use weir_table::parquet::{Merge, ParquetError, RowSet};

use super::store::MAX_REQUESTS;
use super::table::Table;
use crate::halt::Halt;

/// The size of a new file, if the node's budget allows it.
const MAX_TARGET_BYTES: usize = 256 << 20;
const MEMORY_PER_BYTE: usize = 2;

/// A data file that Weir has written.
pub(super) struct Input<'a> {
    pub(super) url: &'a str,
    pub(super) size: Size,
    /// The rows that are left out.
    pub(super) removed: RowSet,
}

/// The inputs of one new file, which share a partition.
pub(super) struct Rewrite<'a> {
    pub(super) spec_id: i32,
    pub(super) partition: Partition,
    pub(super) inputs: Vec<Input<'a>>,
}

/// The most bytes that the remaining rows of several inputs may have.
pub(super) fn target_bytes(table: &Table) -> u64 {
    MAX_TARGET_BYTES.min(table.job.node.memory.work_bytes() / MEMORY_PER_BYTE) as u64
}

impl Rewrite<'_> {
    /// Writes and stores the file, unless no row remains. `refuse` gets the URL of an input that can never be rewritten.
    pub(super) async fn run(
        mut self,
        table: &Table,
        base: &Metadata,
        refuse: &mut (dyn FnMut(&str) + Send),
    ) -> Result<Option<DataFile>, Halt> {
        let node = &table.job.node;
        let store = &table.store;
        self.inputs.retain(|input| input.removed.len() < input.size.rows);
        let Some(largest_bytes) = self.inputs.iter().map(|it| it.size.bytes.max(1)).max() else { return Ok(None) };
        let total = self.inputs.iter().map(|it| it.size.without(it.removed.len())).fold(Size::default(), Size::plus);
        let _memory =
            node.memory.reserve((total.bytes.max(largest_bytes) as usize).saturating_mul(MEMORY_PER_BYTE)).await;
        let failed = |cause: ParquetError| Halt::wait(cause, "see the node's log");

        let mut merge = Merge::new(base.schema()).map_err(failed)?;
        merge.reserve(total.bytes.min(target_bytes(table)) as usize);
        // The merge holds some earlier inputs too.
        let at_once = (target_bytes(table) / 4 / largest_bytes) as usize;
        for some in self.inputs.chunks_mut(at_once.clamp(1, MAX_REQUESTS)) {
            let reads: Vec<_> = some.iter().map(|input| store.get(input.url, input.size.bytes)).collect();
            let contents = try_join_all(reads).await?;
            for (input, content) in some.iter_mut().zip(contents) {
                let removed = std::mem::take(&mut input.removed);
                merge = node.compute(move || merge.add_without(content, removed).map(|()| merge)).await.map_err(
                    |cause| {
                        tracing::warn!(file = input.url, %cause, "a file of a table cannot be rewritten");
                        refuse(input.url);
                        failed(cause)
                    },
                )?;
            }
        }
        let written = node.compute(|| merge.finish()).await.map_err(failed)?;
        if written.rows != total.rows {
            return Err(Halt::wait(
                "files have other numbers of rows than their manifests say",
                "put them back from a copy",
            ));
        }
        let file = DataFile::new(store.new_data_url(base.last_sequence_number), self.spec_id, self.partition, &written);
        store.put(&file.url, written.bytes).await?;
        Ok(Some(file))
    }
}
