//! Finds the user of a request, and answers the requests that need none. The node checks every proof.
//!
//! | request | answer |
//! |---|---|
//! | GET, POST `sign-in` | the form; a session for a password |
//! | GET, POST `sign-in/link` | a button, so that a preview does not use the link up; a session for its ticket |
//! | GET `sign-in/oauth`, `sign-in/callback` | the way to the provider; a session for its code |
//! | POST `sign-out` | ends the session on every node, and drops the cookie |
//!
//! | file | owns |
//! |---|---|
//! | `oauth` | the state of a code flow |
//! | `screens` | the pages |

mod oauth;
mod screens;

use std::ops::ControlFlow::{self, Break, Continue};
use std::sync::Arc;

use hyper::{Method, StatusCode};
use weir_client::host::{CONSOLE_CLIENT_ID, Caller, ConsoleMode, ConsoleSetup, Proof, Resumed, SignInError};
use weir_services::web::{Body, Guest, Head, Response};

use super::link::{self, Link};
use super::problem::Problem;
use super::site::Site;
use super::ui::Page;
use super::visit::Frame;
use oauth::Flow;

/// The largest form of a client that has not signed in.
const MAX_FORM_BYTES: usize = 16 << 10;
/// Marks the requests that an open page makes by itself.
const REFRESH_HEADER: &str = "weir-refresh";
const UNRECORDED_SIGN_OUT: &str = "This browser is signed out, but a copy of its cookie would still work: the active controller \
                                   is unavailable. Later, weir console --end-sessions ends all sessions.";

/// The user of a request.
pub(super) struct Admitted {
    pub(super) caller: Arc<dyn Caller>,
    pub(super) has_session: bool,
    /// The next value of the session's cookie.
    pub(super) renewed: Option<String>,
}

/// One request whose user is not known yet.
pub(super) struct Door<'a> {
    pub(super) site: &'a Site,
    pub(super) setup: &'a ConsoleSetup,
    pub(super) guest: &'a Guest<'a>,
    pub(super) head: &'a Head,
}

