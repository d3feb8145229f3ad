//! Checks that a PromQL query names metrics and labels that exist.

use std::collections::{BTreeMap, BTreeSet};

use promql_parser::label::Labels;
use promql_parser::parser::{Expr, LabelModifier, VectorSelector, parse};

use crate::metrics::scrape::Sample;

/// The labels that Prometheus adds to every sample.
const ADDED: [&str; 2] = ["instance", "job"];

/// The metrics of a scrape, with the labels of each.
pub(crate) struct Vocabulary(BTreeMap<String, BTreeSet<String>>);

impl Vocabulary {
    pub(crate) fn of(samples: &[Sample]) -> Self {
        // Prometheus' own: whether a target answers.
        let mut metrics = BTreeMap::from([("up".to_owned(), BTreeSet::new())]);
        for sample in samples {
            metrics.entry(sample.metric.clone()).or_default().extend(sample.labels.keys().cloned());
        }
        metrics.values_mut().for_each(|labels| labels.extend(ADDED.map(str::to_owned)));
        Self(metrics)
    }

    /// Checks a query, and that its result has the labels that `texts` show, as `{{ PREFIXname }}`.
    pub(crate) fn check(&self, query: &str, prefix: &str, texts: &[&str]) -> Result<(), String> {
        // Grafana's interval is no duration of PromQL.
        let found = self.labels(&parse(&query.replace("$__rate_interval", "1m"))?)?;
        for text in texts {
            for shown in text.split("{{").skip(1).filter_map(|rest| rest.split_once("}}")) {
                if let Some(label) = shown.0.trim().strip_prefix(prefix) {
                    has(&found, label, text)?;
                }
            }
        }
        Ok(())
    }

    /// The labels that the result of an expression has.
    fn labels(&self, expression: &Expr) -> Result<BTreeSet<String>, String> {
        match expression {
            Expr::VectorSelector(selector) => self.selected(selector),
            Expr::MatrixSelector(selector) => self.selected(&selector.vs),
            Expr::NumberLiteral(_) | Expr::StringLiteral(_) | Expr::Extension(_) => Ok(BTreeSet::new()),
            Expr::Paren(inner) => self.labels(&inner.expr),
            Expr::Unary(inner) => self.labels(&inner.expr),
            Expr::Subquery(inner) => self.labels(&inner.expr),
            Expr::Call(call) => {
                let mut labels = BTreeSet::new();
                for argument in &call.args.args {
                    labels.extend(self.labels(argument)?);
                }
                if call.func.name == "histogram_quantile" {
                    has(&labels, "le", "histogram_quantile")?;
                    labels.remove("le");
                }
                Ok(labels)
            }
            Expr::Aggregate(aggregate) => {
                let inner = self.labels(&aggregate.expr)?;
                let name = aggregate.to_string();
                match &aggregate.modifier {
                    Some(LabelModifier::Include(kept)) => {
                        all(&inner, kept, &name)?;
                        Ok(kept.labels.iter().cloned().collect())
                    }
                    Some(LabelModifier::Exclude(dropped)) => {
                        all(&inner, dropped, &name)?;
                        Ok(inner.into_iter().filter(|label| !dropped.labels.contains(label)).collect())
                    }
                    // These choose samples and change none.
                    None if name.starts_with("topk") || name.starts_with("bottomk") => Ok(inner),
                    None => Ok(BTreeSet::new()),
                }
            }
            Expr::Binary(binary) => {
                let (left, right) = (self.labels(&binary.lhs)?, self.labels(&binary.rhs)?);
                let matching = binary.modifier.as_ref().and_then(|modifier| modifier.matching.as_ref());
                if let Some(LabelModifier::Include(on)) = matching {
                    all(&left, on, &binary.to_string())?;
                    all(&right, on, &binary.to_string())?;
                }
                Ok(if left.is_empty() { right } else { left })
            }
        }
    }

    fn selected(&self, selector: &VectorSelector) -> Result<BTreeSet<String>, String> {
        let name = selector.name.as_deref().unwrap_or_default();
        let labels = self.0.get(name).ok_or_else(|| format!("no metric is called {name:?}"))?;
        selector.matchers.matchers.iter().try_for_each(|matcher| has(labels, &matcher.name, name))?;
        Ok(labels.clone())
    }
}

fn all(labels: &BTreeSet<String>, wanted: &Labels, of: &str) -> Result<(), String> {
    wanted.labels.iter().try_for_each(|label| has(labels, label, of))
}

fn has(labels: &BTreeSet<String>, wanted: &str, of: &str) -> Result<(), String> {
    if labels.contains(wanted) { Ok(()) } else { Err(format!("no label {wanted:?} for {of:?}, only {labels:?}")) }
}
