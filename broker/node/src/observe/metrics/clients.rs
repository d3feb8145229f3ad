//! The metrics that clients have pushed, and those of the pushes.
//!
//! Clients choose only what follows `weir_client_` in a name. No family of the broker's own begins so.

use std::collections::BTreeMap;
use std::time::Instant;

use prometheus_client::encoding::DescriptorEncoder;
use prometheus_client::metrics::MetricType;
use weir_broker::metering::telemetry::{Label, Series, Telemetry};

use super::metric::Value;
use super::table;

/// The labels of a series: those of its client, and its own.
type Labels<'a> = (&'a [Label], &'a [Label]);

pub(super) fn encode(encoder: &mut DescriptorEncoder<'_>, telemetry: &Telemetry) -> std::fmt::Result {
    table::TELEMETRY_PUSHES.write(encoder, &telemetry.pushes)?;
    table::TELEMETRY_REFUSED_PUSHES.write(encoder, &telemetry.refused_pushes)?;
    table::TELEMETRY_DROPPED_SERIES.write(encoder, &telemetry.reports.dropped_series)?;

    let reports = telemetry.reports.current(Instant::now());
    let mut families = BTreeMap::<&str, Vec<(Labels<'_>, f64)>>::new();
    let mut info = table::TELEMETRY_CLIENT_INFO.describe(encoder)?;
    for report in &reports {
        info.encode_family(&(&report.identity[..], &report.description[..]))?.encode_gauge(&1_i64)?;
        for (Series { name, labels }, value) in &report.series {
            families.entry(name).or_default().push(((&report.identity[..], &labels[..]), *value));
        }
    }
    for (name, samples) in &families {
        // The family of a counter lacks its `_total`. If a gauge has that name, the counter is shown as a gauge too.
        let stem = name.strip_suffix("_total").filter(|stem| !families.contains_key(stem));
        let name = format!("weir_client_{}", stem.unwrap_or(name));
        let kind = if stem.is_some() { MetricType::Counter } else { MetricType::Gauge };
        let mut family = encoder.encode_descriptor(&name, "Pushed by clients.", None, kind)?;
        for ((identity, own), value) in samples {
            let labels: Vec<_> = identity.iter().chain(*own).map(|(name, value)| (&**name, &**value)).collect();
            Value::Float(*value).write(kind, family.encode_family(&labels)?)?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use prometheus_client::collector::Collector;
    use uuid::Uuid;
    use weir_broker::metering::telemetry::Report;

    use super::*;
    use crate::observe::metrics::render;

    struct Clients(Telemetry);

    impl std::fmt::Debug for Clients {
        fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
            f.write_str("Clients")
        }
    }

    impl Collector for Clients {
        fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> std::fmt::Result {
            encode(&mut encoder, &self.0)
        }
    }

    fn series(name: &str, labels: &[(&str, &str)], value: f64) -> (Series, f64) {
        let labels = labels.iter().map(|&(name, value)| (name.to_owned(), value.to_owned())).collect();
        (Series { name: name.to_owned(), labels }, value)
    }

    fn report(instance: u128, series: [(Series, f64); 2]) -> Report {
        let identity = [("client_id", "till".to_owned()), ("client_instance_id", instance.to_string())];
        Report {
            identity: identity.map(|(name, value)| (name.to_owned(), value)),
            description: vec![("user".to_owned(), "ann".to_owned())],
            series: series.into(),
            instance_id: Uuid::from_u128(instance),
            interval: Duration::from_secs(30),
            dropped: 0,
        }
    }

    #[test]
    fn clients_share_families_whatever_they_call_their_metrics_and_their_text_stays_text() {
        let telemetry = Telemetry::new(0);
        let one = [series("a", &[("topic", "\"}\n\\")], 1.0), series("b_total", &[], 2.0)];
        let other = [series("a_total", &[], 3.0), series("b_total", &[], 4.0)];
        telemetry.reports.insert(1, report(0, one), Instant::now());
        telemetry.reports.insert(2, report(3, other), Instant::now());
        let text = render(Clients(telemetry));
        let types: Vec<_> = text.lines().filter_map(|line| line.strip_prefix("# TYPE weir_client_")).collect();
        assert_eq!(types, ["a gauge", "a_total gauge", "b counter"]);
        let sample = r#"weir_client_a{client_id="till",client_instance_id="0",topic="\"}\n\\"} 1.0"#;
        assert!(text.lines().any(|line| line == sample), "{text}");
        assert_eq!(text.matches("\nweir_client_b_total{").count(), 2, "{text}");
    }
}
