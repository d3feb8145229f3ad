//! The work on the records of a queue: they are printed, or a command runs for each.

use std::time::Duration;

use tokio::signal::unix::SignalKind;
use weir_client::{AcquiredRecords, PolledRecords};
use weir_protocol::share::AcknowledgeType;

use super::command::RecordCommand;
use super::decoding::Decoding;
use crate::consume::decoder::Decoder;
use crate::consume::writer::Writer;
use crate::error::CommandError;

/// Most records that are held for printing.
const PRINTED_AT_ONCE: usize = 500;

#[derive(Debug)]
pub(in crate::consume) struct Worker(Kind);

#[derive(Debug)]
enum Kind {
    /// The thread that prints, and the offsets of the records that it has.
    Printing(Writer, Vec<i64>),
    Running(RecordCommand, Option<Decoding>),
}

/// The result of a piece of work.
#[derive(Clone, Copy, Debug)]
pub(super) struct Done {
    /// Number of the first records that it has reached.
    pub(super) count: usize,
    /// The verdict on those.
    pub(super) verdict: AcknowledgeType,
}

impl Done {
    pub(super) const NOTHING: Self = Self { count: 0, verdict: AcknowledgeType::Release };
}

impl Worker {
    pub(in crate::consume) fn printing(writer: Writer) -> Self {
        Self(Kind::Printing(writer, Vec::new()))
    }

    /// Runs this line of the shell for each record.
    pub(in crate::consume) fn running(
        line: &str,
        time_limit: Option<Duration>,
        decoder: Option<Decoder>,
    ) -> Result<Self, CommandError> {
        Ok(Self(Kind::Running(RecordCommand::new(line, time_limit), decoder.map(Decoding::start).transpose()?)))
    }

    pub(super) fn is_printing(&self) -> bool {
        matches!(self.0, Kind::Printing(..))
    }

    pub(super) fn records_at_once(&self) -> usize {
        match self.0 {
            Kind::Printing(..) => PRINTED_AT_ONCE,
            Kind::Running(..) => 1,
        }
    }

    pub(super) fn begin(&mut self, acquired: &AcquiredRecords) -> Result<(), CommandError> {
        match &mut self.0 {
            Kind::Printing(writer, offsets) => {
                *offsets = acquired.records.iter().map(|it| it.record.offset).collect();
                let next_offset = offsets.last().map_or(0, |last| last + 1);
                writer.print(vec![PolledRecords {
                    partition: acquired.partition.clone(),
                    records: acquired.records.iter().map(|it| it.record.clone()).collect(),
                    // No layout of `weir consume` shows these.
                    log_append_times: Vec::new(),
                    next_offset,
                    high_watermark: next_offset,
                    log_start_offset: 0,
                }]);
                Ok(())
            }
            Kind::Running(_, Some(decoding)) => {
                decoding.begin((acquired.partition.clone(), acquired.records[0].clone()));
                Ok(())
            }
            Kind::Running(command, None) => command.start(&acquired.partition, &acquired.records[0]),
        }
    }

    /// Waits for the end of the work that was begun. The future may be dropped at any point.
    pub(super) async fn done(&mut self) -> Result<Done, CommandError> {
        match &mut self.0 {
            Kind::Printing(writer, offsets) => {
                let end = writer.printed().await?.into_values().next();
                let count = offsets.partition_point(|offset| Some(*offset) < end);
                Ok(Done { count, verdict: AcknowledgeType::Accept })
            }
            Kind::Running(command, decoding) => {
                if let Some(decoding) = decoding
                    && let Some((partition, record)) = decoding.take().await?
                {
                    command.start(&partition, &record)?;
                }
                Ok(Done { count: 1, verdict: command.verdict().await? })
            }
        }
    }

    /// Asks the work to end soon.
    pub(super) fn interrupt(&mut self, signal: SignalKind) {
        match &mut self.0 {
            Kind::Printing(writer, _) => writer.stop(),
            Kind::Running(command, decoding) => {
                // A record that is still being decoded gets no run, and so is released.
                *decoding = None;
                command.interrupt(signal);
            }
        }
    }

    /// Stops a command whose record may be given to another consumer now.
    pub(super) fn on_lock_lost(&mut self) {
        if let Kind::Running(command, decoding) = &mut self.0 {
            command.stop("its lock is lost");
            decoding.iter_mut().for_each(Decoding::cancel);
        }
    }

    /// Whether the work has failed before any command saw the record.
    pub(super) fn cannot_run(&self) -> bool {
        matches!(&self.0, Kind::Running(command, _) if command.cannot_run())
    }

    /// Ends a command that has not obeyed.
    pub(super) fn kill(&self) {
        if let Kind::Running(command, _) = &self.0 {
            command.kill();
        }
    }
}
