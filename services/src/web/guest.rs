//! The client of one connection, and its login by `Authorization` or by certificate. It never reads a cookie.

use std::sync::Arc;

use hyper::StatusCode;
use parking_lot::Mutex;
use weir_protocol::sasl::Secret;

use super::places::Place;
use super::request::Head;
use super::response::Refusal;
use crate::host::{Caller, Entrance, Peer};

/// The client of one connection.
pub struct Guest<'a> {
    /// Its end of the connection.
    pub peer: Peer,
    entrance: &'a dyn Entrance,
    schemes: &'a [&'static str],
    place: &'a Place,
    login: Mutex<Option<Login>>,
}

/// The last login. A proxy sends the requests of many users over one connection, so it holds only for the same header.
struct Login {
    authorization: Option<Secret>,
    client_id: &'static str,
    caller: Arc<dyn Caller>,
}

impl<'a> Guest<'a> {
    pub(super) fn new(peer: Peer, entrance: &'a dyn Entrance, schemes: &'a [&'static str], place: &'a Place) -> Self {
        Self { peer, entrance, schemes, place, login: Mutex::default() }
    }

    /// Protects the connection from being displaced by clients without a login.
    pub fn note_login(&self) {
        self.place.note_login();
    }

    /// The sender of `head`. Its Kafka requests have `client_id`.
    pub async fn log_in(&self, head: &Head, client_id: &'static str) -> Result<Arc<dyn Caller>, Refusal> {
        let header = head.authorization();
        let authorization = header.map(Secret::new);
        if let Some(login) = &*self.login.lock()
            && login.authorization == authorization
            && login.client_id == client_id
            && login.caller.is_logged_in()
        {
            return Ok(login.caller.clone());
        }
        let Some(caller) = self.entrance.log_in(&self.peer, header, client_id).await else {
            let cause = if header.is_some() { "The credentials were rejected" } else { "This listener needs a login" };
            let remedy = match self.schemes {
                [] => "set web.security.listener.name to a listener with passwords, tokens or certificates".to_owned(),
                schemes => format!("send a Kafka user's credentials as Authorization: {}", schemes.join(" or ")),
            };
            return Err(Refusal::new(StatusCode::UNAUTHORIZED, format!("{cause}: {remedy}")));
        };
        self.note_login();
        *self.login.lock() = Some(Login { authorization, client_id, caller: caller.clone() });
        Ok(caller)
    }
}
