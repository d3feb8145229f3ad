//! One push as series for Prometheus: names of letters, digits and `_`, no series twice, and everything bounded.
//!
//! A point that breaks a limit is dropped and counted, never shortened: that could merge it with another.
//!
//! A metric's name loses `org.apache.kafka.` and gets `weir_client_`. Each series has the labels `client_id` and
//! `client_instance_id` beside the client's own.

use std::collections::BTreeMap;
use std::time::Duration;

use uuid::Uuid;
use weir_storage::identity::format_uuid;

use super::otlp::{self, Attributes, Item};
use super::protobuf::Malformed;
use super::{Client, Wanted};

/// Most series of one client.
pub(super) const MAX_SERIES: usize = 2_000;
/// Longest name of a metric.
const MAX_NAME_BYTES: usize = 160;
/// Most labels that a client gives one series, and their most bytes, of names and values together.
const MAX_LABELS: usize = 8;
const MAX_LABEL_BYTES: usize = 512;
/// Most bytes that are shown of a client id, a user's name or a software's.
const MAX_IDENTITY_BYTES: usize = 128;

/// The start of the names of all standard metrics, which is left out.
const STANDARD_PREFIX: &str = "org.apache.kafka.";
/// Labels that the broker or Prometheus sets. Attributes of these names are left out.
const RESERVED_LABELS: [&str; 7] =
    ["client_id", "client_instance_id", "software_name", "software_version", "user", "job", "instance"];

/// The name and the value of a label.
pub type Label = (String, String);

/// A series of one client.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Series {
    /// That of a counter ends with `_total`.
    pub name: String,
    /// By name.
    pub labels: Vec<Label>,
}

/// The content of a push.
#[derive(Debug)]
pub struct Report {
    /// The labels of all its series.
    pub identity: [Label; 2],
    /// The client's software and user, and its own attributes, such as its group.
    pub description: Vec<Label>,
    pub series: BTreeMap<Series, f64>,
    pub instance_id: Uuid,
    pub interval: Duration,
    /// Number of wanted points that are not among the series.
    pub dropped: usize,
}

impl Report {
    /// Reads the `wanted` metrics in OTLP's `MetricsData`.
    pub(super) fn read(client: &Client, wanted: &Wanted, data: &[u8]) -> Result<Self, Malformed> {
        let (mut description, mut series, mut dropped) = (Vec::new(), BTreeMap::new(), 0);
        otlp::walk(data, &mut |item| {
            match item {
                // Java repeats the resource for each metric.
                Item::Resource(_) if !description.is_empty() => {}
                Item::Resource(attributes) => description = labels(attributes)?.unwrap_or_default(),
                Item::Point { metric, .. } | Item::Distribution { metric } if !wanted.includes(metric) => {}
                // Java's average of no samples.
                Item::Point { value, .. } if !value.is_finite() => {}
                Item::Point { metric, is_counter, value, attributes } if series.len() < MAX_SERIES => {
                    match metric_name(metric, is_counter).zip(labels(attributes)?) {
                        Some((name, labels)) => {
                            dropped += usize::from(series.insert(Series { name, labels }, value).is_some())
                        }
                        None => dropped += 1,
                    }
                }
                Item::Point { .. } | Item::Distribution { .. } => dropped += 1,
            }
            Ok(())
        })?;
        let label = |name: &str, value: &str| {
            (name.to_owned(), label_value(&value[..value.floor_char_boundary(MAX_IDENTITY_BYTES)]))
        };
        description.extend([
            label("software_name", &client.software_name),
            label("software_version", &client.software_version),
            label("user", &client.user),
        ]);
        let identity = [
            label("client_id", client.client_id.as_deref().unwrap_or_default()),
            label("client_instance_id", &format_uuid(&client.instance_id)),
        ];
        Ok(Self { identity, description, series, instance_id: client.instance_id, interval: wanted.interval, dropped })
    }
}

fn metric_name(metric: &str, is_counter: bool) -> Option<String> {
    let metric = metric.strip_prefix(STANDARD_PREFIX).unwrap_or(metric);
    let name = (1..=MAX_NAME_BYTES).contains(&metric.len()).then(|| plain_name(metric))?;
    Some(if is_counter && !name.ends_with("_total") { name + "_total" } else { name })
}

/// The attributes as labels; `None` if they break a limit.
fn labels(mut attributes: Attributes<'_>) -> Result<Option<Vec<Label>>, Malformed> {
    let (mut labels, mut bytes) = (BTreeMap::new(), 0);
    while let Some((key, value)) = attributes.read()? {
        bytes += key.len() + value.len();
        if bytes > MAX_LABEL_BYTES {
            return Ok(None);
        }
        let name = plain_name(key);
        // To Prometheus, a label without a value is no label.
        if name.starts_with(char::is_alphabetic) && !RESERVED_LABELS.contains(&name.as_str()) && !value.is_empty() {
            labels.insert(name, label_value(&value));
        }
    }
    Ok((labels.len() <= MAX_LABELS).then(|| labels.into_iter().collect()))
}

fn plain_name(name: &str) -> String {
    name.replace(|letter: char| !letter.is_ascii_alphanumeric(), "_")
}

/// The text format escapes quotes, backslashes and line feeds, and has no form for other control characters.
fn label_value(value: &str) -> String {
    value.replace(|letter: char| letter.is_control() && letter != '\n', " ")
}
