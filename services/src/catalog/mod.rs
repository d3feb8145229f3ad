//! Iceberg's REST catalog, for reading. It shows a user the tables whose topics that user may read, and hands out no
//! credentials for their files.
//!
//! | file | owns |
//! |---|---|
//! | `failure` | errors in the protocol's form |
//! | `tokens` | OAuth's client credentials, for engines that have no other login |

mod failure;
mod tokens;

use std::sync::Arc;

use hyper::{Method, StatusCode};
use serde_json::json;
use weir_delivery::service::Deliveries;
use weir_delivery::settings::NAMESPACE;
use weir_delivery::tables::served;

use self::failure::Failure;
use self::tokens::Tokens;
use crate::host::{Caller, ConsoleSetup};
use crate::web::{self, Body, Guest, Head, Response};

const JSON: &str = "application/json";
/// Clients call no other route, and so refuse a write by themselves.
const ENDPOINTS: [&str; 6] = [
    "GET /v1/{prefix}/namespaces",
    "GET /v1/{prefix}/namespaces/{namespace}",
    "HEAD /v1/{prefix}/namespaces/{namespace}",
    "GET /v1/{prefix}/namespaces/{namespace}/tables",
    "GET /v1/{prefix}/namespaces/{namespace}/tables/{table}",
    "HEAD /v1/{prefix}/namespaces/{namespace}/tables/{table}",
];

pub(crate) struct Catalog {
    deliveries: Arc<Deliveries>,
    tokens: Tokens,
}

impl Catalog {
    /// The first segment of its paths.
    pub(crate) const ROOT: &str = "iceberg";

    pub(crate) fn new(deliveries: Arc<Deliveries>, console: &ConsoleSetup) -> Self {
        Self { deliveries, tokens: Tokens::new(console) }
    }

    /// Answers a request for `path`, which follows [`Self::ROOT`].
    pub(crate) async fn answer(&self, guest: &Guest<'_>, head: Head, path: &[&str], body: Body) -> Response {
        if head.method() == Method::POST && path == ["v1", "oauth", "tokens"] {
            return self.tokens.grant(guest, head, body).await;
        }
        match self.route(guest, &head, path).await {
            Ok(_) if head.0.method == Method::HEAD => web::empty(),
            Ok(response) => response,
            Err(failure) => failure.response(),
        }
    }

    async fn route(&self, guest: &Guest<'_>, head: &Head, path: &[&str]) -> Result<Response, Failure> {
        let caller = self.tokens.log_in(guest, head).await?;
        let answer = match path {
            // Older clients report each scan.
            ["v1", "namespaces", _, "tables", _, "metrics"] => return Ok(web::empty()),
            _ if head.method() != Method::GET => {
                let message =
                    "This catalog is for reading: to write a table too, deliver it with --catalog to your own";
                return Err(Failure::new(StatusCode::FORBIDDEN, "ForbiddenException", message));
            }
            ["v1", "config"] => json!({"defaults": {}, "overrides": {}, "endpoints": ENDPOINTS}),
            ["v1", "namespaces"] => match head.parameter("parent").as_deref() {
                None | Some("") => json!({"namespaces": [[NAMESPACE]]}),
                Some(NAMESPACE) => json!({"namespaces": []}),
                Some(_) => return Err(Failure::no_namespace()),
            },
            ["v1", "namespaces", NAMESPACE] => json!({"namespace": [NAMESPACE], "properties": {}}),
            ["v1", "namespaces", NAMESPACE, "tables"] => return self.list(&*caller).await,
            ["v1", "namespaces", NAMESPACE, "tables", name] => return self.load(&*caller, name).await,
            // Java asks for `weir.orders.files` in this way, before it tries the metadata tables of `weir.orders`.
            ["v1", "namespaces", _, "tables", _] => return Err(Failure::no_table()),
            ["v1", "namespaces", NAMESPACE, "views"] => json!({"identifiers": []}),
            ["v1", "namespaces", _, "views", _] => {
                return Err(Failure::new(StatusCode::NOT_FOUND, "NoSuchViewException", "This catalog has no views"));
            }
            ["v1", "namespaces", _] | ["v1", "namespaces", _, _] => return Err(Failure::no_namespace()),
            _ => {
                let message = "The catalog has no such route: give a client the address up to /iceberg, and no prefix";
                return Err(Failure::new(StatusCode::NOT_FOUND, "NotFoundException", message));
            }
        };
        Ok(web::json(JSON, &answer))
    }

    async fn list(&self, caller: &dyn Caller) -> Result<Response, Failure> {
        let names = match self.deliveries.node() {
            Some(node) => served::names(&node, caller).await?,
            None => Vec::new(),
        };
        let identifiers: Vec<_> = names.iter().map(|name| json!({"namespace": [NAMESPACE], "name": name})).collect();
        Ok(web::json(JSON, &json!({"identifiers": identifiers})))
    }

    async fn load(&self, caller: &dyn Caller, name: &str) -> Result<Response, Failure> {
        let node = self.deliveries.node().ok_or_else(Failure::no_table)?;
        Ok(web::whole(JSON, served::load(&node, caller, name).await?.ok_or_else(Failure::no_table)?))
    }
}
