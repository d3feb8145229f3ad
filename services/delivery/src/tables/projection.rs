//! Reads a few columns of a Parquet file, and downloads only those.

use std::ops::Range;

use weir_table::parquet::{Footer, ParquetError, Projection};

use super::table::Table;
use crate::halt::Halt;

/// The end of a file that is read first. It holds most footers, and the whole of a small file.
const TAIL_BYTES: u64 = 256 << 10;
const MAX_FOOTER_BYTES: u64 = 32 << 20;

/// Folds some columns of a file of this length into `state`, one row group at a time. The outer error is the store's.
pub(super) async fn fold<S: Send + 'static, E: From<ParquetError> + Send + 'static>(
    table: &Table,
    url: &str,
    bytes: u64,
    ids: &[Option<i32>],
    state: S,
    add: impl Fn(&mut S, &Projection) -> Result<(), E> + Copy + Send + 'static,
) -> Result<Result<S, E>, Halt> {
    fold_some(table, url, bytes, ids, &|_| true, state, add).await
}

/// The same for the row groups whose positions are wanted.
pub(super) async fn fold_some<S: Send + 'static, E: From<ParquetError> + Send + 'static>(
    table: &Table,
    url: &str,
    bytes: u64,
    ids: &[Option<i32>],
    is_wanted: &(dyn Fn(Range<u64>) -> bool + Sync),
    mut state: S,
    add: impl Fn(&mut S, &Projection) -> Result<(), E> + Copy + Send + 'static,
) -> Result<Result<S, E>, Halt> {
    let node = &table.job.node;
    let store = &table.store;
    let mut tail = store.get_range(url, bytes.saturating_sub(TAIL_BYTES)..bytes).await?;
    let footer_bytes = Footer::length(&tail).map_or(0, |length| length.min(MAX_FOOTER_BYTES));
    if footer_bytes > tail.len() as u64 {
        tail = store.get_range(url, bytes.saturating_sub(footer_bytes)..bytes).await?;
    }
    let tail_start = bytes - tail.len() as u64;
    let groups = match Footer::parse(&tail).and_then(|footer| footer.project(ids)) {
        Ok(groups) => groups,
        Err(cause) => return Ok(Err(cause.into())),
    };
    for mut group in groups {
        if !is_wanted(group.positions()) {
            continue;
        }
        let ranges = group.ranges();
        if ranges.iter().any(|range| range.end > bytes) {
            return Ok(Err(ParquetError::Damaged.into()));
        }
        let _memory = node.memory.reserve(ranges.iter().map(|it| (it.end - it.start) as usize).sum()).await;
        let mut parts = Vec::new();
        for range in ranges {
            parts.push(match range.start.checked_sub(tail_start) {
                Some(start) => tail.slice(start as usize..(range.end - tail_start) as usize),
                None => store.get_range(url, range).await?,
            });
        }
        group.fill(parts);
        state = match node.compute(move || add(&mut state, &group).map(|()| state)).await {
            Ok(state) => state,
            Err(cause) => return Ok(Err(cause)),
        };
    }
    Ok(Ok(state))
}
