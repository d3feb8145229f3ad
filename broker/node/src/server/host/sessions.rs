//! Turns a password, an OAuth code or a ticket into a session of the console, and a cookie into its user.

use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use tokio::time::Instant;
use weir_broker::console::sign_in::cookie::{Cookie, Lifetimes};
use weir_broker::console::sign_in::key::{Owner, current, obtain};
use weir_broker::console::sign_in::links::issuer_of;
use weir_broker::console::sign_in::provider::Provider;
use weir_broker::console::sign_in::voucher::Signer;
use weir_broker::console::sign_in::{certificate, notes};
use weir_broker::peers::Purpose;
use weir_broker::security::Principal;
use weir_broker::security::audit::{Event, Kind};
use weir_broker::security::sasl::{Identity, Refusal, Scheme};
use weir_client::Client;
use weir_client::host::{CONSOLE_CLIENT_ID, Caller, HTTP_CLIENT_ID, Peer, Proof, Resumed, Sessions, SignInError};
use weir_config::key;
use weir_config::web::LISTENER;
use weir_controller::decide::NoteSessionRequest;
use weir_private::sign_in::{Answer, Grant, SignIn};
use weir_private::{Outcome, Question};
use weir_protocol::clock::now_ms;
use weir_protocol::ids::BrokerId;
use weir_protocol::sasl::{ScramMechanism, Secret};

use super::entrance::WebEntrance;
use super::visitor::{Validity, Visitor};

/// Time for the answer of the broker that has made a link.
const REDEEM_TIMEOUT: Duration = Duration::from_secs(10);
const WRONG_PASSWORD: &str = "The user or the password is wrong.";
const NOT_OFFERED: &str = "This node does not offer that way to sign in.";

pub(super) struct WebSessions {
    entrance: Arc<WebEntrance>,
    provider: Option<Provider>,
    lifetimes: Lifetimes,
    signer: Signer,
    /// All tickets share its connections, because posting one needs no login.
    client: Client,
}

/// A failed sign-in, as the operator and as the user learn of it.
struct Failure {
    logged: Refusal,
    told: SignInError,
}

impl From<SignInError> for Failure {
    fn from(told: SignInError) -> Self {
        let (SignInError::Refused(reason) | SignInError::Unavailable(reason)) = &told;
        Self { logged: Refusal::new(reason), told }
    }
}

fn refused(told: &str) -> SignInError {
    SignInError::Refused(told.to_owned())
}

impl WebSessions {
    pub(super) fn new(entrance: Arc<WebEntrance>, provider: Option<Provider>) -> Self {
        let settings = &entrance.host.node.settings;
        let lifetimes = Lifetimes {
            idle_ms: settings.number(key!("console.session.idle.ms")),
            max_age_ms: settings.number(key!("console.session.max.age.ms")),
        };
        Self {
            client: entrance.host.clients.of_node(Purpose::Service),
            entrance,
            provider,
            lifetimes,
            signer: Signer::default(),
        }
    }

