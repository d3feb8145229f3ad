//! The links of `weir console`. A ticket is `BROKER.RANDOM`, and lives only in the memory of that broker. So it works once in
//! the whole cluster.

use std::net::IpAddr;
use std::sync::OnceLock;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use weir_client::Address;
use weir_client::host::ConsoleMode;
use weir_client::http::Url;
use weir_private::sign_in::Grant;
use weir_protocol::ids::BrokerId;
use weir_protocol::sasl::Secret;

const LIFETIME: Duration = Duration::from_secs(60);
/// The most unused tickets. A further one is refused.
const MAX_TICKETS: usize = 1024;
/// The same for one user, who must not take the room of all others.
const MAX_TICKETS_PER_USER: usize = 16;

/// The links of one broker.
#[derive(Default)]
pub struct Links {
    /// Set before the first request, if the broker has a web listener.
    pub site: OnceLock<Site>,
    tickets: Mutex<Vec<(Instant, Ticket)>>,
}

/// The web listener of this broker, with its console.
pub struct Site {
    pub mode: ConsoleMode,
    /// The Kafka listener whose users it has.
    pub listener: String,
    pub public_url: Option<Url>,
    pub uses_tls: bool,
    /// `None` if the web listener is bound to all addresses.
    pub host: Option<String>,
    pub port: u16,
    pub is_on_loopback: bool,
}

impl Site {
    /// The address of the overview, for a client that knows this broker as `known_host`.
    pub fn url(&self, known_host: &str) -> String {
        if let Some(public) = &self.public_url {
            return format!("{}/console", public.as_str().trim_end_matches('/'));
        }
        format!("{}/console", self.origin(known_host))
    }

    /// The URL of the listener itself, without any proxy before it.
    pub fn origin(&self, known_host: &str) -> String {
        let address = Address::new(self.host.as_deref().unwrap_or(known_host), self.port);
        format!("{}://{address}", if self.uses_tls { "https" } else { "http" })
    }

    /// Whether the origin means this machine to a client at `peer` that has reached the address `local`.
    pub fn is_open_to(&self, peer: IpAddr, local: IpAddr) -> bool {
        !self.is_on_loopback || peer.to_canonical().is_loopback() || peer == local
    }
}

pub struct Ticket {
    pub text: Secret,
    pub grant: Grant,
    /// The user's key when the link was made. The ticket ends with it, as a session does.
    pub key: Secret,
}

impl Links {
    /// Returns false if there is no room for it.
    pub fn keep(&self, ticket: Ticket, now: Instant) -> bool {
        let mut tickets = self.tickets.lock();
        tickets.retain(|(end, _)| now < *end);
        let of_user = tickets.iter().filter(|(_, it)| it.grant.user == ticket.grant.user).count();
        let has_room = tickets.len() < MAX_TICKETS && of_user < MAX_TICKETS_PER_USER;
        tickets.extend(has_room.then_some((now + LIFETIME, ticket)));
        has_room
    }

    pub fn take(&self, text: &Secret, now: Instant) -> Option<Ticket> {
        let mut tickets = self.tickets.lock();
        let place = tickets.iter().position(|(end, it)| now < *end && it.text == *text)?;
        Some(tickets.swap_remove(place).1)
    }
}

pub fn ticket_text(issuer: BrokerId, random: [u8; 16]) -> String {
    format!("{issuer}.{:032x}", u128::from_be_bytes(random))
}

pub fn issuer_of(text: &str) -> Option<BrokerId> {
    text.split_once('.')?.0.parse().ok().map(BrokerId)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ticket(user: &str) -> Ticket {
        Ticket {
            text: Secret::new(user),
            grant: Grant { user: user.to_owned(), expires_ms: None, certificate: None },
            key: Secret::new(""),
        }
    }

    #[test]
    fn a_loopback_address_is_told_only_to_clients_of_the_same_machine() {
        let is_open = |is_on_loopback, peer: &str| {
            let (mode, listener) = (ConsoleMode::Off, String::new());
            let site = Site { mode, listener, public_url: None, uses_tls: false, host: None, port: 1, is_on_loopback };
            site.is_open_to(peer.parse().unwrap(), "192.0.2.1".parse().unwrap())
        };
        assert_eq!(["127.0.0.1", "192.0.2.1", "192.0.2.2"].map(|peer| is_open(true, peer)), [true, true, false]);
        assert!(is_open(false, "192.0.2.2"));
    }

    #[test]
    fn a_ticket_works_once_and_for_a_minute() {
        let (links, start) = (Links::default(), Instant::now());
        assert!(links.keep(ticket("ann"), start) && links.keep(ticket("bob"), start));
        let works = |(text, seconds)| links.take(&Secret::new(text), start + Duration::from_secs(seconds)).is_some();
        assert_eq!([("eve", 0), ("ann", 59), ("ann", 59), ("bob", 60)].map(works), [false, true, false, false]);
    }

    #[test]
    fn one_user_leaves_room_for_others_and_old_tickets_make_way() {
        let (links, start) = (Links::default(), Instant::now());
        assert_eq!((0..MAX_TICKETS).filter(|_| links.keep(ticket("ann"), start)).count(), MAX_TICKETS_PER_USER);
        let others = (0..MAX_TICKETS).filter(|user| links.keep(ticket(&user.to_string()), start));
        assert_eq!(others.count(), MAX_TICKETS - MAX_TICKETS_PER_USER);
        assert!(links.keep(ticket("ann"), start + LIFETIME));
    }
}
