//! `weir group list`. Asks each coordinator for all of its groups together, and each leader for all ends together, so
//! that the number of requests hardly grows with the number of groups.

use clap::Args;
use clap::builder::PossibleValuesParser;
use serde::Serialize;
use weir_admin::groups::lag::{Lags, assigned};
use weir_admin::groups::positions::Positions;
use weir_admin::groups::verdict::GroupVerdict;
use weir_admin::groups::{omitted, tracked};
use weir_client::{Admin, GroupResults};
use weir_private::groups::SHARE;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ordered::Ordered;

use crate::error::CommandError;
use crate::input::help::examples;
use crate::input::name_pattern::NamePattern;
use crate::output::{self, Format, numbers, words};

/// The states of groups by Kafka's names (`GroupState`).
pub(crate) const STATES: [&str; 8] =
    ["Stable", "Empty", "PreparingRebalance", "CompletingRebalance", "Assigning", "Reconciling", "NotReady", "Dead"];

/// List the groups with their members, their lag, and whether they are stuck, slow or healthy.
#[derive(Debug, Args)]
#[command(after_help = examples!["weir group list", "weir group list '^orders-' --state stable"])]
pub(super) struct Arguments {
    /// Only groups whose name matches this regular expression; ^orders- finds those that begin with "orders-".
    pattern: Option<NamePattern>,
    /// Only groups in this state; several have commas between.
    #[arg(long, value_delimiter = ',', ignore_case = true, value_parser = PossibleValuesParser::new(STATES))]
    state: Vec<String>,
}

/// A field that is null is unknown: the broker does not report it, or did not answer.
#[derive(Debug, PartialEq, Eq, Serialize)]
struct Listed {
    name: String,
    state: Option<String>,
    /// `classic`, `consumer`, `share` or `streams`.
    #[serde(rename = "type")]
    group_type: Option<String>,
    /// The protocol of its members, such as `consumer` or `connect`.
    protocol: Option<String>,
    members: Option<usize>,
    /// Offsets that the group has not finished; null also if no offset is committed.
    lag: Option<i64>,
    /// Whether `lag` leaves out a partition that was written to; absent if it does not.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    lag_is_lower_bound: bool,
    /// Absent for queues and deliveries, and with Apache Kafka.
    #[serde(skip_serializing_if = "Option::is_none")]
    verdict: Option<GroupVerdict>,
}

pub(super) async fn run(admin: &Admin, arguments: &Arguments, format: Format) -> Result<(), CommandError> {
    let mut groups = admin.list_groups().await.map_err(|error| CommandError::client("list the groups", error))?;
    groups.retain(|name, _| arguments.pattern.as_ref().is_none_or(|pattern| pattern.matches(name)));
    let names: Vec<&str> = groups.keys().map(String::as_str).collect();
    let (mut described, tracked) =
        tokio::join!(admin.describe_groups_of_any_type(&names), tracked::ask(admin.client(), &names, false));
    let types = groups.iter().map(|(name, it)| (name.as_str(), it.group_type.as_deref() == Some(SHARE)));
    let committed = Positions::ask(admin, types).await;
    let mut failures: Vec<_> = unanswered("members", &described).into_iter().collect();
    failures.extend(unanswered("offsets", &committed));
    let committed = committed.into_iter().filter_map(|(name, positions)| Some((name, positions.ok()?))).into_map();
    // An assignment may also name topics that the user may not describe.
    let topics = committed.values().flat_map(|it| it.offsets.keys()).map(|it| &it.topic).into_set();
    let assigned = described.values().flatten().flat_map(assigned);
    let assigned = Vec::from_iter(assigned.filter(|it| topics.contains(&it.topic)));
    let lags = Lags::ask(admin, committed, &assigned).await;
    let listed = groups.into_iter().map(|(name, listing)| {
        let description = described.remove(&name).and_then(Result::ok);
        let lag = lags.of(&name, description.as_ref());
        let omits = lag.is_lower_bound() || tracked.get(&name).is_some_and(omitted::in_group);
        Listed {
            members: description.as_ref().map(|it| it.members.len()),
            state: description.map(|it| it.state).or(listing.state),
            group_type: listing.group_type,
            protocol: Some(listing.protocol_type).filter(|protocol| !protocol.is_empty()),
            lag: lag.total(),
            lag_is_lower_bound: omits && lag.total().is_some(),
            verdict: tracked.get(&name).and_then(GroupVerdict::of),
            name,
        }
    });
    let is_wanted = |it: &Listed| {
        let is_state = |wanted: &String| it.state.as_ref().is_some_and(|state| state.eq_ignore_ascii_case(wanted));
        arguments.state.is_empty() || arguments.state.iter().any(is_state)
    };
    let listed: Vec<_> = listed.filter(is_wanted).collect();
    match format {
        Format::Json => output::print_json(&listed)?,
        Format::Table => output::print(&table(&listed))?,
    }
    failures.extend(lags.failure.map(CommandError::from));
    CommandError::all(failures)
}

/// One error for all groups whose coordinators did not answer. Groups that were deleted meanwhile are not found, which
/// is no failure.
fn unanswered<T>(what: &str, results: &GroupResults<T>) -> Option<CommandError> {
    let failed = results.values().filter_map(|result| result.as_ref().err());
    let failed: Vec<_> = failed.filter(|error| error.code() != Some(ErrorCode::GroupIdNotFound)).collect();
    let first = *failed.first()?;
    Some(CommandError::client(format!("get the {what} of {} groups", failed.len()), first.clone()))
}

fn table(listed: &[Listed]) -> String {
    let columns = [
        words("NAME"),
        words("STATE"),
        words("TYPE"),
        words("PROTOCOL"),
        numbers("MEMBERS"),
        numbers("LAG"),
        words("VERDICT"),
    ];
    let row = |it: &Listed| {
        let [state, group_type, protocol] =
            [&it.state, &it.group_type, &it.protocol].map(|it| output::or_dash(it.as_ref()));
        let verdict = output::or_dash(it.verdict.as_ref().map(|verdict| verdict.level.name()));
        let lag = format!("{}{}", if it.lag_is_lower_bound { "≥" } else { "" }, output::or_dash(it.lag));
        [it.name.clone(), state, group_type, protocol, output::or_dash(it.members), lag, verdict]
    };
    output::table(columns, listed.iter().map(row))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_unknown_is_a_dash() {
        let listed = Listed {
            name: "my group".to_owned(),
            state: Some("Empty".to_owned()),
            group_type: Some("share".to_owned()),
            protocol: None,
            members: None,
            lag: Some(7),
            lag_is_lower_bound: false,
            verdict: None,
        };
        let expected = "NAME      STATE  TYPE   PROTOCOL  MEMBERS  LAG  VERDICT\nmy group  Empty  share  -               -    7  -";
        assert_eq!(table(&[listed]), expected);
    }
}
