//! Prints records on a thread of its own, and tells how far it has come.
//!
//! ```text
//! reading ── batches, at most AHEAD ──► printing ── offsets that are printed and flushed ──► reading
//! ```
//!
//! So the next records arrive while the last are written, and an output that pauses (`| less`) delays no heartbeat. Each
//! batch is flushed: it holds what one fetch brought, which is much if there is much to read.

use std::borrow::Cow;
use std::io::{self, Write};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc as threads;

use tokio::sync::mpsc;
use weir_admin::records::payload::Decoded;
use weir_client::PolledRecords;

use super::Offsets;
use super::decoder::Decoder;
use super::pipe::Pipe;
use super::printer::Printer;
use crate::error::CommandError;
use crate::process::schema_thread;

/// Batches that may wait to be printed.
const AHEAD: usize = 2;

/// The printing thread, as the reading side sees it.
#[derive(Debug)]
pub(super) struct Writer {
    batches: threads::Sender<Vec<PolledRecords>>,
    printed: mpsc::UnboundedReceiver<Result<Offsets, CommandError>>,
    /// Batches that are not printed yet.
    waiting: usize,
    is_stopped: Arc<AtomicBool>,
}

impl Writer {
    /// With a `pipe`, a record counts as printed only once that is read. A batch ends early if the reader goes.
    pub(super) fn start<W: Write + Send + 'static>(
        mut printer: Printer<W>,
        mut decoder: Option<Decoder>,
        pipe: Option<Pipe>,
    ) -> Result<Self, CommandError> {
        let (batches, incoming) = threads::channel();
        let (outgoing, printed) = mpsc::unbounded_channel();
        let is_stopped = Arc::new(AtomicBool::new(false));
        let stopped = is_stopped.clone();
        schema_thread(move || {
            for batch in incoming {
                let outcome = print(&mut printer, decoder.as_mut(), pipe.as_ref(), batch, &stopped);
                let is_over = outcome.is_err();
                if is_over {
                    // The output ends with a whole record, unless it has failed itself.
                    let _ = printer.flush();
                }
                // The receiver is gone if the command ends.
                if outgoing.send(outcome).is_err() || is_over {
                    return;
                }
            }
        })?;
        Ok(Self { batches, printed, waiting: 0, is_stopped })
    }

    pub(super) fn has_room(&self) -> bool {
        self.waiting < AHEAD
    }

    pub(super) fn is_idle(&self) -> bool {
        self.waiting == 0
    }

    pub(super) fn print(&mut self, batch: Vec<PolledRecords>) {
        if !batch.is_empty() {
            self.waiting += 1;
            // If the thread has failed, `printed` tells why.
            let _ = self.batches.send(batch);
        }
    }

    /// The offsets after the records of the next batch that is printed and flushed. Waits for ever if there is none. The
    /// future may be dropped at any point.
    pub(super) async fn printed(&mut self) -> Result<Offsets, CommandError> {
        if self.is_idle() {
            return std::future::pending().await;
        }
        let ended = || Err(CommandError::Output(io::Error::other("the printing thread has ended")));
        let outcome = self.printed.recv().await.unwrap_or_else(ended);
        self.waiting = if outcome.is_ok() { self.waiting - 1 } else { 0 };
        outcome
    }

    /// Prints no further record. A waiting batch is reported as printed up to the record that it has reached.
    pub(super) fn stop(&self) {
        self.is_stopped.store(true, Ordering::Relaxed);
    }
}

