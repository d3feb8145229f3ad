//! `kafka-console-producer`: `weir produce` with Kafka's options.

use std::path::PathBuf;

use clap::Parser;
use clap::builder::PossibleValuesParser;
use regex::bytes::{Regex, RegexBuilder};
use weir_client::{Acks, ProducerConfig};
use weir_protocol::compression::Codec;
use weir_records::produce::{self, ConsoleLine, HeaderSeparators};

use super::connection::{Connection, remark_on};
use super::{ToolError, Words, parse};
use crate::connection::Properties;
use crate::error::CommandError;
use crate::process;

/// Properties that change where or how Kafka's producer writes.
const WITHOUT_EFFECT: [&str; 4] =
    ["interceptor.classes", "partitioner.class", "partitioner.ignore.keys", "transactional.id"];
const ACKS: [(&str, Acks); 4] = [("0", Acks::None), ("1", Acks::Leader), ("all", Acks::All), ("-1", Acks::All)];

/// Write lines of standard input to a topic.
#[derive(Debug, Parser)]
#[command(name = "kafka-console-producer", infer_long_args = true)]
struct Arguments {
    #[command(flatten)]
    connection: Connection,
    /// The topic.
    #[arg(long)]
    topic: String,
    /// How lines are read: parse.key=true, key.separator=TEXT, parse.headers=true, null.marker=TEXT and so on.
    #[arg(long, value_name = "NAME=VALUE", alias = "property")]
    reader_property: Vec<String>,
    /// A file with such properties.
    #[arg(long, value_name = "FILE")]
    reader_config: Option<PathBuf>,
    /// The default reader is the only one.
    #[arg(long, value_name = "CLASS", hide = true)]
    line_reader: Option<String>,
    /// A setting of the producer, over those of --command-config: acks, security.protocol, ssl.*, sasl.* and so on.
    #[arg(long, value_name = "NAME=VALUE", alias = "producer-property")]
    command_property: Vec<String>,
    /// none, gzip, snappy, lz4 or zstd; gzip if no value is given.
    #[arg(long, value_name = "CODEC", num_args = 0..=1, default_missing_value = "gzip", value_parser = codec)]
    compression_codec: Option<Codec>,
    /// Which replicas must have a record: 0, 1 or all.
    #[arg(long, value_name = "ACKS", allow_hyphen_values = true, ignore_case = true,
          value_parser = PossibleValuesParser::new(ACKS.map(|(word, _)| word)))]
    request_required_acks: Option<String>,
    /// Longest wait for the cluster at the start.
    #[arg(long, value_name = "MS")]
    max_block_ms: Option<u64>,
    /// Longest wait for an answer.
    #[arg(long, value_name = "MS")]
    request_timeout_ms: Option<u64>,
    #[command(flatten)]
    _without_effect: WithoutEffect,
}

/// Options that tune Kafka's producer and change nothing here.
#[derive(Debug, clap::Args)]
struct WithoutEffect {
    #[arg(long, hide = true)]
    sync: bool,
    #[arg(long, hide = true)]
    batch_size: Option<u64>,
    #[arg(long, hide = true)]
    max_memory_bytes: Option<u64>,
    #[arg(long, hide = true)]
    max_partition_memory_bytes: Option<u64>,
    #[arg(long, hide = true)]
    message_send_max_retries: Option<u64>,
    #[arg(long, hide = true)]
    metadata_expiry_ms: Option<u64>,
    #[arg(long, hide = true)]
    retry_backoff_ms: Option<u64>,
    #[arg(long, hide = true)]
    socket_buffer_size: Option<u64>,
    #[arg(long, hide = true)]
    timeout: Option<u64>,
}

#[derive(Debug, Parser)]
struct Produce {
    #[command(flatten)]
    arguments: produce::Arguments,
}

fn codec(text: &str) -> Result<Codec, String> {
    let name = if text.is_empty() { "gzip" } else { text };
    let found = Codec::ALL.into_iter().find(|codec| codec.name() == name);
    found.ok_or_else(|| format!("write one of {}", Codec::ALL.map(Codec::name).join(", ")))
}

pub(super) fn main(words: Words) -> Result<(), CommandError> {
    let arguments: Arguments = parse(words, "weir produce");
    let properties = arguments.properties()?;
    let config = arguments.producer_config(&properties)?;
    let produce = arguments.lines()?;
    remark_on(&properties, &WITHOUT_EFFECT);
    process::run(async {
        let client = arguments.connection.connect_for_records(&properties, "console-producer", "max.block.ms").await?;
        produce::write(client, config, &produce).await
    })
}

impl Arguments {
    /// The properties of the producer. An option wins over its property.
    fn properties(&self) -> Result<Properties, CommandError> {
        let options = [
            self.request_required_acks.as_ref().map(|acks| format!("acks={acks}")),
            self.max_block_ms.map(|ms| format!("max.block.ms={ms}")),
            self.request_timeout_ms.map(|ms| format!("request.timeout.ms={ms}")),
        ];
        let options: Vec<_> = options.into_iter().flatten().collect();
        Ok(self.connection.properties()?.with(&self.command_property).with(&options))
    }

    fn producer_config(&self, properties: &Properties) -> Result<ProducerConfig, CommandError> {
        let usual = ProducerConfig::default();
        let codec = properties.choice("compression.type", &Codec::ALL.map(|codec| (codec.name(), codec)))?;
        Ok(ProducerConfig {
            acks: properties.choice("acks", &ACKS)?.unwrap_or(usual.acks),
            codec: self.compression_codec.or(codec).unwrap_or(usual.codec),
            idempotent: properties.flag("enable.idempotence").unwrap_or(usual.idempotent),
            ..usual
        })
    }

