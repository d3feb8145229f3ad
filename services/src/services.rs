//! Puts the services of a node together, and divides the paths of the web listener among them.

use std::io;
use std::sync::Arc;

use crate::console::Console;
use crate::host::{Host, WebListener};
use crate::registry::Registry;
use crate::rest::Rest;
use crate::threads::Threads;
use crate::validation::Validator;
use crate::web::{Body, Refusal, Request, Response, Routes, Server};

/// The services of one node. Dropping it ends their threads.
pub struct Services {
    threads: Threads,
    registry: Arc<Registry>,
    rest: Arc<Rest>,
    console: Arc<Console>,
    server: Option<Server>,
}

impl Services {
    /// Starts nothing: each service begins its work at its first use.
    pub fn new(host: Arc<dyn Host>) -> Self {
        let registry = Registry::new(host.clone());
        let console = Console::new(host.clone(), registry.clone());
        Self { threads: Threads::default(), rest: Rest::new(host, registry.clone()), console, registry, server: None }
    }

    /// Makes the check of records for the broker.
    pub fn validator(&self) -> Arc<dyn weir_client::validator::Validator> {
        Arc::new(Validator::new(self.registry.clone(), self.threads.clone()))
    }

    /// Serves `listener`, and returns its URL. The caller's runtime accepts the connections.
    pub fn listen(&mut self, listener: WebListener) -> io::Result<&str> {
        let paths = Paths { rest: self.rest.clone(), console: self.console.clone(), registry: self.registry.clone() };
        Ok(self.server.insert(Server::start(listener, paths, self.threads.clone())?).url())
    }

    /// Closes the web listener, and gives the requests in progress a moment to end.
    pub async fn close_listener(&mut self) {
        if let Some(server) = self.server.take() {
            server.stop().await;
        }
    }
}

impl Drop for Services {
    fn drop(&mut self) {
        self.threads.stop();
    }
}

/// The registry is at the root, and so gets every path that no other service has.
struct Paths {
    rest: Arc<Rest>,
    console: Arc<Console>,
    registry: Arc<Registry>,
}

impl Routes for Paths {
    async fn answer(&self, request: &Request, body: Body) -> Result<Response, Refusal> {
        let segments = request.segments()?;
        let path: Vec<&str> = segments.iter().map(AsRef::as_ref).collect();
        Ok(if path.first().is_some_and(|first| Rest::serves(first)) {
            Box::pin(self.rest.answer(request, &path, body)).await
        } else if let ["console", rest @ ..] = &*path {
            Box::pin(self.console.answer(request, rest, body)).await
        } else {
            Box::pin(self.registry.answer(request, &path, body)).await
        })
    }

    fn refusal_type(&self, path: &str) -> &'static str {
        if path.split('/').nth(1).is_some_and(Rest::serves) {
            "application/json"
        } else {
            "application/vnd.schemaregistry.v1+json"
        }
    }
}
