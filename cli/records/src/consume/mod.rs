//! `weir consume`: reads records and prints them, alone or as a member of a consumer group. `queue` takes them as a
//! member of a share group, and `search` has the leaders filter them.
//!
//! ```text
//! alone.rs or group.rs ── Consumer::poll ──► limits.rs ──► writer.rs (decoder.rs) ──► printer.rs
//! ```
//!
//! Follows the topics by default; `--max` and `--exit-at-end` make it stop. The end of a partition is where it ended when
//! the command began to read it, so the command stops even if the topic is written all the while. Without a group nothing
//! is committed: each run begins where `--from` says.

mod alone;
mod coordinator_json;
mod decoder;
mod deserializer;
mod group;
mod limits;
mod pipe;
mod printer;
mod queue;
mod record_format;
mod record_text;
mod requests;
mod schema_decoder;
mod search;
mod subjects;
mod topics;
mod writer;

pub use group::GroupOptions;
pub use record_text::RecordText;
pub use topics::{Selection, TopicChoice};

use std::collections::BTreeMap;
use std::future::pending;
use std::io::{self, IsTerminal};
use std::time::Duration;

use clap::Args;
use weir_admin::log_position::{self, LogPosition};
use weir_admin::records::decoder::Decoder as Chosen;
use weir_client::{Admin, Client, ClientError, Consumer, ConsumerConfig, Isolation, OffsetSpec, PolledRecords};
use weir_protocol::ids::TopicPartition;
use weir_schema::JsonStyle;

use crate::Running;
use crate::connection::{ClusterOptions, candidates};
use crate::error::CommandError;
use crate::input::help::examples;
use crate::input::patience::Patience;
use crate::output::{Format, remark};
use crate::process::interrupted::interrupted;
use crate::registry::Registry;
use crate::terminal;
use crate::terminal::progress::LateBar;
use decoder::Decoder;
use limits::Limits;
use pipe::Pipe;
use printer::{Field, Layout, Printer};
use queue::{QueuePlan, Worker};
use record_format::RecordFormat;
use schema_decoder::SchemaDecoder;
use search::SearchOptions;
use subjects::SubjectOptions;
use writer::Writer;

/// Longest wait of one poll.
const POLL_WAIT: Duration = Duration::from_secs(1);
/// Interval between checks for new topics and partitions.
const CHECK_EVERY: Duration = Duration::from_secs(5);
/// Most bytes that one fetch returns.
const FETCH_BYTES: i32 = 16 << 20;

