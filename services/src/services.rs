//! Puts the services of a node together, and divides the paths of the web listener among them.

use std::io;
use std::sync::Arc;

use weir_bucket::BucketConfig;
use weir_delivery::service::Deliveries;

use crate::catalog::Catalog;
use crate::console::{Console, NewConsole};
use crate::decoding::Schemas;
use crate::delivery_schemas::DeliverySchemas;
use crate::host::{Caller, ConsoleSetup, DeliveryHost, DeliveryService, HTTP_CLIENT_ID, Host, WebListener};
use crate::local_registry::LocalRegistry;
use crate::registry::Registry;
use crate::rest::Rest;
use crate::threads::{Threads, contain_thread};
use crate::validation::Validator;
use crate::web::{self, Body, Guest, Head, Refusal, Request, Response, Routes, Server};

/// The services of one node. Dropping it ends their threads.
pub struct Services {
    threads: Threads,
    registry: Arc<Registry>,
    rest: Arc<Rest>,
    deliveries: Arc<Deliveries>,
    host: Arc<dyn Host>,
    server: Option<Server>,
}

impl Services {
    /// Starts nothing: each service begins its work at its first use.
    pub fn new(host: Arc<dyn Host>, delivery_host: Arc<dyn DeliveryHost>, bucket: Option<BucketConfig>) -> Self {
        let registry = Registry::new(host.clone());
        let schemas = Arc::new(DeliverySchemas(registry.clone()));
        Self {
            threads: Threads::default(),
            rest: Rest::new(host.clone(), registry.clone()),
            deliveries: Deliveries::new(delivery_host, schemas, bucket, contain_thread),
            host,
            registry,
            server: None,
        }
    }

    /// Makes the check of records for the broker.
    pub fn validator(&self) -> Arc<dyn weir_client::validator::Validator> {
        Arc::new(Validator::new(self.registry.clone(), self.threads.clone()))
    }

    /// Makes the source of schemas for the broker's search.
    pub fn schemas(&self) -> Arc<dyn weir_private::search::Schemas> {
        Arc::new(Schemas { registry: self.registry.clone(), threads: self.threads.clone() })
    }

    /// Opens the registry to a client in this process, with the rights of `caller`.
    pub fn local_registry(&self, caller: Arc<dyn Caller>) -> LocalRegistry {
        LocalRegistry { registry: self.registry.clone(), threads: self.threads.clone(), caller }
    }

    /// Runs this node's deliveries as soon as the cluster has any. Until then, a task of the caller's runtime waits.
    pub fn start_deliveries(&self) -> Arc<dyn DeliveryService> {
        tokio::spawn(self.deliveries.clone().watch());
        self.deliveries.clone()
    }

    /// Serves `listener`, and returns its URL. The caller's runtime accepts the connections.
    pub fn listen(
        &mut self,
        listener: WebListener,
        console: ConsoleSetup,
        new_console: NewConsole,
    ) -> io::Result<&str> {
        let catalog = Catalog::new(self.deliveries.clone(), &console);
        let console =
            new_console(self.host.clone(), self.registry.clone(), self.deliveries.clone(), &listener, console);
        let paths = Paths { rest: self.rest.clone(), console, catalog, registry: self.registry.clone() };
        Ok(self.server.insert(Server::start(listener, paths, self.threads.clone())?).url())
    }

    /// Closes the web listener, and hands the deliveries over to other nodes. Work in progress gets a moment to end, so the
    /// broker must still run.
    pub async fn wind_down(&mut self) {
        let close_listener = async {
            if let Some(server) = self.server.take() {
                server.stop().await;
            }
        };
        tokio::join!(close_listener, self.deliveries.stop());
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
    console: Box<dyn Console>,
    catalog: Catalog,
    registry: Arc<Registry>,
}

impl Routes for Paths {
    async fn answer(&self, guest: &Guest<'_>, head: Head, body: Body) -> Result<Response, Refusal> {
        let segments: Vec<String> = head.segments()?.into_iter().map(String::from).collect();
        let path: Vec<&str> = segments.iter().map(AsRef::as_ref).collect();
        if let Some(path) = self.console.claim(&path) {
            return Ok(self.console.answer(guest, head, path, body).await);
        }
        if let Some(redirect) = self.console.welcome(&head, &path) {
            return Ok(redirect);
        }
        // The console's cookie counts for no other service.
        if let [Catalog::ROOT, path @ ..] = &*path {
            return Ok(Box::pin(self.catalog.answer(guest, head, path, body)).await);
        }
        // A client asks this to learn whether it may send its login here.
        if path == ["v1", "metadata", "id"] && head.method() == hyper::Method::GET && head.authorization().is_none() {
            return Ok(web::json(self.refusal_type(""), &self.registry.identity()));
        }
        let caller = guest.log_in(&head, HTTP_CLIENT_ID).await?;
        let request = &Request::new(head, caller);
        Ok(if path.first().is_some_and(|first| Rest::serves(first)) {
            Box::pin(self.rest.answer(request, &path, body)).await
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

    /// The console has a cookie, and the catalog hands out credentials. No other site's page gets either.
    fn is_for_other_origins(&self, head: &Head) -> bool {
        head.segments().is_ok_and(|segments| {
            let path: Vec<&str> = segments.iter().map(AsRef::as_ref).collect();
            self.console.claim(&path).is_none() && path.first() != Some(&Catalog::ROOT)
        })
    }
}
