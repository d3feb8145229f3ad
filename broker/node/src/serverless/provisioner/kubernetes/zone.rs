//! The zone of a pod: a label of its Kubernetes node, which only the API server can tell. For clusters of any mode.
//!
//! A failure fails the start. A broker without its zone would get replicas that belong in another one.

use hyper::{Method, StatusCode};
use weir_config::{ConfigError, Key, Settings, Text, key};
use weir_json::tree::Tree;

use super::{api_server, object_name};
use crate::serverless::provisioner::json_api::wrong;

/// The key that names the node.
pub const KUBERNETES_NODE: Key<Text> = key!("broker.rack.kubernetes.node");
const ZONE_LABEL: &str = "topology.kubernetes.io/zone";

/// The zone of the node that [`KUBERNETES_NODE`] names; `None` if that node has no zone.
pub async fn zone_of_kubernetes_node(settings: &Settings) -> Result<Option<String>, ConfigError> {
    let refused = |reason: String| wrong(settings, &KUBERNETES_NODE, reason);
    let name = object_name(settings.text(KUBERNETES_NODE).to_owned()).map_err(refused)?;
    let api = api_server(settings)?;
    let answer = api.send(Method::GET, &format!("/api/v1/nodes/{name}"), None).await.map_err(refused)?;
    let remedy = if answer.status == StatusCode::FORBIDDEN {
        "; let this pod's service account get nodes, or set broker.rack"
    } else {
        ""
    };
    let node: Tree = answer.read(&format!("show node {name}")).map_err(|error| refused(error + remedy))?;
    Ok(node["metadata"]["labels"][ZONE_LABEL].as_str().filter(|zone| !zone.is_empty()).map(str::to_owned))
}
