//! The result of a range query: the JSON of `/api/v1/query_range`, and both outputs of `promtool query range`.
//!
//! A result has one series of rates. Prometheus adds up brokers and turns counters into rates, so this module does not.

use serde::Deserialize;
use weir_controller::autoscale::TracePoint;

use super::TIME_LIMIT_S;
use super::error::{TraceError, excerpt};

/// A series that rises this often and never falls is rejected as a counter: `sum` drops the name that would tell.
const COUNTER_RISES: usize = 10;

/// The rates of one direction.
#[derive(Debug)]
pub(super) struct Series {
    samples: Vec<Sample>,
    /// The warnings of Prometheus, for example of a partial result.
    pub(super) warnings: Vec<String>,
}

#[derive(Debug)]
struct Sample {
    time_s: u64,
    bytes_per_s: u64,
}

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum Status {
    Success,
    Error,
}

#[derive(Deserialize)]
struct Response {
    status: Status,
    #[serde(default)]
    data: Data,
    #[serde(default)]
    error: String,
    #[serde(default)]
    warnings: Vec<String>,
}

#[derive(Default, Deserialize)]
struct Data {
    result: Vec<Stream>,
}

#[derive(Deserialize)]
struct Stream {
    metric: Labels,
    values: Vec<(f64, String)>,
}

#[derive(Deserialize)]
struct Labels {
    #[serde(default, rename = "__name__")]
    name: String,
}

pub(super) fn parse(text: &str) -> Result<Series, TraceError> {
    if text.trim_start().starts_with('[') {
        return Series::new(serde_json::from_str(text)?, Vec::new());
    }
    if text.lines().next().is_some_and(|line| line.trim_end().ends_with("=>")) {
        return Series::new(promtool_text(text)?, Vec::new());
    }
    let Response { status, data, error, warnings } = serde_json::from_str(text)?;
    match status {
        Status::Success => Series::new(data.result, warnings),
        Status::Error => Err(TraceError::Query(error)),
    }
}

/// Reads a line `name{labels} =>` for each series, and below it a line `value @[time]` for each sample.
fn promtool_text(text: &str) -> Result<Vec<Stream>, TraceError> {
    let mut streams = Vec::new();
    for (line, number) in text.lines().map(str::trim).zip(1..).filter(|(line, _)| !line.is_empty()) {
        if let Some(series) = line.strip_suffix("=>") {
            let name = series.split(['{', ' ']).next().unwrap_or_default().to_owned();
            streams.push(Stream { metric: Labels { name }, values: Vec::new() });
        } else if let Some((value, time)) = line.strip_suffix(']').and_then(|line| line.split_once(" @["))
            && let Ok(time_s) = time.parse::<f64>()
            && let Some(stream) = streams.last_mut()
        {
            stream.values.push((time_s, value.to_owned()));
        } else {
            return Err(TraceError::PromtoolLine(number));
        }
    }
    Ok(streams)
}

impl Series {
    fn new(streams: Vec<Stream>, warnings: Vec<String>) -> Result<Self, TraceError> {
        let [stream] = &streams[..] else { return Err(TraceError::SeriesCount(streams.len())) };
        let mut samples = Vec::new();
        for ((time_s, value), number) in stream.values.iter().zip(1..) {
            let sample = Sample::new(*time_s, value);
            samples.push(sample.ok_or_else(|| TraceError::Sample { number, value: excerpt(value) })?);
        }
        let rises = samples.windows(2).filter(|pair| pair[0].bytes_per_s < pair[1].bytes_per_s).count();
        let keeps_rising = rises >= COUNTER_RISES && samples.is_sorted_by_key(|sample| sample.bytes_per_s);
        if keeps_rising || stream.metric.name.ends_with("_total") {
            return Err(TraceError::Counter);
        }
        Ok(Self { samples, warnings })
    }
}

impl Sample {
    fn new(time_s: f64, value: &str) -> Option<Self> {
        let rate: f64 = value.parse().ok()?;
        if !(0.0..TIME_LIMIT_S as f64).contains(&time_s) || !(0.0..f64::INFINITY).contains(&rate) {
            return None;
        }
        Some(Self { time_s: time_s as u64, bytes_per_s: rate.round() as u64 })
    }
}

/// Returns a point for each time. Both series must have the same times.
pub(super) fn join(produced: &Series, consumed: &Series) -> Result<Vec<TracePoint>, TraceError> {
    let pairs = produced.samples.iter().zip(&consumed.samples);
    let points: Vec<TracePoint> = pairs
        .take_while(|(produced, consumed)| produced.time_s == consumed.time_s)
        .map(|(produced, consumed)| TracePoint {
            time_s: produced.time_s,
            in_bytes_per_s: produced.bytes_per_s,
            out_bytes_per_s: consumed.bytes_per_s,
        })
        .collect();
    if points.len() < produced.samples.len().max(consumed.samples.len()) {
        return Err(TraceError::DifferentTimes { number: points.len() + 1 });
    }
    Ok(points)
}
