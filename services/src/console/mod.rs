//! The console: pages that are made on the server, by a Kafka client that acts for the user. It has no rights of its own.
//!
//! | file | owns |
//! |---|---|
//! | `link`, `problem` | addresses; the reasons for which a page cannot be shown |
//! | `visit` | one request: its user, its fields and its Kafka client |
//! | `ui` | the parts of pages |
//! | `assets` | style sheets, scripts and the icon |
//! | `pages` | one module for each section |
//! | `route`, `routes` | the table of all views and actions, with the right that each needs |

mod assets;
mod link;
mod pages;
mod problem;
mod route;
mod routes;
mod ui;
mod visit;

use std::sync::Arc;

use hyper::Method;
use hyper::header::{CONTENT_SECURITY_POLICY, HeaderValue, REFERRER_POLICY};

use crate::host::Host;
use crate::pool::Pool;
use crate::registry::Registry;
use crate::web::{Body, Request, Response};
use link::Link;
use problem::Problem;
use route::Kind;
use ui::{Page, Reply};
use visit::{Frame, Node, Visit};

/// A page loads nothing from elsewhere, has no inline script or style, and is shown in no other page.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; \
                      form-action 'self'; base-uri 'none'; frame-ancestors 'none'";

/// The service.
pub(crate) struct Console {
    node: Node,
}

impl Console {
    /// Starts nothing.
    pub(crate) fn new(host: Arc<dyn Host>, registry: Arc<Registry>) -> Arc<Self> {
        Arc::new(Self { node: Node { host, registry, pool: Pool::new() } })
    }

    /// Answers a request for `path` below `/console`.
    pub(crate) async fn answer(&self, request: &Request, path: &[&str], body: Body) -> Response {
        if let Some(asset) = assets::find(path) {
            return asset;
        }
        let frame = Frame {
            home: Link::home(""),
            section: path.first().copied().unwrap_or_default().to_owned(),
            user: Some(request.caller.name().to_owned()),
            can_sign_out: false,
            is_read_only: false,
        };
        let outcome = self.visit(&frame, request, path, body).await;
        let mut response = outcome.unwrap_or_else(|problem| Page::of_problem(&problem).response(&frame, &[]));
        response.headers_mut().insert(CONTENT_SECURITY_POLICY, HeaderValue::from_static(POLICY));
        response.headers_mut().insert(REFERRER_POLICY, HeaderValue::from_static("same-origin"));
        response
    }

    async fn visit(&self, frame: &Frame, request: &Request, path: &[&str], body: Body) -> Result<Response, Problem> {
        let (route, place) = route::find(routes::ROUTES, &frame.home, path)?;
        match (route.kind, request.method()) {
            (Kind::Action, _) if frame.is_read_only => return Err(Problem::read_only()),
            (_, &Method::GET) | (Kind::Action, &Method::POST) => {}
            (_, method) => return Err(Problem::wrong_method(method)),
        }
        route.rule.check(&*request.caller, &place)?;
        let visit = Visit::begin(self.node.clone(), frame.clone(), place, request, body).await?;
        let reply = (route.handler)(&visit).await;
        let gaps = visit.end(reply.is_ok());
        Ok(match reply.unwrap_or_else(|problem| Page::of_problem(&problem).into()) {
            Reply::Page(page) => page.response(frame, &gaps),
            Reply::Other(response) => response,
        })
    }
}
