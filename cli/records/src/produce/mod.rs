//! `weir produce`: writes records, one a line of standard input or of a file, or one given by options.
//!
//! Order is kept: lines that are read together are sent together, and the next ones once those are acknowledged. So no
//! line waits for a batch to fill, and a slow broker slows down the reading. A wrong line ends the command after all
//! lines before it are written. A refused record ends it too, and the error tells how many records were written. All lines
//! are written even if the reader of the reports has left.
//!
//! While the cluster is away, as when its only broker restarts, the lines wait. They are numbered (KIP-98), so a line that
//! was written although its answer got lost is not written again.
//!
//! After Ctrl-C the command tells how many lines are written, so that another can go on behind them.

mod arguments;
mod delay;
mod encoder;
mod import;
mod line;
mod lines;
mod meaning;
mod text;
mod tombstone;

pub use arguments::Arguments;
pub use line::{ConsoleLine, HeaderSeparators};

use std::io::{self, Write};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use serde::Serialize;
use tokio::sync::Notify;
use tokio::time::timeout;
use weir_client::{Admin, Client, ClientError, Delivery, NewRecord, Producer, ProducerConfig};
use weir_protocol::ids::PartitionIndex;

use crate::Running;
use crate::admin::topic_lookup::{self, LookupError};
use crate::error::CommandError;
use crate::output::{Format, remark, unless_reader_left};
use crate::process::interrupted::{end_by, signalled};
use crate::terminal::progress::LateBar;
use delay::Delay;
use encoder::Encoder;
use line::InputError;
use text::Text;

/// Longest wait, after Ctrl-C, for the answer about the lines that are on their way.
const LAST_ANSWER_WITHIN: Duration = Duration::from_secs(1);

/// The position of a written record; `-o json` prints one a line.
#[derive(Debug, PartialEq, Eq, Serialize)]
struct Report<'a> {
    topic: &'a str,
    partition: i32,
    /// Null with --acks 0, because the broker does not answer then.
    offset: Option<i64>,
}

pub fn run(arguments: Arguments) -> Running<'static> {
    Box::pin(async move {
        let client = arguments.cluster.connect_with(|config| arguments.patience.adapt(config)).await?;
        write(client, arguments.producer_config(), &arguments).await
    })
}

/// Writes the records with a producer of these settings, whatever the options say about the cluster and the delivery.
pub fn write(client: Client, mut config: ProducerConfig, arguments: &Arguments) -> Running<'_> {
    Box::pin(async move {
        check_topic(&client, arguments).await?;
        let delay = match arguments.delay {
            Some(duration) => Some(Delay::new(&client, &arguments.topic, duration).await?),
            None => None,
        };
        config.acks_timeout = config.acks_timeout.min(client.config().request_timeout);
        let encoder = Encoder::new(&client, arguments).await?;
        let mut sender =
            Sender { producer: Producer::new(client.clone(), config), encoder, delay, arguments, written: 0 };
        if let Some(value) = arguments.single_value()? {
            let record = sender.encoder.encode(arguments.line_format().record_of(value))?;
            return sender.send(&tombstone::placed(&client, &arguments.topic, record).await).await;
        }
        let stop = Notify::new();
        let (signal, is_answered) = {
            let mut sending = pin!(sender.send_lines(&stop));
            let signal = tokio::select! {
                sent = &mut sending => return sent,
                // With reports, a signal ends the process at once: they say what was written, and a reader of them that has
                // paused would block this task.
                signal = signalled(), if !arguments.has_reports() => signal,
            };
            stop.notify_one();
            match timeout(LAST_ANSWER_WITHIN, sending).await {
                Ok(Err(error)) => return Err(error),
                answered => (signal, answered.is_ok()),
            }
        };
        let more = if is_answered { "" } else { ", and perhaps more: the cluster has not answered yet" };
        remark(&format!("stopped; lines written: {}{more}", sender.written));
        end_by(signal)
    })
}

/// Reports a mistyped name before any input is read. With --create the broker decides.
async fn check_topic(client: &Client, arguments: &Arguments) -> Result<(), CommandError> {
    if arguments.create {
        return Ok(());
    }
    let found = topic_lookup::find(&Admin::new(client.clone()), &arguments.topic).await?;
    match arguments.partition {
        Some(partition) if !found.partitions.contains_key(&PartitionIndex(partition)) => {
            let (topic, partitions) = (arguments.topic.clone(), found.partitions.len());
            Err(LookupError::UnknownPartition { topic, partition, partitions }.into())
        }
        _ => Ok(()),
    }
}

