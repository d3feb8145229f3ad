//! Decodes the record for the command of `--exec`, on a thread of its own: its lock is renewed while the registry is asked.

use std::io;
use std::sync::mpsc as threads;

use tokio::sync::mpsc;
use weir_client::ShareRecord;
use weir_protocol::ids::TopicPartition;

use crate::consume::decoder::Decoder;
use crate::error::CommandError;
use crate::process::schema_thread;

type Delivered = (TopicPartition, ShareRecord);

/// The decoding thread, which has one record at a time.
#[derive(Debug)]
pub(super) struct Decoding {
    records: threads::Sender<Delivered>,
    decoded: mpsc::Receiver<Result<Delivered, CommandError>>,
    is_awaited: bool,
    is_cancelled: bool,
}

impl Decoding {
    pub(super) fn start(mut decoder: Decoder) -> Result<Self, CommandError> {
        let ((records, incoming), (outgoing, decoded)) = (threads::channel::<Delivered>(), mpsc::channel(1));
        schema_thread(move || {
            for (partition, mut delivered) in incoming {
                let outcome = decoder.decode(&partition, &mut delivered.record);
                // The receiver is gone if the command ends.
                let _ = outgoing.blocking_send(outcome.map(|_| (partition, delivered)));
            }
        })?;
        Ok(Self { records, decoded, is_awaited: false, is_cancelled: false })
    }

    pub(super) fn begin(&mut self, record: Delivered) {
        self.is_awaited = true;
        self.is_cancelled = false;
        // If the thread has ended, `take` says so.
        let _ = self.records.send(record);
    }

    /// Drops the record that was begun, once it is decoded.
    pub(super) fn cancel(&mut self) {
        self.is_cancelled = true;
    }

    /// Waits for the record that was begun; `None` if it was taken or cancelled. The future may be dropped at any point.
    pub(super) async fn take(&mut self) -> Result<Option<Delivered>, CommandError> {
        if !self.is_awaited {
            return Ok(None);
        }
        let outcome = self.decoded.recv().await;
        self.is_awaited = false;
        let decoded =
            outcome.ok_or_else(|| CommandError::Runtime(io::Error::other("the decoding thread has ended")))??;
        Ok((!self.is_cancelled).then_some(decoded))
    }
}
