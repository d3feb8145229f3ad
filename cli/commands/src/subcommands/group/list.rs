//! `weir group list`. Asks each coordinator for all of its groups together, and each leader for all ends together, so
//! that the number of requests hardly grows with the number of groups.

use std::collections::HashMap;

use clap::Args;
use clap::builder::PossibleValuesParser;
use serde::Serialize;
use weir_admin::groups::positions::Positions;
use weir_admin::groups::verdict::GroupVerdict;
use weir_admin::groups::{omitted, tracked};
use weir_client::{Admin, GroupDescription, GroupListing, GroupResults};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::TopicPartition;
use weir_protocol::ordered::Ordered;

use crate::admin::ends::ends;
use crate::error::CommandError;
use crate::input::help::examples;
use crate::input::name_pattern::NamePattern;
use crate::output::{self, Format, numbers, words};
use weir_private::groups::SHARE;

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
        tokio::join!(admin.describe_groups_of_any_type(&names), tracked::ask(admin.client(), &names));
    let types = groups.iter().map(|(name, it)| (name.as_str(), it.group_type.as_deref() == Some(SHARE)));
    let mut committed = Positions::ask(admin, types).await;
    let mut failures: Vec<_> = unanswered("members", &described).into_iter().collect();
    failures.extend(unanswered("offsets", &committed));
    let mut partitions = committed.values().flatten().flat_map(|it| it.offsets.keys()).into_set();
    // An assignment may also name topics that the user may not describe.
    let topics = partitions.iter().map(|it| it.topic.clone()).into_set();
    partitions.extend(described.values().flatten().flat_map(assigned).filter(|it| topics.contains(&it.topic)));
    let ends = ends(admin, &partitions).await.unwrap_or_else(|error| {
        failures.push(error);
        HashMap::new()
    });
    Positions::pass_markers(admin, committed.values_mut().flatten().collect(), &ends).await;
    let listed = groups.into_iter().map(|(name, listing)| {
        let description = described.remove(&name).and_then(Result::ok);
        let committed = committed.remove(&name).and_then(Result::ok);
        let verdict = tracked.get(&name).and_then(GroupVerdict::of);
        let omits = tracked.get(&name).is_some_and(omitted::in_group);
        let listed = Listed::new(name, listing, description, &committed.unwrap_or_default(), &ends);
        Listed { verdict, lag_is_lower_bound: listed.lag.is_some() && (omits || listed.lag_is_lower_bound), ..listed }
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

fn assigned(group: &GroupDescription) -> impl Iterator<Item = &TopicPartition> {
    group.members.iter().flat_map(|member| &member.partitions)
}

impl Listed {
    fn new(
        name: String,
        listing: GroupListing,
        description: Option<GroupDescription>,
        positions: &Positions,
        ends: &HashMap<TopicPartition, i64>,
    ) -> Self {
        let lags = positions.offsets.keys().filter_map(|partition| positions.lag(partition, ends));
        let lag = lags.reduce(i64::saturating_add);
        let is_omitted = |it: &TopicPartition| positions.lag(it, ends).is_none() && ends.get(it) > Some(&0);
        let lag_is_lower_bound = description.iter().flat_map(assigned).chain(positions.offsets.keys()).any(is_omitted);
        let members = description.as_ref().map(|it| it.members.len());
        let state = description.map(|it| it.state).or(listing.state);
        let protocol = Some(listing.protocol_type).filter(|protocol| !protocol.is_empty());
        Self { name, state, group_type: listing.group_type, protocol, members, lag, lag_is_lower_bound, verdict: None }
    }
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
    use weir_client::CommittedOffsets;

    use super::*;

    #[test]
    fn lag_is_counted_where_the_end_is_known() {
        let partition = |index| TopicPartition::new("t", index);
        let ends = HashMap::from([(partition(0), 10), (partition(1), 3)]);
        let listing = GroupListing { group_type: None, protocol_type: String::new(), state: Some("Empty".to_owned()) };
        let lag = |offsets: &[(i32, i64)]| {
            let committed: CommittedOffsets =
                offsets.iter().map(|(index, offset)| (partition(*index), *offset)).collect();
            Listed::new("g".to_owned(), listing.clone(), None, &committed.into(), &ends).lag
        };
        assert_eq!(lag(&[(0, 4), (1, 5), (2, 0)]), Some(6), "partition 1 was created anew, 2 is deleted");
        assert_eq!([lag(&[]), lag(&[(2, 0)])], [None, None]);
    }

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