impl Door<'_> {
    /// Lets the request go on to its page, or answers it.
    pub(super) async fn admit(&self, path: &[&str], body: Body) -> ControlFlow<Response, (Admitted, Body)> {
        if matches!(self.setup.mode, ConsoleMode::Off | ConsoleMode::Withheld) {
            return Break(self.show(&screens::off(self.setup.mode)));
        }
        if let ["sign-in" | "sign-out", ..] = path {
            let answer = self.answer(path, body).await;
            return Break(answer.unwrap_or_else(|problem| self.form(&self.site.home(), "", Some(problem))));
        }
        if let Some(user) = self.user().await {
            return Continue((user, body));
        }
        let next = self.site.link(path, self.head.query());
        Break(if self.head.authorization().is_some() {
            self.form(&next, "", Some(refused("The credentials in the header Authorization were rejected.")))
        } else if self.head.method() == Method::GET {
            self.site.home().join("sign-in").with("next", next).redirect()
        } else {
            self.form(&next, "", Some(refused("The session has ended, so nothing was changed. Sign in again.")))
        })
    }

    /// The cookie comes first: a proxy with a login of its own may pass its `Authorization` on.
    async fn user(&self) -> Option<Admitted> {
        if let Some(Resumed { caller, renewed }) = self.session() {
            self.guest.note_login();
            return Some(Admitted { caller, has_session: true, renewed });
        }
        let caller = self.guest.log_in(self.head, CONSOLE_CLIENT_ID).await.ok()?;
        Some(Admitted { caller, has_session: false, renewed: None })
    }

    fn session(&self) -> Option<Resumed> {
        let is_active = self.head.header(REFRESH_HEADER).is_none();
        self.setup.sessions.resume(&self.guest.peer, self.site.session.get(self.head)?, is_active)
    }

    async fn answer(&self, path: &[&str], body: Body) -> Result<Response, Problem> {
        let (method, posted) = (self.head.method(), body.read(MAX_FORM_BYTES).await?);
        let fields = if method == Method::POST { &*posted } else { self.head.query().as_bytes() };
        let field = |name: &str| form_urlencoded::parse(fields).find(|it| it.0 == name).unwrap_or_default().1;
        let next = self.site.next(&field("next"));
        Ok(match (method, path) {
            (&Method::GET, ["sign-in"]) if self.user().await.is_some() => next.redirect(),
            (&Method::GET, ["sign-in"]) => self.form(&next, "", None),
            (&Method::POST, ["sign-in"]) => {
                self.begin(Proof::Password { user: &field("user"), password: &field("password") }, &next).await
            }
            (&Method::GET, ["sign-in", "link"]) => self.show(&screens::link(&self.site.home(), &field("ticket"))),
            (&Method::POST, ["sign-in", "link"]) => self.begin(Proof::Ticket(&field("ticket")), &next).await,
            (&Method::GET, ["sign-in", "oauth"]) => self.leave_for_provider(&next)?,
            (&Method::GET, ["sign-in", "callback"]) => self.return_from_provider().await?,
            (&Method::POST, ["sign-out"]) => self.sign_out().await,
            (_, ["sign-in" | "sign-out"]) => return Err(Problem::wrong_method(method)),
            _ => return Err(Problem::not_found("The console has no page at this address.")),
        })
    }

    async fn begin(&self, proof: Proof<'_>, next: &Link) -> Response {
        let user = if let Proof::Password { user, .. } = proof { user } else { "" };
        let problem = match self.setup.sessions.begin(&self.guest.peer, proof).await {
            Ok(cookie) => {
                let mut response = next.redirect();
                self.site.session.set(&mut response, &cookie);
                return response;
            }
            Err(SignInError::Refused(message)) => refused(&message),
            Err(SignInError::Unavailable(message)) => Problem::new(StatusCode::SERVICE_UNAVAILABLE, message),
        };
        self.form(next, user, Some(problem))
    }

    fn leave_for_provider(&self, next: &Link) -> Result<Response, Problem> {
        let no_provider = || Problem::not_found("This node has no single sign-on: console.oauth.client.id is not set.");
        let (provider, flow) = (self.setup.provider.clone().ok_or_else(no_provider)?, Flow::begin(next.to_string()));
        let mut response = link::redirect(flow.address(provider, &self.redirect_uri()).as_str());
        self.site.flow.set(&mut response, &flow.cookie());
        Ok(response)
    }

    async fn return_from_provider(&self) -> Result<Response, Problem> {
        let state = self.head.parameter("state").unwrap_or_default();
        let flow = self.site.flow.get(self.head).and_then(|cookie| Flow::resume(cookie, &state));
        let flow =
            flow.ok_or_else(|| refused("This sign-in is not the last that this browser has begun. Try again."))?;
        let next = self.site.next(&flow.next);
        let mut response = if let Some(code) = &self.head.parameter("code") {
            self.begin(Proof::Code { code, verifier: &flow.verifier, redirect_uri: &self.redirect_uri() }, &next).await
        } else {
            let cause = self.head.parameter("error_description").or_else(|| self.head.parameter("error"));
            let message =
                format!("The provider did not sign you in: {}", cause.as_deref().unwrap_or("it sent no code."));
            self.form(&next, "", Some(refused(&message)))
        };
        self.site.flow.remove(&mut response);
        Ok(response)
    }

    fn redirect_uri(&self) -> String {
        format!("{}{}", self.site.origin(self.head), self.site.home().join("sign-in").join("callback"))
    }

    async fn sign_out(&self) -> Response {
        if let Some(session) = self.session() {
            self.setup.sessions.note(&*session.caller, "signed out");
        }
        let cookie = self.site.session.get(self.head).unwrap_or_default();
        let mut response = if self.setup.sessions.end(cookie).await {
            self.site.home().join("sign-in").redirect()
        } else {
            self.form(&self.site.home(), "", Some(Problem::new(StatusCode::SERVICE_UNAVAILABLE, UNRECORDED_SIGN_OUT)))
        };
        self.site.session.remove(&mut response);
        response
    }

    fn form(&self, next: &Link, user: &str, problem: Option<Problem>) -> Response {
        self.show(&screens::form(self.setup, &self.site.home(), next, user, problem))
    }

    fn show(&self, page: &Page) -> Response {
        let frame = Frame {
            home: self.site.home(),
            cluster: None,
            section: String::new(),
            closed_paths: Vec::new(),
            destructive: &[],
            user: None,
            can_sign_out: false,
            is_read_only: false,
        };
        page.response(&frame, &[])
    }
}

fn refused(message: &str) -> Problem {
    Problem::new(StatusCode::UNAUTHORIZED, message)
}
