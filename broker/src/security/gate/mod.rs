//! Leads a connection through its SASL login before any request reaches the APIs (Kafka's `SaslServerAuthenticator`).
//!
//! | state | ApiVersions | SaslHandshake | SaslAuthenticate | any other request |
//! |---|---|---|---|---|
//! | no handshake yet | passes a few times, then closes | begins the exchange | closes | closes |
//! | exchanging | fails the login | fails the login | next message | fails the login |
//! | logged in | passes | begins again if the session is limited; else passes | passes | passes; closes once the session has expired |
//!
//! The APIs answer the SASL requests that pass with ILLEGAL_SASL_STATE. After SaslHandshake version 0, the messages are
//! bare frames. A failed login is answered after `connection.failed.authentication.delay.ms`, and closes the connection.

mod out_of_turn;

use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use tokio::time::{Instant, sleep, sleep_until};
use weir_controller::image::MetadataImage;
use weir_protocol::api::ApiKey;
use weir_protocol::clock::now_ms;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::{
    Encodable, HeaderVersion, RequestKind, SaslAuthenticateResponse, SaslHandshakeResponse, StrBytes,
};
use weir_protocol::request::{self, RequestHeader};
use weir_protocol::response;
use weir_protocol::sasl::Mechanism;

use crate::net::{Chunk, Connection, ConnectionContext, Dispatch, Frame, Handler, Response, Revocation};
use crate::security::audit::{Event, Kind};
use crate::security::refusals::{Fault, Incident};
use crate::security::revocation::Basis;
use crate::security::sasl::{Attempt, Exchange, Identity, ListenerLogins, Refusal, Step};
use crate::security::{Expiry, Principal, Progress, Security, Session, WithSession};

/// The most ApiVersions requests before a login. Kafka answers one, after any number that it refuses; this leaves a client
/// room to try each version.
const MAX_API_VERSIONS: u8 = 8;
/// The least time between two renewals of a session, as in Kafka.
const MIN_RENEWAL_INTERVAL: Duration = Duration::from_secs(1);
/// The longest time from a handshake to its last message. A credential is looked up once, at the first.
const MAX_EXCHANGE: Duration = Duration::from_secs(30);
/// The longest session that is limited.
const MAX_SESSION: Duration = Duration::from_secs(10 * 365 * 24 * 3600);

/// A handler that can stand behind a [`Gate`].
pub(crate) trait Gated: Handler<State: WithSession> {
    /// The current metadata; `None` while the node has not read it.
    fn image(&self) -> Option<Arc<MetadataImage>>;
}

/// The handler of a network: logins first, then `inner`.
pub(crate) struct Gate<H> {
    pub(crate) inner: H,
    pub(crate) security: Arc<Security>,
}

impl<H: Gated> Handler for Gate<H> {
    type State = H::State;

    fn connected(&self, context: &ConnectionContext) -> H::State {
        let state = self.inner.connected(context);
        if self.has_logged_in(&state) && context.certificate_name.is_some() {
            note_login(&self.security, context, "TLS", Ok(state.session().principal()));
        }
        state
    }

    fn has_logged_in(&self, state: &H::State) -> bool {
        !state.session().awaits_login()
    }

    fn revocation(&self, connection: &Rc<Connection<H::State>>) -> Option<Revocation> {
        let (revocations, connection) = (self.security.revocations.clone(), connection.clone());
        Some(Box::pin(async move {
            let session = connection.state.session();
            let reason = revocations.await_end(session).await;
            let (listener, user) = (&*connection.listener, session.login_name());
            tracing::info!(listener, peer = %connection.peer_address, user, reason, "closed");
        }))
    }

    fn answers_after_revocation(&self, state: &H::State) -> bool {
        !state.session().has_fetched.get()
    }

    fn is_producer(&self, state: &H::State) -> bool {
        self.inner.is_producer(state)
    }