    /// Returns the user and the cookie.
    async fn sign_in(&self, peer: &Peer, proof: Proof<'_>) -> Result<(String, String), Failure> {
        let (node, is_by_link) = (&self.entrance.host.node, matches!(proof, Proof::Ticket(_)));
        let image = node.image();
        let attempt = self.entrance.attempt(peer, &image).ok_or_else(|| refused(NOT_OFFERED));
        let mut certificate = None;
        let identity = match proof {
            Proof::Password { user, password } => {
                let checked = attempt?.check_password(user, password).await;
                checked.map_err(|logged| Failure { logged, told: refused(WRONG_PASSWORD) })?
            }
            Proof::Code { code, verifier, redirect_uri } => {
                let provider = self.provider.as_ref().ok_or_else(|| refused(NOT_OFFERED))?;
                let token = provider.token(code, verifier, redirect_uri).await?;
                Scheme::Bearer.check(&attempt?, &token).await.map_err(|logged| Failure {
                    told: refused(&format!("The cluster does not accept the provider's token: {}.", logged.reason)),
                    logged,
                })?
            }
            Proof::Ticket(ticket) => {
                let grant = self.redeem(ticket).await?;
                certificate = grant.certificate;
                Identity { expires_ms: grant.expires_ms, ..Identity::of(grant.user) }
            }
        };
        let cookie = Cookie {
            is_by_link,
            expires_ms: identity.expires_ms,
            certificate,
            ..Cookie::new(&identity.user, now_ms())
        };
        let key =
            obtain(node, owner(&self.entrance, &cookie)).await.map_err(|it| SignInError::Unavailable(it.message))?;
        // The key must not follow from a password that was set while the former one was being checked.
        if !Validity::of(&identity, &image).holds(node, &identity.user) || is_revoked(&self.entrance, &cookie) {
            return Err(refused("The credentials have just changed or expired. Sign in again.").into());
        }
        Ok((identity.user, self.signer.issue(node, cookie, &key).await))
    }

    /// The content of a cookie or a token that a broker has issued, and its key.
    fn verify(&self, text: &str, key_of: impl FnOnce(&Cookie) -> Option<Secret>) -> Option<(Cookie, Secret)> {
        Cookie::verify(text, key_of).filter(|(cookie, key)| self.signer.accepts(&self.entrance.host.node, cookie, key))
    }

    async fn redeem(&self, ticket: &str) -> Result<Grant, SignInError> {
        let used = || refused("This link is used up or older than a minute. Run weir console for a new one.");
        let issuer = issuer_of(ticket).filter(|id| self.entrance.host.node.image().is_active(*id)).ok_or_else(used)?;
        match self.ask(issuer, &SignIn::Redeem(ticket.to_owned())).await {
            Ok(Answer::Redeemed(Some(grant))) => Ok(grant),
            Ok(_) => Err(used()),
            Err(error) => {
                tracing::info!(%issuer, %error, "a broker did not confirm its link to the console");
                Err(SignInError::Unavailable(
                    "The broker that made this link does not answer. Run weir console again.".into(),
                ))
            }
        }
    }

    async fn ask(&self, broker: BrokerId, question: &SignIn) -> Result<Answer, Box<dyn Error + Send + Sync>> {
        self.client.refresh(Some(&[]), false).await?;
        let (body, connection) = (serde_json::to_vec(question)?, self.client.connection(broker).await?);
        let answer = connection.call_private(SignIn::API, SignIn::VERSION, &body, REDEEM_TIMEOUT).await?;
        Ok(serde_json::from_slice::<Outcome<SignIn>>(&answer)??)
    }
}

