//! The first page: whether all is well, and the cluster at a glance.
//!
//! A user who may not describe the cluster gets the same for the topics and groups that the user may see.

use maud::{Html, html};
use weir_admin::health::{self, Replicas, Survey};
use weir_client::host::{Resource, SCHEMAS_TOPIC};
use weir_client::{Address, Metadata, TopicMetadata};
use weir_private::history::{HistoryQuestion, Subject};
use weir_protocol::acl::Operation;
use weir_protocol::ids::BrokerId;
use weir_protocol::messages::DescribeClusterResponse;
use weir_protocol::ordered::Ordered;

use super::rankings::{self, CANDIDATES, RankedGroups};
use super::roster::{self, Broker};
use super::zones::Picture;
use super::{findings, scaling};
use crate::pages::history::{self, Past};
use crate::problem::Problem;
use crate::ui::figures::{self, or_none};
use crate::ui::{Command, Page, parts, text};
use crate::visit::Visit;

pub(crate) async fn show(visit: &Visit) -> Result<Page, Problem> {
    let (admin, sees_cluster) = (visit.admin(), visit.caller.may(Operation::Describe, Resource::Cluster));
    let subject = if sees_cluster { Subject::Broker } else { Subject::Topics };
    let question =
        HistoryQuestion { max_topics: CANDIDATES, max_groups: CANDIDATES, ..history::question(visit, subject) };
    let history = async {
        let past = Past::ask(visit, &question).await;
        (RankedGroups::ask(visit, &past).await, past)
    };
    let size = async { if sees_cluster { scaling::ask(visit).await } else { None } };
    let cluster = admin.describe_cluster().await?;
    let (survey, (groups, past), size) = tokio::join!(survey(visit, &cluster), history, size);
    let mut survey = Survey { readers: groups.readers(), ..survey? };
    for (broker, address) in &mut survey.fenced {
        *address = visit.node.host.client_address(*broker).unwrap_or_else(|| address.clone());
    }
    let moves = survey.moves.iter().flat_map(|moves| moves.values());
    let mut brokers = roster::brokers(visit, &cluster, &survey.metadata, survey.quorum.as_ref().ok(), moves);
    let lost = survey.lost_with_controller();
    brokers.iter_mut().for_each(|broker| broker.is_down |= lost.contains(&broker.id));

    let is_empty = users_topics(&survey.metadata).next().is_none();
    let picture = Picture { visit, survey: &survey, past: &past, has_links: sees_cluster };
    let charts = html! { (past.traffic()) @if sees_cluster { (past.lag()) (past.resources()) } };
    let content = html! {
        (findings::section(&survey, sees_cluster))
        @if is_empty {
            (first_steps(visit, &brokers))
        } @else {
            (stats(&brokers, &survey.metadata, &past, sees_cluster, &groups))
            @if past.interval_ms().is_some() {
                div.columns { (groups.section(visit, &past)) (rankings::topics(visit, &past, &survey.metadata)) }
            }
        }
        (picture.section(&brokers))
        @if let Some(size) = &size { (scaling::section(visit, size, &past)) }
        @if !is_empty {
            (past.section(visit, if sees_cluster { "Over time" } else { "Traffic of your topics" }, charts))
        }
    };
    let cluster_id = html! { code title="The cluster's id" { (text::plain(&visit.node.host.cluster_id())) } };
    Ok(Page::new("Overview").remark(cluster_id).refreshed().content(content))
}

/// The survey of `weir health`, without the readers.
async fn survey(visit: &Visit, cluster: &DescribeClusterResponse) -> Result<Survey, Problem> {
    // The survey asks the brokers that the client knows. A refresh copies the metadata of all topics, so it needs a reason.
    let address = |host: &str, port: i32| Address::new(host, u16::try_from(port).unwrap_or(0));
    let in_service = cluster
        .brokers
        .iter()
        .filter(|it| !it.is_fenced)
        .map(|it| (BrokerId(it.broker_id.0), address(&it.host, it.port)))
        .into_map();
    let is_current = in_service.iter().eq(visit.client().metadata().brokers.iter().map(|(id, it)| (id, &it.address)));
    if !is_current {
        visit.client().refresh(Some(&[]), false).await?;
    }
    let (admin, within) = (visit.admin(), visit.client().config().request_timeout);
    let may = |operation, resource: Resource<'_>| visit.caller.may(operation, resource);
    health::ask(&admin, within, &may, Replicas::OfInterest, async { Ok(Vec::new()) })
        .await
        .map_err(|error| Problem::coded(None, error))
}

