//! A model of a webhook that keeps the protocol of `docs/reference/provisioners.md`.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::http::{Reply, Request, Service};

/// The path of the webhook.
pub const PATH: &str = "/hooks/weir/";

/// An operator's service.
#[derive(Debug, Default)]
pub struct Hook {
    /// The token that it accepts.
    pub token: String,
    /// The handle and the settings of each instance, by its `node.id`.
    pub instances: BTreeMap<u64, (String, Value)>,
}

impl Service for Hook {
    fn answer(&mut self, request: &Request) -> Reply {
        if request.token.as_ref() != Some(&self.token) {
            return Reply::failure(401, "wrong token");
        }
        let body = &request.body;
        if request.method != "POST" || request.path != PATH || !body["cluster_id"].is_string() {
            return Reply::failure(404, "no such hook");
        }
        match (body["action"].as_str(), body["node_id"].as_u64()) {
            (Some("list"), None) => {
                let listed =
                    |(id, (handle, _)): (_, &(_, _))| json!({ "node_id": id, "handle": handle, "running": true });
                return Reply::Json(200, json!({ "instances": self.instances.iter().map(listed).collect::<Vec<_>>() }));
            }
            (Some("start"), Some(id)) => {
                self.instances.entry(id).or_insert((uuid::Uuid::new_v4().to_string(), body["settings"].clone()));
            }
            (Some("remove"), Some(id)) => {
                self.instances.retain(|it, (handle, _)| *it != id || body["handle"] != *handle)
            }
            _ => return Reply::failure(400, "no such action"),
        }
        Reply::Json(204, Value::Null)
    }
}
