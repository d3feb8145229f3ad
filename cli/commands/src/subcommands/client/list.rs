//! `weir client list`.

use std::time::Duration;

use clap::Args;
use weir_admin::clients::{OWN_ONLY, acks_word, clients_of_cluster};
use weir_admin::text::quantity::rough_duration;
use weir_controller::balance::Resource;
use weir_private::clients::{Client, Clients, Flows, ListClients};
use weir_protocol::clock;

use crate::connection::candidates;
use crate::error::CommandError;
use crate::output::{self, Format, numbers, or_dash, words};

#[derive(Debug, Args)]
pub(super) struct Arguments {
    /// Only clients with each of these words in their client id, user, host, library, topics or throttles.
    #[arg(value_name = "WORD")]
    words: Vec<String>,
    /// Only the writers and readers of this topic, with their rates in it.
    #[arg(long, value_name = "NAME", add = candidates::topics())]
    topic: Option<String>,
    /// Also the connections of nodes and of the console.
    #[arg(long)]
    internal: bool,
}

impl Arguments {
    pub(super) fn question(self) -> ListClients {
        let with_internal = self.internal || self.topic.is_some();
        ListClients { words: self.words, topic: self.topic, with_internal, ..ListClients::default() }
    }
}

pub(super) fn print(answers: Vec<Clients>, format: Format) -> Result<(), CommandError> {
    let Clients { clients, other_connections, is_own_only } = clients_of_cluster(answers);
    if is_own_only {
        output::remark(OWN_ONLY);
    }
    if other_connections > 0 {
        output::remark(&format!("{other_connections} connections of quieter clients are not shown; a WORD finds them"));
    }
    let columns = [
        words("CLIENT ID"),
        words("USER"),
        words("HOST"),
        words("LIBRARY"),
        numbers("CONNECTIONS"),
        numbers("AGE"),
        words("ACKS"),
        words("WRITES"),
        words("READS"),
        words("THROTTLED BY"),
    ];
    match format {
        Format::Json => output::print_json(&clients),
        Format::Table => output::print(&output::table(columns, clients.iter().map(row))),
    }
}

fn row(client: &Client) -> [String; 10] {
    let filled = |text: String| or_dash(Some(text).filter(|text| !text.is_empty()));
    let age = Duration::from_millis((clock::now_ms() - client.since_ms).max(0) as u64);
    [
        filled(client.identity.client_id.clone()),
        client.identity.user.clone(),
        client.identity.host.to_string(),
        or_dash(client.identity.library.as_ref()),
        client.connections.to_string(),
        if client.connections == 0 { "left".to_owned() } else { rough_duration(age) },
        or_dash(client.acks.map(acks_word)),
        or_dash(traffic(&client.writes)),
        or_dash(traffic(&client.reads)),
        filled(client.throttled_by.join(",")),
    ]
}

/// The rate of all topics, and the name of the busiest.
fn traffic(flows: &Flows) -> Option<String> {
    let (ranked, rate) = (flows.ranked(), Resource::DiskBytes.figure(flows.total().bytes_per_second as f64));
    Some(match &ranked.first()?.topic {
        Some(topic) => format!("{rate}/s {topic}{}", if ranked.len() > 1 { " and others" } else { "" }),
        None => format!("{rate}/s"),
    })
}