fn print<W: Write>(
    printer: &mut Printer<W>,
    mut decoder: Option<&mut Decoder>,
    pipe: Option<&Pipe>,
    batch: Vec<PolledRecords>,
    is_stopped: &AtomicBool,
) -> Result<Offsets, CommandError> {
    let mut offsets = Offsets::new();
    'batch: for polled in &batch {
        let PolledRecords { partition, records, next_offset, .. } = polled;
        for (index, record) in records.iter().enumerate() {
            let mut is_printed = !is_stopped.load(Ordering::Relaxed);
            if is_printed {
                let (time, mut record) = (polled.timestamp_type(record), Cow::Borrowed(record));
                let decoded = match &mut decoder {
                    Some(decoder) => decoder.decode(partition, record.to_mut())?,
                    None => Decoded::default(),
                };
                let printed = printer.print(partition, &record, time, decoded);
                is_printed = match pipe {
                    None => printed.map(|()| true).map_err(CommandError::Output)?,
                    Some(pipe) => printed
                        .and_then(|()| printer.flush())
                        .and_then(|()| pipe.until_read(is_stopped))
                        .unwrap_or(false),
                };
            }
            if !is_printed {
                offsets.extend(index.checked_sub(1).map(|last| (partition.clone(), records[last].offset + 1)));
                break 'batch;
            }
        }
        offsets.insert(partition.clone(), *next_offset);
    }
    if pipe.is_none() {
        printer.flush().map_err(CommandError::Output)?;
    }
    Ok(offsets)
}

#[cfg(test)]
mod tests {
    use weir_protocol::ids::TopicPartition;
    use weir_protocol::records::Record;

    use super::super::printer::Layout;
    use super::*;
    use bytes::Bytes;

    fn polled(partition: i32, values: &[&'static str]) -> PolledRecords {
        let record = |(offset, value): (usize, &&'static str)| {
            let value = Some(Bytes::from_static(value.as_bytes()));
            Record { offset: offset as i64, timestamp: 0, key: None, value, headers: Vec::new() }
        };
        PolledRecords {
            partition: TopicPartition::new("t", partition),
            records: values.iter().enumerate().map(record).collect(),
            log_append_times: Vec::new(),
            next_offset: 9,
            high_watermark: 9,
            log_start_offset: 0,
        }
    }

    /// Sets a flag once it has written so many bytes, as a person does who has seen enough.
    struct StopsAfter<'a>(usize, &'a AtomicBool);

    impl Write for StopsAfter<'_> {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.0 = self.0.saturating_sub(bytes.len());
            self.1.store(self.0 == 0, Ordering::Relaxed);
            Ok(bytes.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn a_batch_is_told_up_to_the_last_record_that_was_printed() {
        let at = |partition, offset| (TopicPartition::new("t", partition), offset);
        // Longer than the printer's buffer, so that each line is written at once.
        let line: &'static str = Box::leak("x".repeat(100_000).into_boxed_str());
        let check = |lines: usize, expected: Offsets| {
            let is_stopped = AtomicBool::new(false);
            let mut printer = Printer::new(StopsAfter(lines * line.len(), &is_stopped), Layout::Line(Vec::new()));
            let batch = vec![polled(0, &[line, line]), polled(1, &[line, line])];
            assert_eq!(print(&mut printer, None, None, batch, &is_stopped).unwrap(), expected, "{lines}");
        };
        check(1, Offsets::from([at(0, 1)]));
        check(3, Offsets::from([at(0, 9), at(1, 1)]));
        check(100, Offsets::from([at(0, 9), at(1, 9)]));
    }

    #[test]
    fn a_failure_is_told_once_and_leaves_nothing_to_wait_for() {
        struct Closed;
        impl Write for Closed {
            fn write(&mut self, _: &[u8]) -> io::Result<usize> {
                Err(io::ErrorKind::BrokenPipe.into())
            }

            fn flush(&mut self) -> io::Result<()> {
                Ok(())
            }
        }
        let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
        let mut writer = Writer::start(Printer::new(Closed, Layout::Line(Vec::new())), None, None).unwrap();
        writer.print(vec![polled(0, &["a"])]);
        writer.print(vec![polled(0, &["b"])]);
        assert!(!writer.has_room());
        let error = runtime.block_on(writer.printed()).unwrap_err();
        assert!(matches!(error, CommandError::Output(error) if error.kind() == io::ErrorKind::BrokenPipe));
        assert!(writer.is_idle());
    }
}
