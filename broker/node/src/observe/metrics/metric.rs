//! One row of the table of metrics, and how its samples are written.

use std::sync::atomic::{AtomicU64, Ordering};
use std::{array, fmt};

use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric, MetricEncoder, NoLabelSet};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::registry::Unit;
use weir_broker::metering::request_metrics::Histogram;

/// A metric with `N` labels. A sample with another number of label values does not compile.
pub(super) struct Metric<const N: usize> {
    /// The name in a query, with its unit and `_total`.
    pub(super) name: &'static str,
    pub(super) kind: MetricType,
    pub(super) labels: [&'static str; N],
    pub(super) help: &'static str,
}

impl Metric<0> {
    /// Writes the only sample.
    pub(super) fn write<'a>(&self, encoder: &mut DescriptorEncoder<'_>, value: impl Into<Value<'a>>) -> fmt::Result {
        value.into().write(self.kind, self.describe(encoder)?)
    }
}

impl<const N: usize> Metric<N> {
    /// Writes a sample for each set of label values.
    pub(super) fn write_all<'a>(
        &self,
        encoder: &mut DescriptorEncoder<'_>,
        samples: impl IntoIterator<Item = ([impl AsRef<str>; N], impl Into<Value<'a>>)>,
    ) -> fmt::Result {
        let mut family = self.describe(encoder)?;
        for (values, value) in samples {
            let labels: [(&str, &str); N] = array::from_fn(|index| (self.labels[index], values[index].as_ref()));
            value.into().write(self.kind, family.encode_family(&labels)?)?;
        }
        Ok(())
    }

    /// Writes the lines before the samples. The encoder appends the unit and `_total` to the name itself.
    pub(super) fn describe<'e>(&self, encoder: &'e mut DescriptorEncoder<'_>) -> Result<MetricEncoder<'e>, fmt::Error> {
        let name = self.name.strip_suffix("_total").unwrap_or(self.name);
        let (name, unit) = match name.rsplit_once('_') {
            Some((stem, "bytes")) => (stem, Some(&Unit::Bytes)),
            Some((stem, "seconds")) => (stem, Some(&Unit::Seconds)),
            _ => (name, None),
        };
        encoder.encode_descriptor(name, self.help, unit, self.kind)
    }
}

/// The value of a sample.
#[derive(Clone, Copy)]
pub(super) enum Value<'a> {
    Integer(i64),
    Float(f64),
    Histogram(&'a Histogram),
}

impl Value<'_> {
    pub(super) fn write(self, kind: MetricType, mut sample: MetricEncoder<'_>) -> fmt::Result {
        match (self, kind) {
            (Self::Integer(value), MetricType::Counter) => ConstCounter::new(value.unsigned_abs()).encode(sample),
            (Self::Float(value), MetricType::Counter) => ConstCounter::new(value).encode(sample),
            (Self::Integer(value), _) => sample.encode_gauge(&value),
            (Self::Float(value), _) => sample.encode_gauge(&value),
            (Self::Histogram(times), _) => {
                sample.encode_histogram::<NoLabelSet>(times.sum_seconds(), times.count(), &times.buckets(), None)
            }
        }
    }
}

impl From<i64> for Value<'_> {
    fn from(value: i64) -> Self {
        Self::Integer(value)
    }
}

impl From<u64> for Value<'_> {
    fn from(value: u64) -> Self {
        Self::Integer(value.try_into().unwrap_or(i64::MAX))
    }
}

impl From<usize> for Value<'_> {
    fn from(value: usize) -> Self {
        Self::from(value as u64)
    }
}

impl From<&AtomicU64> for Value<'_> {
    fn from(value: &AtomicU64) -> Self {
        Self::from(value.load(Ordering::Relaxed))
    }
}

impl From<bool> for Value<'_> {
    fn from(value: bool) -> Self {
        Self::Integer(value.into())
    }
}

impl From<f64> for Value<'_> {
    fn from(value: f64) -> Self {
        Self::Float(value)
    }
}