    fn dispatch(&self, connection: &Rc<Connection<H::State>>, mut frame: Frame) -> Dispatch {
        let progress = &connection.state.session().progress;
        if matches!(*progress.borrow(), Progress::LoggedIn(None)) {
            return self.inner.dispatch(connection, frame);
        }
        let key = frame.as_slice().first_chunk().map(|key| i16::from_be_bytes(*key));
        let is = |api: ApiKey| key == Some(api as i16);
        match progress.replace(Progress::Stopped) {
            Progress::AwaitsHandshake { .. } if is(ApiKey::SaslHandshake) => {
                self.handshake(connection, &mut frame, None)
            }
            Progress::LoggedIn(Some(expiry))
                if is(ApiKey::SaslHandshake) && expiry.renewable_from <= Instant::now() =>
            {
                self.handshake(connection, &mut frame, Some(expiry.mechanism))
            }
            Progress::LoggedIn(Some(expiry)) if expiry.at <= Instant::now() => {
                close(connection, "its session has expired, and the client did not log in again")
            }
            Progress::AwaitsHandshake { .. } if !is(ApiKey::ApiVersions) => {
                close(connection, "a client without SASL on a listener that needs it")
            }
            Progress::AwaitsHandshake { api_versions: MAX_API_VERSIONS.. } => {
                close(connection, "the client repeats ApiVersions and does not log in")
            }
            Progress::AwaitsHandshake { api_versions } => {
                progress.replace(Progress::AwaitsHandshake { api_versions: api_versions + 1 });
                self.inner.dispatch(connection, frame)
            }
            passes @ Progress::LoggedIn(_) => {
                progress.replace(passes);
                self.inner.dispatch(connection, frame)
            }
            Progress::Exchanging { began, .. } if began.elapsed() > MAX_EXCHANGE => {
                close(connection, "its login took too long")
            }
            Progress::Exchanging { exchange, is_bare: true, began } => {
                self.step(connection, (exchange, began), None, frame.as_slice())
            }
            Progress::Exchanging { exchange, is_bare: false, began } => {
                match decode(&mut frame, ApiKey::SaslAuthenticate) {
                    Some((header, RequestKind::SaslAuthenticate(request))) => {
                        self.step(connection, (exchange, began), Some(header), &request.auth_bytes)
                    }
                    _ => {
                        let other = Refusal::new("the client sent another request in the middle of its login");
                        let refusal = exchange.pending_refusal().unwrap_or(&other);
                        note_login(&self.security, connection, exchange.mechanism.name(), Err(refusal));
                        self.fail(
                            connection,
                            out_of_turn::answer(frame.share()).map_or_else(Response::close, Response::from),
                        )
                    }
                }
            }
            Progress::Stopped => Dispatch::Close,
        }
    }

    fn turn_ended(&self, connection: &Connection<H::State>, began: std::time::Instant) {
        self.inner.turn_ended(connection, began);
    }

    fn disconnected(&self, connection: &Connection<H::State>) {
        if let Progress::Exchanging { exchange, .. } = &*connection.state.session().progress.borrow()
            && let Some(refusal) = exchange.pending_refusal()
        {
            note_login(&self.security, connection, exchange.mechanism.name(), Err(refusal));
        }
        self.inner.disconnected(connection);
    }

    fn shutting_down(&self) {
        self.inner.shutting_down();
    }
}

impl<H: Gated> Gate<H> {
    /// Answers SaslHandshake. A client that logs in again must use its `earlier` mechanism.
    fn handshake(
        &self,
        connection: &Rc<Connection<H::State>>,
        frame: &mut Frame,
        earlier: Option<Mechanism>,
    ) -> Dispatch {
        let listener = self.security.logins.listeners.get(&*connection.listener);
        let (Some((header, RequestKind::SaslHandshake(request))), Some(listener)) =
            (decode(frame, ApiKey::SaslHandshake), listener)
        else {
            return close(connection, "the client's SaslHandshake cannot be read");
        };
        let offered = listener.mechanisms.iter().map(|(mechanism, _)| StrBytes::from_static_str(mechanism.name()));
        let response = SaslHandshakeResponse::default().with_mechanisms(offered.collect());
        let chosen = Mechanism::from_name(&request.mechanism).filter(|chosen| listener.offers(*chosen));
        if let Some(mechanism) = chosen.filter(|chosen| earlier.is_none_or(|earlier| earlier == *chosen)) {
            let (exchange, is_bare) = (Box::new(Exchange::new(mechanism)), header.api_version == 0);
            connection.state.session().progress.replace(Progress::Exchanging {
                exchange,
                is_bare,
                began: Instant::now(),
            });
            return Dispatch::Ready(encode(&header, &response));
        }
        let reason = match (chosen, &*request.mechanism) {
            (Some(_), _) => "the client logs in again with another mechanism",
            (None, "GSSAPI") => {
                "Kerberos is not supported: the client needs sasl.mechanism set to one of sasl.enabled.mechanisms"
            }
            (None, "") => "the client names no mechanism, as a `weir` command without a login does",
            (None, _) => "the client's mechanism is not in sasl.enabled.mechanisms",
        };
        let named = Mechanism::from_name(&request.mechanism).map_or("SASL", Mechanism::name);
        note_login(&self.security, connection, named, Err(&Refusal::new(reason)));
        self.fail(connection, encode(&header, &response.with_error_code(ErrorCode::UnsupportedSaslMechanism.code())))
    }