impl Sessions for WebSessions {
    fn begin<'a>(&'a self, peer: &'a Peer, proof: Proof<'a>) -> BoxFuture<'a, Result<String, SignInError>> {
        let via = match proof {
            Proof::Password { .. } => "ConsolePassword",
            Proof::Code { .. } => "ConsoleOAuth",
            Proof::Ticket(_) => "ConsoleLink",
        };
        Box::pin(async move {
            let began = Instant::now();
            let outcome = self.sign_in(peer, proof).await;
            let user = outcome.as_ref().map(|(user, _)| user.as_str()).map_err(|failure| &failure.logged);
            self.entrance.conclude(peer, via, began, user).await;
            outcome.map(|(_, cookie)| cookie).map_err(|failure| failure.told)
        })
    }

    fn resume(&self, peer: &Peer, text: &str, is_active: bool) -> Option<Resumed> {
        let (entrance, lifetimes) = (self.entrance.clone(), self.lifetimes);
        let (cookie, key) = self.verify(text, |cookie| key_of(&entrance, cookie))?;
        if now_ms() >= cookie.end_ms(lifetimes) || is_revoked(&entrance, &cookie) {
            return None;
        }
        let prolonged = cookie.renewed(lifetimes, now_ms()).filter(|_| is_active);
        let renewed = prolonged.as_ref().map(|it| it.sign(&key));
        let (user, cookie) = (cookie.user.clone(), prolonged.unwrap_or(cookie));
        let holds = move || {
            now_ms() < cookie.end_ms(lifetimes)
                && key_of(&entrance, &cookie).as_ref() == Some(&key)
                && !is_revoked(&entrance, &cookie)
        };
        let visitor =
            Visitor::new(self.entrance.host.clone(), peer, &user, CONSOLE_CLIENT_ID, Validity::While(Box::new(holds)));
        Some(Resumed { caller: Arc::new(visitor), renewed })
    }

    fn end<'a>(&'a self, text: &'a str) -> BoxFuture<'a, bool> {
        Box::pin(async move {
            // Idleness does not count here: a copy of the cookie may have been renewed.
            let Some((cookie, _)) = self.verify(text, |cookie| key_of(&self.entrance, cookie)) else { return true };
            let node = &self.entrance.host.node;
            node.image().sign_outs().contains(cookie.id())
                || notes::record(node, NoteSessionRequest::SignOut(cookie.id())).await
        })
    }

    fn catalog_token<'a>(&'a self, caller: &'a dyn Caller, life_ms: i64) -> BoxFuture<'a, Result<String, SignInError>> {
        Box::pin(async move {
            let began_ms = now_ms();
            let token = Cookie { expires_ms: Some(began_ms + life_ms), ..Cookie::new(caller.name(), began_ms) };
            let key = obtain(&self.entrance.host.node, owner(&self.entrance, &token)).await;
            let key = for_catalog(&key.map_err(|it| SignInError::Unavailable(it.message))?);
            let token = self.signer.issue(&self.entrance.host.node, token, &key).await;
            caller.is_logged_in().then_some(token).ok_or_else(|| refused(WRONG_PASSWORD))
        })
    }

    fn catalog_caller(&self, peer: &Peer, token: &str) -> Option<Arc<dyn Caller>> {
        let (token, _) = self.verify(token, |token| key_of(&self.entrance, token).map(|key| for_catalog(&key)))?;
        let validity = Validity::Until(token.expires_ms?);
        let visitor = Visitor::new(self.entrance.host.clone(), peer, &token.user, HTTP_CLIENT_ID, validity);
        visitor.is_logged_in().then(|| Arc::new(visitor) as _)
    }

    fn note(&self, caller: &dyn Caller, detail: &str) {
        let principal = Principal::user(caller.name());
        let event = Event {
            is_allowed: true,
            principal: Some(principal.as_str()),
            client: Some(caller.address()),
            listener: Some(LISTENER.name()),
            client_id: Some(CONSOLE_CLIENT_ID),
            via: Some("HTTP"),
            detail: Some(detail),
            ..Event::default()
        };
        self.entrance.host.node.security.audit.record(Kind::Console, &event);
    }
}

fn owner<'a>(entrance: &'a WebEntrance, cookie: &'a Cookie) -> Owner<'a> {
    Owner { listener: &entrance.listener, user: &cookie.user, is_by_link: cookie.is_by_link }
}

fn key_of(entrance: &WebEntrance, cookie: &Cookie) -> Option<Secret> {
    current(&entrance.host.node, owner(entrance, cookie))
}

/// Whether the user has signed out, or the certificate behind the session is no longer trusted.
fn is_revoked(entrance: &WebEntrance, cookie: &Cookie) -> bool {
    let node = &entrance.host.node;
    node.image().sign_outs().contains(cookie.id())
        || cookie.certificate.as_ref().is_some_and(|it| !certificate::is_trusted(&node.certificates, it))
}

/// Another key than that of sessions, so that a token of the catalog is no cookie of the console.
fn for_catalog(key: &Secret) -> Secret {
    ScramMechanism::Sha256.sign(key, b"catalog")
}