    /// The topic and the form of a line, as options of `weir produce`. Unknown properties are passed over, as in Kafka.
    fn lines(&self) -> Result<produce::Arguments, CommandError> {
        if let Some(class) = self.line_reader.as_ref().filter(|class| !class.ends_with("LineMessageReader")) {
            return Err(ToolError(format!("--line-reader {class} cannot be loaded: there is no JVM here")).into());
        }
        let reader = Properties::of(self.reader_config.as_deref(), &self.reader_property)?;
        let is_true = |name| reader.flag(name) == Some(true);
        let separator = |name, default| (name, reader.exact(name).filter(|text| !text.is_empty()).unwrap_or(default));
        let key = is_true("parse.key").then(|| separator("key.separator", "\t"));
        let headers = is_true("parse.headers").then(|| {
            [
                separator("headers.delimiter", "\t"),
                separator("headers.separator", ","),
                separator("headers.key.separator", ":"),
            ]
        });
        let null = reader.exact("null.marker").map(|marker| ("null.marker", marker));
        distinct(&headers.into_iter().flatten().chain(null).collect::<Vec<_>>())?;
        distinct(&key.into_iter().chain(null).collect::<Vec<_>>())?;

        let mut words = vec!["weir".to_owned(), "--create".to_owned()];
        words.extend(key.map(|(_, separator)| format!("--key-separator={separator}")));
        // The topic's name may begin with a dash.
        words.extend(["--".to_owned(), self.topic.clone()]);
        let mut produce = Produce::try_parse_from(words).map_err(|error| ToolError(error.to_string()))?.arguments;
        let headers = headers.map(|[(_, end), (_, between), (_, name)]| {
            Ok::<_, ToolError>(HeaderSeparators {
                end: end.to_owned(),
                between: pattern(between)?,
                name: name.to_owned(),
            })
        });
        produce.console = Some(ConsoleLine {
            headers: headers.transpose()?,
            null: null.map(|(_, marker)| marker.to_owned()),
            ignores_errors: is_true("ignore.error"),
        });
        Ok(produce)
    }
}

/// Refuses two properties with one value.
fn distinct(properties: &[(&str, &str)]) -> Result<(), ToolError> {
    for (index, (name, value)) in properties.iter().enumerate() {
        if let Some((other, _)) = properties[..index].iter().find(|(_, earlier)| earlier == value) {
            return Err(ToolError(format!("{other} and {name} may not be equal")));
        }
    }
    Ok(())
}

/// `headers.separator` is a regular expression. One that would split everywhere, such as `|`, stands for itself.
fn pattern(text: &str) -> Result<Regex, ToolError> {
    let compiled = |text: &str| RegexBuilder::new(text).unicode(false).build();
    let meant = compiled(text).ok().filter(|pattern| text != "." && !pattern.is_match(b""));
    meant
        .map_or_else(|| compiled(&regex::escape(text)), Ok)
        .map_err(|error| ToolError(format!("headers.separator: {error}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn arguments(line: &str) -> Arguments {
        let words = format!("kafka-console-producer --bootstrap-server b:1 --topic t {line}");
        Arguments::try_parse_from(words.split_whitespace()).unwrap()
    }

    #[test]
    fn an_option_wins_over_its_property() {
        let config = |line: &str| {
            let arguments = arguments(line);
            let config = arguments.producer_config(&arguments.properties().unwrap());
            config.map(|it| (it.acks, it.codec, it.idempotent)).map_err(|error| error.to_string())
        };
        assert_eq!(config("--sync"), Ok((Acks::All, Codec::None, true)));
        let properties = "--producer-property acks=1 --command-property compression.type=lz4";
        assert_eq!(config(properties), Ok((Acks::Leader, Codec::Lz4, true)));
        let options = "--request-required-acks -1 --compression-codec --producer-property enable.idempotence=false";
        assert_eq!(config(&format!("{properties} {options}")), Ok((Acks::All, Codec::Gzip, false)));
        assert_eq!(config("--producer-property acks=2").unwrap_err(), "acks must be one of 0, 1, all, -1, not 2");
    }

    #[test]
    fn a_reader_is_refused_only_where_kafka_refuses_it() {
        let error = |line: &str| arguments(line).lines().err().map(|error| error.to_string());
        assert_eq!(
            error("--property print.key=true --line-reader kafka.tools.ConsoleProducer$LineMessageReader"),
            None
        );
        let equal = error("--property parse.headers=true --property headers.separator=:");
        assert_eq!(equal.unwrap(), "headers.separator and headers.key.separator may not be equal");
        assert!(error("--line-reader io.confluent.AvroMessageReader").unwrap().contains("no JVM"));
    }

    #[test]
    fn headers_are_separated_by_a_pattern_or_by_the_text_itself() {
        for (separator, text) in
            [(r"\|", "a|b"), ("|", "a|b"), (", *", "a,  b"), (".", "a.b"), ("+", "a+b"), ("§", "a§b")]
        {
            assert_eq!(
                pattern(separator).unwrap().split(text.as_bytes()).collect::<Vec<_>>(),
                [b"a", b"b"],
                "{separator}"
            );
        }
    }
}
