//! The registered brokers, also those that are down, with the partitions that the user may see on them.

use maud::{Html, html};
use weir_admin::quorum::Quorum;
use weir_client::host::Resource;
use weir_client::{Address, LogDir, Metadata, Reassignment};
use weir_protocol::acl::Operation;
use weir_protocol::ids::BrokerId;
use weir_protocol::messages::DescribeClusterResponse;
use weir_protocol::ordered::Ordered;

use crate::problem::Problem;
use crate::ui::{Tone, figures, parts};
use crate::visit::Visit;

/// The used part of a disk from which its bar warns.
const NEARLY_FULL: f64 = 0.9;

pub(super) struct Broker {
    pub(super) id: BrokerId,
    /// For applications.
    pub(super) address: String,
    pub(super) zone: Option<String>,
    pub(super) is_down: bool,
    pub(super) leaders: usize,
    pub(super) replicas: usize,
    /// Replicas that are not in sync, except those that a move is adding.
    pub(super) behind: usize,
    /// Its part in the metadata quorum, if that is known.
    pub(super) role: Option<&'static str>,
}

/// Asks for the brokers, and for the quorum.
pub(super) async fn ask(visit: &Visit) -> Result<(Vec<Broker>, Option<Quorum>), Problem> {
    let admin = visit.admin();
    let (cluster, metadata, quorum, moves) = tokio::join!(
        admin.describe_cluster(),
        admin.client().refresh(None, false),
        admin.describe_quorum(),
        admin.list_reassignments()
    );
    let quorum = visit.optional("metadata quorum", quorum).as_ref().map(Quorum::from);
    let moves = visit.optional("moves", moves).unwrap_or_default();
    Ok((brokers(visit, &cluster?, &*metadata?, quorum.as_ref(), moves.iter()), quorum))
}

/// Sorted by id.
pub(super) fn brokers<'a>(
    visit: &Visit,
    cluster: &DescribeClusterResponse,
    metadata: &Metadata,
    quorum: Option<&Quorum>,
    moves: impl Iterator<Item = &'a Reassignment>,
) -> Vec<Broker> {
    let registered = cluster.brokers.iter().map(|it| Broker {
        id: BrokerId(it.broker_id.0),
        address: visit
            .node
            .host
            .client_address(BrokerId(it.broker_id.0))
            .unwrap_or_else(|| Address::new(it.host.to_string(), u16::try_from(it.port).unwrap_or(0)))
            .to_string(),
        zone: it.rack.as_ref().map(ToString::to_string),
        is_down: it.is_fenced,
        leaders: 0,
        replicas: 0,
        behind: 0,
        role: quorum
            .and_then(|quorum| quorum.members.iter().find(|member| member.node == it.broker_id.0))
            .map(|it| it.role),
    });
    let mut brokers = registered.map(|broker| (broker.id, broker)).into_map();
    for partition in metadata.topics.values().flat_map(|topic| topic.partitions.values()) {
        for id in &partition.replicas {
            let Some(broker) = brokers.get_mut(id) else { continue };
            broker.replicas += 1;
            broker.leaders += usize::from(partition.leader == Some(*id) && !broker.is_down);
            broker.behind += usize::from(!partition.isr.contains(id));
        }
    }
    for Reassignment { partition, adding, .. } in moves {
        let Some(partition) = metadata.partition(&partition.topic, partition.partition) else { continue };
        for id in adding.iter().filter(|id| partition.replicas.contains(id) && !partition.isr.contains(id)) {
            brokers.entry(*id).and_modify(|broker| broker.behind = broker.behind.saturating_sub(1));
        }
    }
    brokers.into_values().collect()
}

impl Broker {
    pub(super) fn state(&self) -> Html {
        if self.is_down {
            parts::badge(Tone::Bad, "down")
        } else if self.behind > 0 {
            parts::badge(Tone::Warning, &format!("{} behind", figures::counted(self.behind, "replica")))
        } else {
            parts::badge(Tone::Good, "in service")
        }
    }

    pub(super) fn is_controller(&self) -> bool {
        self.role == Some("leader")
    }

    pub(super) fn role(&self) -> &'static str {
        if self.is_controller() { "active controller" } else { self.role.unwrap_or(figures::NONE) }
    }
}

/// A broker's `label`, as a link if the user may open its page.
pub(crate) fn link(visit: &Visit, id: BrokerId, label: &str) -> Html {
    let may_open = visit.caller.may(Operation::Describe, Resource::Cluster);
    html! { @if may_open { a href=(visit.link("brokers").join(id)) { (label) } } @else { (label) } }
}

/// A bar for the fullest disk of these directories.
pub(super) fn fullest<'a>(dirs: impl IntoIterator<Item = &'a LogDir>) -> Option<Html> {
    let spaces = dirs.into_iter().filter_map(|dir| dir.space).filter(|(total, _)| *total > 0);
    let used = spaces.map(|(total, free)| 1.0 - free as f64 / total as f64).reduce(f64::max)?;
    let tone = if used < NEARLY_FULL { Tone::Plain } else { Tone::Warning };
    Some(html! { (parts::meter(tone, used)) " " ((used * 100.0).round() as u8) " %" })
}