/// Read records of topics, and follow new ones as they come.
#[derive(Debug, Args)]
#[command(after_help = examples![
    "weir consume orders --from earliest",
    "weir consume orders --from 1h --exit-at-end -o json",
    "weir consume orders --from earliest --decode",
    "weir consume orders --field customer.id=42 --newest-first --max 10",
    "weir consume orders --where 'customer.id > 41 and not status = PAID'",
    "weir consume orders --group billing",
    "weir consume --queue jobs --exec ./work.sh",
])]
pub struct Arguments {
    /// The topics. What begins with ^ is a regular expression, such as '^metrics\.', and new topics that match join in.
    #[arg(required_unless_present = "queue", value_name = "TOPIC", add = candidates::topics())]
    topics: Vec<TopicChoice>,
    /// Where to begin: earliest, latest, an offset, -N for the last N records of each partition (in a search, offsets),
    /// a time such as 2026-01-02T03:04:05Z
    /// (UTC unless it says otherwise) or @MILLISECONDS, or how long ago, such as 15m. With --group, where the group has
    /// committed no offset. The default is latest, and for a search earliest.
    #[arg(long, value_name = "WHERE", allow_hyphen_values = true,
          add = candidates::words(&["earliest", "latest"]))]
    from: Option<LogPosition>,
    /// Share the partitions with the other members of this consumer group, and continue where it stopped. What was
    /// printed is committed every few seconds and at the end.
    #[arg(long, short, value_name = "GROUP", conflicts_with = "partitions", add = candidates::groups(),
          value_parser = clap::builder::NonEmptyStringValueParser::new())]
    group: Option<String>,
    /// Receive records as a consumer of this queue, or share group, and acknowledge each once its reader has it. The topics
    /// are those of the queue, unless others are given.
    #[arg(long, value_name = "NAME", conflicts_with_all = ["group", "from", "partitions", "read_committed", "read_uncommitted"],
          add = candidates::queues(), value_parser = clap::builder::NonEmptyStringValueParser::new())]
    queue: Option<String>,
    /// Run this shell command for each record of the queue. The value is on its standard input, the rest in variables
    /// such as RECORD_KEY. Exit status 0 accepts the record, 65 rejects it, and any other releases it for another
    /// delivery.
    #[arg(long, value_name = "COMMAND", requires = "queue", conflicts_with_all = ["show", "format"],
          value_parser = command_line)]
    exec: Option<String>,
    /// Stop a command of --exec that runs for longer, and release its record. It gets SIGTERM, and SIGKILL 10s later.
    #[arg(long, value_name = "DURATION", requires = "exec", conflicts_with_all = ["show", "format", "group", "from"],
          value_parser = queue::time_limit)]
    time_limit: Option<Duration>,
    /// Stop after this many records.
    #[arg(long, short = 'n', value_name = "N", alias = "max-messages",
          value_parser = clap::value_parser!(u64).range(1..))]
    max: Option<u64>,
    /// Stop at the present end of each partition; with --queue, once it has no unfinished record.
    #[arg(long, short)]
    exit_at_end: bool,
    /// Read only this partition; may be given many times.
    #[arg(long = "partition", short, value_name = "N", value_parser = clap::value_parser!(i32).range(0..))]
    partitions: Vec<i32>,
    /// Show records of transactions only once they have committed. This is the default.
    #[arg(long)]
    read_committed: bool,
    /// Also show the records of open and aborted transactions.
    #[arg(long, conflicts_with = "read_committed")]
    read_uncommitted: bool,
    /// Print these fields before each value, with tabs between; JSON has them all.
    #[arg(long, value_enum, value_delimiter = ',')]
    show: Vec<Field>,
    /// Print each record like this, with kcat's tokens: %t topic, %p partition, %o offset, %T timestamp, %k key, %s value,
    /// %h headers, %K and %S lengths, \n \t. For example '%t %p %o: %s\n'.
    #[arg(long, conflicts_with = "show", allow_hyphen_values = true)]
    format: Option<RecordFormat>,
    /// Turn keys and values that have a schema in the registry into JSON; the others stay as they are.
    #[arg(long)]
    decode: bool,
    /// Name the branch of each Avro union, as Avro's own JSON does: {"string": "a"}.
    #[arg(long, requires = "decode")]
    tagged_unions: bool,
    /// Decode keys without a schema: as text, hex, int, float, uuid, protobuf or msgpack. Numbers are big-endian. A search
    /// compares the decoded keys.
    #[arg(long, value_name = "DECODER")]
    key_as: Option<Chosen>,
    /// The same for values.
    #[arg(long, value_name = "DECODER")]
    value_as: Option<Chosen>,
    #[command(flatten)]
    subjects: SubjectOptions,
    #[command(flatten)]
    search: SearchOptions,
    #[command(flatten)]
    patience: Patience,
    #[command(flatten)]
    cluster: ClusterOptions,
}

/// Reads the value of `--exec`. An empty one, as from an unset variable, would accept every record.
fn command_line(text: &str) -> Result<String, &'static str> {
    if text.trim().is_empty() { Err("write a command, such as ./work.sh") } else { Ok(text.to_owned()) }
}

/// An offset for each partition.
type Offsets = BTreeMap<TopicPartition, i64>;

/// The records to read, and the place to stop.
#[derive(Debug)]
pub struct Plan {
    pub selection: Selection,
    /// The place to begin, where no group has committed an offset.
    pub from: LogPosition,
    pub group: Option<GroupOptions>,
    pub max_records: Option<u64>,
    pub stops_at_end: bool,
    /// Reading ends once no record has come for so long.
    pub idle_limit: Option<Duration>,
    pub consumer: ConsumerConfig,
}

/// The settings of a consumer unless something says otherwise.
pub fn consumer_config() -> ConsumerConfig {
    ConsumerConfig { max_bytes: FETCH_BYTES, ..ConsumerConfig::default() }
}

/// Options and connection of a run, alone or in a group.
#[derive(Debug)]
struct Reading {
    client: Client,
    selection: Selection,
    from: LogPosition,
    isolation: Isolation,
    consumer: Consumer,
    /// Longest wait of one poll.
    poll_wait: Duration,
    /// Time for which polls have waited since the last record.
    idle: Duration,
    /// Reading ends once it has been idle for so long.
    idle_limit: Option<Duration>,
    limits: Limits,
    writer: Writer,
    /// Tells how much is left, unless the records may be printed to the same terminal.
    bar: Option<LateBar>,
}

