//! `weir cluster describe`.
//!
//! A broker names itself as the controller in DescribeCluster, because every broker takes an administrator's requests.
//! Only DescribeQuorum tells which node leads the metadata quorum, so that is asked too.

use serde::Serialize;
use weir_client::Admin;
use weir_protocol::messages::DescribeClusterResponse;
use weir_protocol::messages::describe_cluster_response::DescribeClusterBroker;

use crate::error::CommandError;
use crate::output::{self, Format, numbers, words};

#[derive(Debug, Serialize)]
struct Cluster {
    cluster_id: String,
    /// The broker that administrators' requests go to.
    controller_id: Option<i32>,
    /// The node that leads the metadata quorum; null if there is none, or the cluster does not report it.
    active_controller: Option<i32>,
    /// Whether the quorum reports that it has no leader.
    #[serde(skip)]
    is_leaderless: bool,
    brokers: Vec<Broker>,
}

#[derive(Debug, Serialize)]
struct Broker {
    id: i32,
    host: String,
    port: i32,
    rack: Option<String>,
    in_service: bool,
}

pub(super) async fn run(admin: &Admin, format: Format) -> Result<(), CommandError> {
    let described = admin.describe_cluster().await;
    let described = described.map_err(|error| CommandError::client("describe the cluster", error))?;
    // Clusters of other kinds may have no quorum to report.
    let leader = admin.describe_quorum().await.ok().map(|quorum| quorum.leader_id.0);
    let cluster = Cluster::new(&described, leader);
    match format {
        Format::Json => output::print_json(&cluster),
        Format::Table => output::print(&cluster.table()),
    }
}

impl Cluster {
    /// `leader` is the quorum's answer, if there is one: a node, or a negative number for none.
    fn new(response: &DescribeClusterResponse, leader: Option<i32>) -> Self {
        let broker = |broker: &DescribeClusterBroker| Broker {
            id: broker.broker_id.0,
            host: broker.host.to_string(),
            port: broker.port,
            rack: broker.rack.as_ref().map(ToString::to_string),
            in_service: !broker.is_fenced,
        };
        let mut brokers: Vec<_> = response.brokers.iter().map(broker).collect();
        brokers.sort_by_key(|broker| broker.id);
        Self {
            cluster_id: response.cluster_id.to_string(),
            controller_id: Some(response.controller_id.0).filter(|&id| id >= 0),
            active_controller: leader.filter(|&id| id >= 0),
            is_leaderless: leader.is_some_and(|id| id < 0),
            brokers,
        }
    }

    fn table(&self) -> String {
        let columns =
            [numbers("BROKER"), words("HOST"), numbers("PORT"), words("RACK"), words("CONTROLLER"), words("STATE")];
        let controller = if self.is_leaderless { None } else { self.active_controller.or(self.controller_id) };
        let rows = self.brokers.iter().map(|broker| {
            let controller = if controller == Some(broker.id) { "yes" } else { "" };
            let rack = output::or_dash(broker.rack.as_ref());
            let state = match (self.is_leaderless, broker.in_service) {
                (true, _) => "unknown",
                (false, true) => "in service",
                (false, false) => "out of service",
            };
            let (id, port) = (broker.id.to_string(), broker.port.to_string());
            [id, broker.host.clone(), port, rack, controller.to_owned(), state.to_owned()]
        });
        let table = output::table(columns, rows);
        let id = &self.cluster_id;
        match (self.is_leaderless, self.active_controller) {
            (true, _) => format!(
                "cluster {id}\nno controller is active: no metadata can be changed, and this list may be out of date; \
                 `weir cluster quorum` shows more\n\n{table}"
            ),
            (false, Some(node)) => format!("cluster {id}, node {node} is the active controller\n\n{table}"),
            (false, None) => format!("cluster {id}\n\n{table}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use weir_protocol::messages::{BrokerId, StrBytes};

    use super::*;

    fn cluster(leader: Option<i32>) -> Cluster {
        let broker = |id, is_fenced| {
            let broker = DescribeClusterBroker::default().with_broker_id(BrokerId(id)).with_is_fenced(is_fenced);
            broker.with_host(StrBytes::from_static_str("host")).with_port(9092)
        };
        let response = DescribeClusterResponse::default()
            .with_cluster_id(StrBytes::from_static_str("id"))
            .with_controller_id(BrokerId(1))
            .with_brokers(vec![broker(2, true), broker(1, false)]);
        Cluster::new(&response, leader)
    }

    #[test]
    fn the_node_that_leads_the_quorum_is_the_controller_and_a_fenced_broker_is_shown_as_such() {
        let expected = "cluster id, node 2 is the active controller\n\n\
                        BROKER  HOST  PORT  RACK  CONTROLLER  STATE\n     \
                        1  host  9092  -                 in service\n     \
                        2  host  9092  -     yes         out of service";
        assert_eq!(cluster(Some(2)).table(), expected);
    }

    #[test]
    fn a_cluster_that_tells_of_no_quorum_has_the_controller_that_it_names() {
        let table = cluster(None).table();
        assert!(table.starts_with("cluster id\n\n") && table.contains("1  host  9092  -     yes"), "{table}");
    }

    #[test]
    fn without_a_leader_no_broker_is_said_to_be_well() {
        let table = cluster(Some(-1)).table();
        assert!(table.contains("no controller is active") && !table.contains("service"), "{table}");
        assert_eq!(table.matches("unknown").count(), 2);
    }
}