/// Whether the list of topics shows this one at first.
pub(super) fn is_users_topic(name: &str, topic: &TopicMetadata) -> bool {
    !topic.is_internal && name != SCHEMAS_TOPIC
}

fn users_topics(metadata: &Metadata) -> impl Iterator<Item = &TopicMetadata> {
    metadata.topics.iter().filter(|(name, topic)| is_users_topic(name, topic)).map(|(_, topic)| topic)
}

fn stats(brokers: &[Broker], metadata: &Metadata, past: &Past, sees_cluster: bool, groups: &RankedGroups) -> Html {
    let (mut topics, mut partitions, mut internal) = (0_usize, 0_usize, 0_usize);
    let mut lacks_leader = false;
    for (name, topic) in &metadata.topics {
        if is_users_topic(name, topic) {
            topics += 1;
            partitions += topic.partitions.len();
        } else {
            internal += topic.partitions.len();
        }
        lacks_leader |= topic.partitions.values().any(|it| it.leader.is_none());
    }
    let mut partitions = figures::counted(partitions, "partition");
    if internal > 0 {
        partitions.push_str(&format!(", and {} internal", figures::count(internal)));
    }
    let down = brokers.iter().filter(|broker| broker.is_down).count();
    let state = if down == 0 { "in service".to_owned() } else { format!("in service, {down} down") };
    let now = past.present();
    let lacks_broker = down > 0 || brokers.iter().any(|broker| past.present_on(broker.id).is_none());
    let bound = if lacks_broker { "≥ " } else { "" };
    // The samples do not say what they omit, and only the ranked groups are examined. The remark covers the others.
    let lag_bound = if lacks_leader || groups.has_lower_bound() { "≥ " } else { bound };
    let rate = |label, rate: Option<(f64, f64)>| {
        let records = rate.map(|(_, records)| figures::rough(records) + " records/s");
        parts::stat(label, or_none(rate.map(|(bytes, _)| figures::byte_rate(bytes))), records.unwrap_or_default())
    };
    html! {
        dl.stats {
            (parts::stat("Brokers", brokers.len() - down, state))
            (parts::stat("Topics", figures::count(topics), partitions))
            (rate("In", now.map(|it| (it.rates.bytes_in, it.rates.records_in))))
            (rate("Out", now.map(|it| (it.rates.bytes_out, it.rates.records_out))))
            @if sees_cluster {
                (parts::stat("Lag", or_none(now.filter(|_| groups.is_complete).map(|it| html! { (lag_bound) (figures::rough(it.lag.records)) })), "offsets of all groups and deliveries, where known"))
                (parts::stat("On disks", or_none(now.map(|it| html! { (bound) (figures::bytes(it.stored_bytes as u64)) })), "all replicas, without the bucket"))
            }
        }
    }
}

fn first_steps(visit: &Visit, brokers: &[Broker]) -> Html {
    if !visit.caller.may(Operation::Create, Resource::Cluster) {
        let user = format!("User:{}", visit.caller.name());
        let allow = Command::new("acl allow").word(user).option("topic", "orders").option("operation", "read");
        return parts::empty("You see no topic yet", "An administrator can give you the right to one.", allow);
    }
    let address = brokers.iter().find(|broker| !broker.is_down).map_or("", |broker| &broker.address);
    let steps = [
        ("Create a topic", "weir topic create orders"),
        ("Write a record", "echo hello | weir produce orders"),
        ("Read it", "weir consume orders --from earliest"),
    ];
    let content = html! {
        ol #first-steps {
            @for (step, command) in steps { li.card.stack { strong { (step) } (parts::command(command)) } }
        }
        p.muted { "Any Kafka client can do the same, with " code { "bootstrap.servers=" (text::plain(address)) } "." }
    };
    let can_create = visit.can_change(Operation::Create, Resource::Cluster);
    let button = html! { @if can_create { a.button.primary href=(visit.link("new-topic")) { "Create a topic" } } };
    parts::section_with("First steps", button, content)
}