struct Sender<'a> {
    producer: Producer,
    encoder: Encoder,
    delay: Option<Delay>,
    arguments: &'a Arguments,
    written: u64,
}

impl Sender<'_> {
    /// Sends each line of the source, until it ends or `stop` is notified.
    async fn send_lines(&mut self, stop: &Notify) -> Result<(), CommandError> {
        let arguments = self.arguments;
        let line = arguments.line_format();
        let mut chunks = lines::read(arguments.source()?);
        let (mut text, mut number) = (Text::new(arguments.line_end()), 0);
        let (mut left_bytes, mut bar) = (arguments.file_bytes(), LateBar::new("writing"));
        loop {
            let chunk = tokio::select! {
                biased;
                () = stop.notified() => return Ok(()),
                chunk = chunks.recv() => chunk,
            };
            let Some(chunk) = chunk else { return Ok(()) };
            let chunk = chunk.map_err(|error| arguments.unreadable(error))?;
            if let Some(left) = &mut left_bytes {
                bar.set_left(*left);
                *left = left.saturating_sub(chunk.iter().map(|line| line.len() as u64 + 1).sum());
            }
            let (chunk, told) = text.lines(chunk)?;
            told.into_iter().for_each(remark);
            let mut records = Vec::new();
            let mut wrong = None;
            for text in chunk {
                number += 1;
                if line.is_gap(&text) || self.encoder.is_gap(&text) {
                    remark(&format!("line {number} is blank, and is not written"));
                    continue;
                }
                let encode = |record| self.encoder.encode(record).map_err(|misfit| InputError::Misfit(number, misfit));
                match line.record(text, number).and_then(encode) {
                    Ok(record) => records.push(record),
                    Err(error) => {
                        wrong = Some(error);
                        break;
                    }
                }
            }
            self.send(&records).await?;
            if let Some(error) = wrong {
                return Err(error.into());
            }
        }
    }

    async fn send(&mut self, records: &[NewRecord]) -> Result<(), CommandError> {
        if records.is_empty() {
            return Ok(());
        }
        let delayed = self.delay.as_ref().map(|delay| delay.of(records));
        let outcomes = self.producer.send(&self.arguments.topic, delayed.as_deref().unwrap_or(records)).await;
        let mut failure: Option<Arc<ClientError>> = None;
        let mut out = io::BufWriter::new(io::stdout().lock());
        for outcome in outcomes {
            match outcome {
                Ok(delivery) => {
                    self.written += 1;
                    unless_reader_left(self.report(&mut out, delivery))?;
                }
                Err(error) => failure = failure.or(Some(error)),
            }
        }
        unless_reader_left(out.flush())?;
        match failure {
            None => Ok(()),
            Some(error) => {
                let written = match self.written {
                    0 => String::new(),
                    count => format!(" ({count} records were written)"),
                };
                let doing = format!("write to topic {}{written}", self.arguments.topic);
                Err(CommandError::client(doing, weir_admin::failure::of_producer(&error, &self.arguments.topic)))
            }
        }
    }

    fn report(&self, out: &mut impl Write, delivery: Delivery) -> io::Result<()> {
        let report =
            Report { topic: &self.arguments.topic, partition: delivery.partition.get(), offset: delivery.offset };
        match self.arguments.cluster.output {
            Format::Json => {
                serde_json::to_writer(&mut *out, &report)?;
                out.write_all(b"\n")
            }
            Format::Table if self.arguments.report => writeln!(out, "{}", report.sentence()),
            Format::Table => Ok(()),
        }
    }
}

impl Report<'_> {
    fn sentence(&self) -> String {
        let offset = self.offset.map_or_else(|| "unknown".to_owned(), |offset| offset.to_string());
        format!("topic {} partition {} offset {offset}", self.topic, self.partition)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_report_names_topic_partition_and_offset() {
        let report = Report { topic: "t", partition: 1, offset: Some(42) };
        assert_eq!(report.sentence(), "topic t partition 1 offset 42");
        assert_eq!(serde_json::to_string(&report).unwrap(), r#"{"topic":"t","partition":1,"offset":42}"#);
        let unknown = Report { topic: "t", partition: 1, offset: None };
        assert_eq!(serde_json::to_string(&unknown).unwrap(), r#"{"topic":"t","partition":1,"offset":null}"#);
    }
}