    /// Sends `response` after the delay of a failed login, and closes the connection.
    fn fail(&self, connection: &Rc<Connection<H::State>>, response: Response) -> Dispatch {
        let (hold, delay) = (connection.hold_later_requests(), self.security.logins.failure_delay);
        Dispatch::Waiting(Box::pin(async move {
            sleep(delay).await;
            drop(hold);
            response.then_close()
        }))
    }

    /// Answers one message of an exchange. It has no `header` if it came as a bare frame.
    fn step(
        &self,
        connection: &Rc<Connection<H::State>>,
        (mut exchange, began): (Box<Exchange>, Instant),
        header: Option<RequestHeader>,
        message: &[u8],
    ) -> Dispatch {
        // Nothing that waits keeps the frame, which may be large.
        let message = (message.len() <= exchange.max_message_bytes()).then(|| message.to_vec());
        let header = header.map(|header| RequestHeader { client_id: None, ..header });
        // The delay counts from here, so that the time of the check does not show in it.
        let refuse_at = Instant::now() + self.security.logins.failure_delay;
        let (security, image, connection) = (self.security.clone(), self.inner.image(), connection.clone());
        let hold = connection.hold_later_requests();
        Dispatch::Waiting(Box::pin(async move {
            let (_hold, logins, mechanism) = (hold, &security.logins, exchange.mechanism);
            let Some(listener) = logins.listeners.get(&*connection.listener) else { return Response::close() };
            let (listener_name, local_address) = (&*connection.listener, connection.local_address.ip());
            let attempt =
                Attempt { logins, listener, listener_name, local_address, image: image.as_deref(), now_ms: now_ms() };
            let session = connection.state.session();
            let is_renewal = !session.awaits_login();
            let step = match message {
                Some(message) => exchange.step(&attempt, &message).await,
                None => Err(Refusal::new(format!("the message has more than {} bytes", exchange.max_message_bytes()))),
            };
            let outcome = match step {
                Ok(Step::Continue(answer)) => {
                    session.progress.replace(Progress::Exchanging { exchange, is_bare: header.is_none(), began });
                    Ok((answer, None))
                }
                Ok(Step::Done(answer, identity)) => log_in(session, listener, mechanism, &identity).map(|lifetime| {
                    note_login(&security, &connection, mechanism.name(), Ok(session.principal()));
                    (answer, lifetime)
                }),
                Err(refusal) => Err(refusal),
            };
            match outcome {
                Ok((answer, lifetime)) => accepted(header.as_ref(), answer.into(), lifetime),
                Err(refusal) => {
                    note_login(&security, &connection, mechanism.name(), Err(&refusal));
                    sleep_until(refuse_at).await;
                    header.map_or_else(Response::close, |header| refused(&header, refusal, mechanism, is_renewal))
                }
            }
        }))
    }
}

