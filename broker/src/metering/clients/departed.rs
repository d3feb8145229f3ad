//! The last clients that moved records and have disconnected. A job that writes for a second would otherwise never be seen.

use std::collections::VecDeque;

use weir_private::clients::Client;

/// The most clients. A further one replaces the one that left first.
const MAX_CLIENTS: usize = 128;
/// The most topics of a client in each direction. The others are added up.
const MAX_TOPICS: usize = 8;
/// Time after its last request for which a client is listed.
const SHOWN_MS: i64 = 3_600_000;

/// The clients, in the order in which they left.
#[derive(Default)]
pub struct Departed(VecDeque<Client>);

impl Departed {
    pub(crate) fn add(&mut self, mut client: Client) {
        let known = self.0.iter().rposition(|it| it.identity == client.identity);
        if let Some(earlier) = known.and_then(|at| self.0.remove(at)) {
            client.add(earlier);
        } else if self.0.len() == MAX_CLIENTS {
            self.0.pop_front();
        }
        client.writes.cut_to(MAX_TOPICS);
        client.reads.cut_to(MAX_TOPICS);
        // A copy has no spare capacity.
        self.0.push_back(client.clone());
    }

    pub fn list(&self, now_ms: i64) -> Vec<Client> {
        self.0.iter().filter(|it| now_ms - it.last_request_ms < SHOWN_MS).cloned().collect()
    }
}
