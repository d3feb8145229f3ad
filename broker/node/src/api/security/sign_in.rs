//! Weir's own API behind `weir console`: links that sign their caller in, and the end of all sessions.
//!
//! A link needs no right, because it gives none that its caller lacks, and for no longer than the caller's login lasts.

use std::time::Instant;

use weir_broker::api::private_call::{PrivateCall, refuse_private};
use weir_broker::console::sign_in::certificate;
use weir_broker::console::sign_in::key::{self, Owner};
use weir_broker::console::sign_in::links::{Site, Ticket, ticket_text};
use weir_broker::net::Dispatch;
use weir_broker::security::{Operation, Principal};
use weir_client::host::ConsoleMode;
use weir_private::sign_in::{Answer, Grant, SignIn};
use weir_private::{Outcome, Refused};
use weir_protocol::clock::now_ms;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::sasl::{Secret, random_bytes};

pub(in crate::api) fn handle(call: PrivateCall) -> Dispatch {
    let Some(question) = call.question::<SignIn>() else { return refuse_private(&call.connection) };
    // Read now: a later request of the connection may begin another login.
    let left = call.connection.state.session.expires_at().map(|at| at - tokio::time::Instant::now());
    let expires_ms = left.map(|left| now_ms() + left.as_millis() as i64);
    Dispatch::Waiting(Box::pin(async move {
        call.answer::<SignIn>(match question {
            SignIn::Link => link(&call, expires_ms).await,
            SignIn::Redeem(ticket) => redeem(&call, &ticket),
            SignIn::EndSessions => end_sessions(&call).await,
        })
    }))
}

async fn link(call: &PrivateCall, expires_ms: Option<i64>) -> Outcome<SignIn> {
    let (site, session) = (site(call)?, &call.connection.state.session);
    let url = site.url(&call.known_host());
    if session.principal() == Principal::ANONYMOUS {
        return Ok(Answer::Link { url, user: None });
    }
    // The session would outlast a token that its owner has ended early.
    if session.is_by_delegation_token() || session.acts_for_user() {
        let message = "A delegation token gets no link: log in as its owner.";
        return Err(Refused::new(ErrorCode::DelegationTokenRequestNotAllowed, message));
    }
    let user = session.principal().name().to_owned();
    let key = key::obtain(&call.node, owner(site, &user)).await?;
    // After the key is known: it must not follow from credentials that the caller never had.
    if session.basis.borrow_mut().is_revoked(&call.node.image(), &user) {
        let message = "The password or access key of this connection is no longer valid: log in again.";
        return Err(Refused::new(ErrorCode::SaslAuthenticationFailed, message));
    }
    let grant = Grant { user: user.clone(), expires_ms, certificate: None };
    let grant = certificate::bind(grant, &call.node.certificates, &call.connection)?;
    let text = ticket_text(call.node.id, random_bytes());
    let ticket = Ticket { text: Secret::new(&text), grant, key };
    if !call.broker.console.sign_in_links.keep(ticket, Instant::now()) {
        return Err(Refused::new(
            ErrorCode::ThrottlingQuotaExceeded,
            "Too many links are unused: open one, or wait a minute.",
        ));
    }
    Ok(Answer::Link { url: format!("{url}/sign-in/link?ticket={text}"), user: Some(user) })
}

fn redeem(call: &PrivateCall, text: &str) -> Outcome<SignIn> {
    call.authorise(Operation::ClusterAction)?;
    let site = site(call)?;
    let holds = |it: &Ticket| key::current(&call.node, owner(site, &it.grant.user)).as_ref() == Some(&it.key);
    Ok(Answer::Redeemed(
        call.broker.console.sign_in_links.take(&Secret::new(text), Instant::now()).filter(holds).map(|it| it.grant),
    ))
}

async fn end_sessions(call: &PrivateCall) -> Outcome<SignIn> {
    call.authorise(Operation::Alter)
        .map_err(|code| Refused::new(code, "That needs the right Alter on the cluster."))?;
    key::replace_all(&call.node).await?;
    call.access().note_change(|| "ended all sessions of the console".to_owned());
    Ok(Answer::Ended)
}

fn site(call: &PrivateCall) -> Result<&Site, Refused> {
    let message = match call.broker.console.sign_in_links.site.get() {
        None => "It has no web listener: start it with a free address in web.listener.",
        Some(Site { mode: ConsoleMode::Off, .. }) => "Its console is off: start it with another console.mode.",
        Some(Site { mode: ConsoleMode::Withheld, .. }) => {
            "Its console is off, because other machines reach it without a login: start it with console.mode=read-write."
        }
        Some(site) => return Ok(site),
    };
    Err(Refused::new(ErrorCode::ListenerNotFound, message))
}

fn owner<'a>(site: &'a Site, user: &'a str) -> Owner<'a> {
    Owner { listener: &site.listener, user, is_by_link: true }
}