/// Gives the session its principal. Returns its lifetime, if it is limited.
fn log_in(
    session: &Session,
    listener: &ListenerLogins,
    mechanism: Mechanism,
    identity: &Identity,
) -> Result<Option<Duration>, Refusal> {
    let configured =
        listener.mechanisms.iter().find(|(offered, _)| *offered == mechanism).and_then(|(_, limit)| *limit);
    let of_token =
        identity.expires_ms.map(|at| Duration::from_millis(at.saturating_sub(now_ms()).max(1).unsigned_abs()));
    let lifetime = configured.into_iter().chain(of_token).min().map(|lifetime| lifetime.min(MAX_SESSION));
    let now = Instant::now();
    let renewable_from = if session.awaits_login() { now } else { now + MIN_RENEWAL_INTERVAL };
    let expiry = lifetime.map(|lifetime| Expiry { at: now + lifetime, renewable_from, mechanism });
    if session.log_in(&Principal::user(&identity.user), identity.is_by_delegation_token, expiry) {
        session.basis.replace(Basis::of(identity));
        session.renewed.notify_waiters();
        return Ok(lifetime);
    }
    let (before, after) = (session.principal().name(), &identity.user);
    let told = format!("Cannot change principals during re-authentication from User.{before}: User.{after}");
    Err(Refusal::new("the client logs in again as another user").telling(told))
}

fn accepted(header: Option<&RequestHeader>, answer: Bytes, session: Option<Duration>) -> Response {
    let Some(header) = header else {
        let length = Bytes::copy_from_slice(&(answer.len() as u32).to_be_bytes());
        return [length, answer].into_iter().filter(|bytes| !bytes.is_empty()).map(Chunk::Bytes).collect();
    };
    // Version 0 has no field for the lifetime. Such a client is disconnected when the session has expired.
    let lifetime_ms = session.filter(|_| header.api_version > 0).map_or(0, |lifetime| lifetime.as_millis() as i64);
    let response = SaslAuthenticateResponse::default().with_auth_bytes(answer);
    encode(header, &response.with_session_lifetime_ms(lifetime_ms))
}

fn refused(header: &RequestHeader, refusal: Refusal, mechanism: Mechanism, is_renewal: bool) -> Response {
    let during = if is_renewal { "re-authentication" } else { "authentication" };
    let general =
        || format!("Authentication failed during {during} due to invalid credentials with SASL mechanism {mechanism}");
    let response = SaslAuthenticateResponse::default()
        .with_error_code(ErrorCode::SaslAuthenticationFailed.code())
        .with_error_message(Some(StrBytes::from_string(refusal.told.unwrap_or_else(general))));
    encode(header, &response).then_close()
}

/// Counts a login, and tells the log and the audit log of it.
pub fn note_login(
    security: &Security,
    connection: &ConnectionContext,
    via: &str,
    outcome: Result<&Principal, &Refusal>,
) {
    let (listener, peer) = (&*connection.listener, connection.peer_address);
    let claimed = outcome.err().and_then(|refusal| refusal.user.as_deref()).map(Principal::user);
    let counter = match outcome {
        Ok(_) => &security.counters.logins,
        Err(Refusal { reason, user, .. }) => {
            tracing::info!(listener, %peer, mechanism = via, user = user.as_deref(), reason, "login failed");
            let incident =
                Incident { user: user.as_deref(), client_id: None, host: peer.ip(), fault: Fault::Login { reason } };
            security.refusals.note(incident, format_args!("{via}"), now_ms());
            &security.counters.failed_logins
        }
    };
    counter.fetch_add(1, Ordering::Relaxed);
    let event = Event {
        is_allowed: outcome.is_ok(),
        principal: outcome.ok().or(claimed.as_ref()).map(Principal::as_str),
        client: Some(peer),
        listener: Some(listener),
        via: Some(via),
        detail: outcome.err().map(|refusal| refusal.reason.as_str()),
        ..Event::default()
    };
    security.audit.record(Kind::Login, &event);
}

fn close(connection: &ConnectionContext, reason: &str) -> Dispatch {
    tracing::info!(listener = &*connection.listener, peer = %connection.peer_address, reason, "closed");
    Dispatch::Close
}

/// Decodes a request if it is one of `api`.
fn decode(frame: &mut Frame, api: ApiKey) -> Option<(RequestHeader, RequestKind)> {
    let mut bytes = frame.share();
    let header = request::decode_header(&mut bytes).ok().filter(|header| header.api_key == api)?;
    let body = request::decode_body(&header, &mut bytes).ok()?;
    Some((header, body))
}

fn encode<M: Encodable + HeaderVersion>(header: &RequestHeader, message: &M) -> Response {
    response::encode_message(header, message).map_or_else(|_| Response::close(), Response::from)
}