pub fn run(arguments: Arguments) -> Running<'static> {
    Box::pin(async move {
        let (layout, queue, query) = (arguments.layout()?, arguments.queue_plan()?, search::query(&arguments)?);
        let client = arguments.cluster.connect_with(|config| arguments.patience.adapt(config)).await?;
        let decoder = arguments.decoder(&client, &layout).await?;
        if let Some(plan) = queue {
            let worker = match &arguments.exec {
                Some(line) => Worker::running(line, arguments.time_limit, decoder)?,
                None => Worker::printing(Writer::start(printer(layout)?, decoder, Pipe::of_standard_output())?),
            };
            return queue::run(Admin::new(client), plan, worker).await;
        }
        if let Some(query) = query {
            return search::run(&client, &arguments, query, start_writer(layout, decoder)?).await;
        }
        let plan = arguments.plan();
        let reading = Reading::begin(client, &plan, layout, decoder).await?;
        if io::stderr().is_terminal() {
            match &arguments.group {
                Some(group) => remark(&format!("joining group {group}; Ctrl-C ends")),
                None if plan.from == LogPosition::Latest && !arguments.exit_at_end => {
                    remark("waiting for new records; --from earliest shows what is there, Ctrl-C ends");
                }
                None => {}
            }
        }
        match plan.group {
            Some(group) => group::read(reading, group).await,
            None => alone::read(reading, pending()).await,
        }
    })
}

/// Prints records as `kafka-console-consumer` does. Ends with whole lines after Ctrl-C.
pub fn run_console(client: Client, plan: Plan, text: RecordText) -> Running<'static> {
    Box::pin(async move {
        let reading = Reading::begin(client, &plan, Layout::Console(text), None).await?;
        match plan.group {
            Some(group) => group::read(reading, group).await,
            None => alone::read(reading, interrupted()).await,
        }
    })
}

/// Starts the thread that prints.
fn start_writer(layout: Layout, decoder: Option<Decoder>) -> Result<Writer, CommandError> {
    Writer::start(printer(layout)?, decoder, None)
}

fn printer(layout: Layout) -> Result<Printer<std::fs::File>, CommandError> {
    // The standard library's own handle would look for line feeds and write in smaller pieces.
    Ok(Printer::new(terminal::standard_output().map_err(CommandError::Output)?, layout))
}

impl Arguments {
    fn queue_plan(&self) -> Result<Option<QueuePlan>, CommandError> {
        let selection = self.selection();
        let Some(group) = self.queue.clone() else {
            // Clap does not ask for an option that would conflict with one that is given.
            return self
                .exec
                .as_ref()
                .map_or(Ok(None), |_| Err(CommandError::Usage("--exec needs --queue".to_owned())));
        };
        if selection.has_pattern() {
            return Err(CommandError::Usage("--queue takes names of topics, no regular expression".to_owned()));
        }
        Ok(Some(QueuePlan { group, selection, max_records: self.max, stops_at_end: self.exit_at_end }))
    }

    async fn decoder(&self, client: &Client, layout: &Layout) -> Result<Option<Decoder>, CommandError> {
        let mut schemas = None;
        if self.decode {
            let registry = Registry::new(self.cluster.registry()?).waiting(self.patience.timeout());
            let style = if self.tagged_unions { JsonStyle::Tagged } else { JsonStyle::Plain };
            let topic = self.topics.iter().find_map(|choice| match choice {
                TopicChoice::Named(name) => Some(name.as_str()),
                TopicChoice::Matching(_) => None,
            });
            let admin = Admin::new(client.clone());
            let compared = self.search.compared_fields();
            schemas = Some(SchemaDecoder::start(registry, admin, &self.subjects, topic, style, compared).await?);
        }
        let hides_keys = self.exec.is_none() && matches!(layout, Layout::Line(fields) if !fields.contains(&Field::Key));
        Ok(Decoder::new(self.chosen_decoders(), schemas, !hides_keys))
    }

    fn chosen_decoders(&self) -> [Chosen; 2] {
        [self.key_as, self.value_as].map(Option::unwrap_or_default)
    }

    fn selection(&self) -> Selection {
        Selection { topics: self.topics.clone(), partitions: self.partitions.clone(), matches_internal: false }
    }

    fn plan(&self) -> Plan {
        let isolation = if self.read_uncommitted { Isolation::ReadUncommitted } else { Isolation::ReadCommitted };
        Plan {
            selection: self.selection(),
            from: self.from.unwrap_or(LogPosition::Latest),
            group: self.group.as_deref().map(GroupOptions::new),
            max_records: self.max,
            stops_at_end: self.exit_at_end,
            idle_limit: None,
            consumer: ConsumerConfig { isolation, ..consumer_config() },
        }
    }

