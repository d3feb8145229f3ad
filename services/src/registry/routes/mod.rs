//! The routes of Confluent's REST API.
//!
//! | file | owns |
//! |---|---|
//! | `call` | the parameters, the body and the media types of one request |
//! | `view` | a version in an answer |
//! | `subjects` | `/subjects` and `/compatibility` |
//! | `schemas` | `/schemas` |
//! | `settings` | `/config`, `/mode` and `/contexts` |

mod call;
mod schemas;
mod settings;
mod subjects;
mod view;

use std::sync::Arc;

use hyper::StatusCode;
use serde_json::json;
use weir_schema::Format;

use self::call::{Call, Outcome};
use super::api::MEDIA_TYPE;
use super::{Registry, names};
use crate::web::{Body, Refusal, Request, Response};

impl Registry {
    /// The answer to `/v1/metadata/id`.
    pub(crate) fn identity(&self) -> serde_json::Value {
        let clusters = json!({"kafka-cluster": self.host.cluster_id(), "schema-registry-cluster": "schema-registry"});
        json!({"scope": {"path": [], "clusters": clusters}})
    }

    /// Answers any path that no other service has.
    pub(crate) async fn answer(self: &Arc<Self>, request: &Request, path: &[&str], body: Body) -> Response {
        let Some(media_type) = call::answer_type(request) else {
            return plain(StatusCode::NOT_ACCEPTABLE).response(MEDIA_TYPE);
        };
        let (context, path) = match path {
            ["contexts", context, rest @ ..] if !rest.is_empty() => (Some(names::context_named(context)), rest),
            _ => (None, path),
        };
        let call = Call { registry: self, request, context, media_type, memory: body.memory().clone() };
        let outcome = match (request.method().as_str(), path) {
            ("GET", ["schemas", "ids", id]) => call.schema_by_id(id).await,
            // The futures of the other routes are large, and the most frequent one need not carry them.
            (method, path) => Box::pin(route(&call, method, path, body)).await,
        };
        outcome.unwrap_or_else(|refusal| refusal.response(media_type))
    }
}

async fn route(call: &Call<'_>, method: &str, path: &[&str], body: Body) -> Outcome {
    match (method, path) {
        ("GET", ["schemas"]) => call.list_schemas().await,
        ("GET", ["schemas", "types"]) => call.json(&Format::ALL.map(Format::name)),
        ("GET", ["schemas", "ids", id, "schema"]) => call.text_by_id(id).await,
        ("GET", ["schemas", "ids", id, "subjects"]) => call.subjects_of_id(id).await,
        ("GET", ["schemas", "ids", id, "versions"]) => call.versions_of_id(id).await,
        ("GET", ["schemas", "guids", guid]) => call.schema_by_guid(guid).await,
        ("GET", ["schemas", "guids", guid, "ids"]) => call.ids_of_guid(guid).await,

        ("GET", ["subjects"]) => call.list_subjects().await,
        ("POST", ["subjects", name]) => call.look_up(name, body).await,
        ("DELETE", ["subjects", name]) => call.delete_subject(name).await,
        ("GET", ["subjects", name, "metadata"]) => call.latest_with_metadata(name).await,
        ("GET", ["subjects", name, "versions"]) => call.list_versions(name).await,
        ("POST", ["subjects", name, "versions"]) => call.register(name, body).await,
        ("GET", ["subjects", name, "versions", version]) => call.version(name, version).await,
        ("DELETE", ["subjects", name, "versions", version]) => call.delete_version(name, version).await,
        ("GET", ["subjects", name, "versions", version, "schema"]) => call.text_of_version(name, version).await,
        ("GET", ["subjects", name, "versions", version, "referencedby"]) => call.referrers(name, version).await,
        ("POST", ["compatibility", "subjects", name, "versions"]) => call.test(name, None, body).await,
        ("POST", ["compatibility", "subjects", name, "versions", version]) => {
            call.test(name, Some(version), body).await
        }

        ("GET", ["config"] | ["config", _]) => call.config(&call.scope(path)).await,
        ("PUT", ["config"] | ["config", _]) => call.set_config(&call.scope(path), body).await,
        ("DELETE", ["config"] | ["config", _]) => call.delete_config(&call.scope(path)).await,
        ("GET", ["mode"] | ["mode", _]) => call.mode(&call.scope(path)).await,
        ("PUT", ["mode"] | ["mode", _]) => call.set_mode(&call.scope(path), body).await,
        ("DELETE", ["mode"] | ["mode", _]) => call.delete_mode(&call.scope(path)).await,
        ("GET", ["contexts"]) => call.list_contexts().await,
        ("DELETE", ["contexts", context]) => call.delete_context(&names::context_named(context)).await,

        ("GET" | "POST", []) => call.json(&json!({})),
        // Serializers ask this first, and fail at any error but 404. Without an association they use `TOPIC-value`.
        ("GET", ["associations", "resources" | "subjects", _, ..]) => call.json(&json!([])),
        ("GET", ["v1", "metadata", "id"]) => call.json(&call.registry.identity()),
        ("GET", ["v1", "metadata", "version"]) => {
            call.json(&json!({"version": env!("CARGO_PKG_VERSION"), "commitId": "weir"}))
        }
        _ if has_other_method(path) => Err(plain(StatusCode::METHOD_NOT_ALLOWED)),
        _ => Err(plain(StatusCode::NOT_FOUND)),
    }
}

fn has_other_method(path: &[&str]) -> bool {
    match path {
        ["schemas", "ids", _, rest @ ..] => matches!(rest, [] | ["schema" | "subjects" | "versions"]),
        ["schemas", rest @ ..] => matches!(rest, [] | ["types"] | ["guids", _] | ["guids", _, "ids"]),
        ["subjects", _, "versions", rest @ ..] => matches!(rest, [] | [_] | [_, "schema" | "referencedby"]),
        [] | ["subjects", _, "metadata"] | ["v1", "metadata", "id" | "version"] => true,
        ["subjects" | "config" | "mode" | "contexts", rest @ ..] => rest.len() <= 1,
        ["compatibility", "subjects", _, "versions", rest @ ..] => rest.len() <= 1,
        _ => false,
    }
}

/// A refusal that only names its status.
fn plain(status: StatusCode) -> Refusal {
    Refusal::new(status, format!("HTTP {status}"))
}
