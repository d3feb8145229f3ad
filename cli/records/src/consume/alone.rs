//! Reads all partitions of the topics, and commits nothing.

use tokio::time::Instant;
use weir_admin::log_position::{self, LogPosition};

use super::{CHECK_EVERY, Reading};
use crate::error::CommandError;

/// Reads until the limits allow no further record, or `stop` is ready.
pub(super) async fn read(mut reading: Reading, stop: impl Future<Output = ()>) -> Result<(), CommandError> {
    let read = tokio::select! {
        read = read_until_done(&mut reading) => read,
        () = stop => {
            reading.writer.stop();
            Ok(())
        }
    };
    // Records that came before a failure are printed.
    while !reading.writer.is_idle() {
        reading.writer.printed().await?;
    }
    read
}

async fn read_until_done(reading: &mut Reading) -> Result<(), CommandError> {
    let found = reading.selection.find(&reading.client).await?;
    let partitions: Vec<_> = found.into_values().flatten().collect();
    let positions = log_position::resolve(&reading.client, &partitions, reading.from, reading.isolation).await?;
    // The ends are read after the positions. Otherwise the last N records of a growing topic could lie beyond them.
    reading.note_ends(&partitions).await?;
    reading.assign(positions);
    let mut check_at = Instant::now() + CHECK_EVERY;
    loop {
        let is_done = reading.is_done();
        if is_done && reading.writer.is_idle() {
            return Ok(());
        }
        tokio::select! {
            printed = reading.writer.printed() => drop(printed?),
            polled = reading.consumer.poll(reading.poll_wait), if !is_done && reading.writer.has_room() => reading.take(polled)?,
        }
        if Instant::now() >= check_at && (reading.limits.ends.is_none() || reading.selection.has_pattern()) {
            reading.follow_topics().await?;
            check_at = Instant::now() + CHECK_EVERY;
        }
    }
}

impl Reading {
    /// Reads partitions that were added meanwhile, from their beginning, unless reading has an end, and forgets topics that
    /// no longer match. A topic that was named is not forgotten: that it was deleted is an error.
    async fn follow_topics(&mut self) -> Result<(), CommandError> {
        let found = self.selection.find(&self.client).await?;
        let mut positions = self.consumer.positions().clone();
        positions.retain(|partition, _| found.contains_key(&partition.topic) || self.selection.names(&partition.topic));
        let added: Vec<_> =
            found.into_values().flatten().filter(|partition| !positions.contains_key(partition)).collect();
        if !added.is_empty() && self.limits.ends.is_none() {
            positions.extend(log_position::resolve(&self.client, &added, LogPosition::Earliest, self.isolation).await?);
        }
        if positions != *self.consumer.positions() {
            self.assign(positions);
        }
        Ok(())
    }
}