    fn layout(&self) -> Result<Layout, CommandError> {
        match (self.cluster.output, &self.format) {
            (Format::Json, Some(_)) => {
                Err(CommandError::Usage("--format and -o json cannot be used together".to_owned()))
            }
            (Format::Json, None) => Ok(Layout::Json),
            (Format::Table, Some(format)) => Ok(Layout::Custom(format.clone())),
            (Format::Table, None) => {
                let mut fields = self.show.clone();
                if self.selection().has_several_topics() && !fields.contains(&Field::Topic) {
                    fields.insert(0, Field::Topic);
                }
                Ok(Layout::Line(fields))
            }
        }
    }
}

impl Reading {
    /// Finds the topics, and starts the thread that prints.
    async fn begin(
        client: Client,
        plan: &Plan,
        layout: Layout,
        decoder: Option<Decoder>,
    ) -> Result<Self, CommandError> {
        plan.selection.check(&client).await?;
        // A group whose offset was deleted goes on with the first record that is left, so that it misses none; a reader of
        // its own is told.
        let reset = plan.group.as_ref().filter(|group| !group.needs_offsets).map(|_| OffsetSpec::Earliest);
        Ok(Self {
            consumer: Consumer::new(&client, ConsumerConfig { reset, ..plan.consumer.clone() }),
            client,
            selection: plan.selection.clone(),
            from: plan.from,
            isolation: plan.consumer.isolation,
            poll_wait: POLL_WAIT.min(plan.idle_limit.unwrap_or(POLL_WAIT)),
            idle: Duration::ZERO,
            idle_limit: plan.idle_limit,
            limits: Limits { records: plan.max_records, ends: plan.stops_at_end.then(Offsets::new) },
            writer: start_writer(layout, decoder)?,
            bar: terminal::output_is_file().then(|| LateBar::new("reading")),
        })
    }

    fn failed(&self, error: ClientError) -> CommandError {
        CommandError::client(format!("read {}", self.selection.described()), error)
    }

    /// Notes the present end of these partitions, if reading stops there.
    async fn note_ends(&mut self, partitions: &[TopicPartition]) -> Result<(), CommandError> {
        let Some(ends) = &mut self.limits.ends else { return Ok(()) };
        let new: Vec<_> = partitions.iter().filter(|partition| !ends.contains_key(partition)).cloned().collect();
        let mut found = log_position::resolve(&self.client, &new, LogPosition::Latest, self.isolation).await?;
        if self.isolation == Isolation::ReadCommitted {
            let all =
                log_position::resolve(&self.client, &new, LogPosition::Latest, Isolation::ReadUncommitted).await?;
            // Records that have arrived between the two requests are stable by now.
            if all != found {
                found = log_position::resolve(&self.client, &new, LogPosition::Latest, self.isolation).await?;
            }
            if let Some((partition, end)) = found.iter().find(|(partition, end)| all.get(*partition) > Some(*end)) {
                remark(&format!(
                    "an open transaction hides {partition} from offset {end} on; --read-uncommitted shows all"
                ));
            }
        }
        ends.extend(found);
        Ok(())
    }

    /// Reads from these positions on, except where reading has already ended.
    fn assign(&mut self, positions: Offsets) {
        self.idle = Duration::ZERO;
        let unfinished = positions.into_iter().filter(|(partition, at)| !self.limits.is_finished(partition, *at));
        self.consumer.assign_offsets(unfinished);
    }

    /// Hands the records within the limits to the writer, and reads finished partitions no further.
    fn take(&mut self, polled: Result<Vec<PolledRecords>, ClientError>) -> Result<(), CommandError> {
        let mut polled = match polled {
            // The next check for topics leaves out what was deleted.
            Err(error) if error.is_unknown_topic() && self.selection.has_pattern() => return Ok(()),
            polled => polled.map_err(|error| self.failed(error))?,
        };
        self.idle = if polled.is_empty() { self.idle.saturating_add(self.poll_wait) } else { Duration::ZERO };
        self.limits.cut(&mut polled);
        self.writer.print(polled);
        let positions = self.consumer.positions();
        if positions.iter().any(|(partition, at)| self.limits.is_finished(partition, *at)) {
            self.assign(positions.clone());
        }
        if let (Some(bar), Some(left)) = (&mut self.bar, self.limits.left(self.consumer.positions())) {
            bar.set_left(left);
        }
        Ok(())
    }

    /// Whether the limits allow no further record, or none has come for too long.
    fn is_done(&self) -> bool {
        self.limits.records == Some(0)
            || self.limits.ends.is_some() && self.consumer.positions().is_empty()
            || self.idle_limit.is_some_and(|limit| self.idle >= limit)
    }
}
