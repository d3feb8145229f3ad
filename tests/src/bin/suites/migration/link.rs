//! The commands of the link, as an operator runs them, and the checks of their answers.

use std::collections::BTreeSet;
use std::io;

use serde_json::{Value, json};
use weir_tests::load::AnyError;
use weir_tests::verdict::Verdict;

use super::site::{LINK_USER, Site};
use super::{PARTITIONS, PATIENCE};

pub(super) fn create(kafka: &Site, weir: &Site) -> io::Result<()> {
    weir.run(&format!("link create old --from {} --command-config {}", kafka.secured, kafka.java_login(LINK_USER)))
        .map(drop)
}

/// The link's description, or the reason why there is none.
pub(super) fn description(weir: &Site) -> String {
    weir.run("link describe old --partitions").unwrap_or_else(|error| error.to_string())
}

/// Checks that the link is not promoted while the loads run.
pub(super) fn check_refusal(weir: &Site, verdict: &mut Verdict) {
    let outcome = weir.run(&format!("link promote old --timeout {}s", PATIENCE.as_secs()));
    let is_refused = outcome.as_ref().is_err_and(|error| error.to_string().contains("still accepts records"));
    verdict.holds("a promotion is refused while the source is written to", is_refused, || format!("{outcome:?}"));
}

/// Promotes all topics. One transaction is open, in each partition of the input.
pub(super) fn promote(weir: &Site, verdict: &mut Verdict) -> Result<(), AnyError> {
    let output = weir.run(&format!("link promote old --timeout {}s -o json", PATIENCE.as_secs()));
    let promotion: Value = serde_json::from_str(&output.map_err(|error| format!("{error}\n{}", description(weir)))?)?;
    let shown = || promotion.to_string();
    verdict.holds("the promotion misses nothing", promotion["missing"] == json!({}), shown);
    verdict.holds("the promotion aborts the open transaction", promotion["aborted_transactions"] == PARTITIONS, shown);
    let link: Value = serde_json::from_str(&weir.run("link describe old -o json")?)?;
    let is_done = link["state"] == "promoted" && link["problems"] == json!([]);
    verdict.holds("the link is promoted, and has no problem", is_done, || description(weir));
    Ok(())
}

pub(super) fn check_acls(kafka: &Site, weir: &Site, verdict: &mut Verdict) -> Result<(), AnyError> {
    let acls = |site: &Site| -> Result<BTreeSet<String>, AnyError> {
        let listed: Vec<Value> = serde_json::from_str(&site.run("acl list -o json")?)?;
        Ok(listed.iter().map(Value::to_string).collect())
    };
    let differences: Vec<String> = acls(kafka)?.symmetric_difference(&acls(weir)?).cloned().collect();
    verdict.check("both clusters have the same ACLs", &differences);
    Ok(())
}

pub(super) fn delete(weir: &Site) -> io::Result<()> {
    weir.run("link delete old --yes").map(drop)
}
