//! The `webhook` provisioner: asks an address of the operator's, by the protocol in `docs/reference/provisioners.md`.
//!
//! Never sends a secret setting. The server must compare the handle before it removes an instance.

use std::collections::BTreeMap;

use hyper::Method;
use serde::Deserialize;
use serde_json::{Value, json};
use weir_config::secrets::shown_value;
use weir_config::{ConfigError, Settings, key};
use weir_private::troubles::Trouble;
use weir_protocol::ids::BrokerId;

use super::json_api::{Answer, JsonApi};
use super::strangers::Strangers;
use super::{Call, Customer, Instance, Order, Provisioner, Roster};

/// The most instances in a list: several times the highest ceiling.
const MAX_INSTANCES: usize = 4096;
/// The longest handle.
const MAX_HANDLE_BYTES: usize = 256;

/// A webhook, and the cluster that asks it.
pub(super) struct Webhook {
    api: JsonApi,
    customer: Customer,
    adds_disks: bool,
    strangers: Strangers,
}

#[derive(Deserialize)]
struct List {
    instances: Vec<Listed>,
}

#[derive(Deserialize)]
struct Listed {
    node_id: i32,
    handle: String,
    running: bool,
}

impl Webhook {
    pub(super) fn new(settings: &Settings, customer: &Customer) -> Result<Self, ConfigError> {
        let url = settings.text(key!("serverless.webhook.url"));
        let api = JsonApi::at_url("the webhook", url, settings, "serverless.webhook")?;
        let adds_disks = settings.flag(key!("serverless.webhook.adds.disks"));
        Ok(Self { api, customer: customer.clone(), adds_disks, strangers: Strangers::default() })
    }

    async fn post(&self, mut body: Value) -> Result<Answer<'_>, String> {
        body["cluster_id"] = json!(self.customer.cluster_id);
        self.api.send(Method::POST, "", Some(body)).await
    }

    fn instance(&self, Listed { node_id, handle, running }: Listed) -> Result<Instance, String> {
        let first = self.customer.first_id.0;
        // Such an id may be that of a broker which an operator started.
        if node_id < first {
            return Err(format!("the webhook lists node {node_id}; it must list only added brokers, from {first} up"));
        }
        if !(1..=MAX_HANDLE_BYTES).contains(&handle.len()) || handle.contains(char::is_control) {
            return Err(format!(
                "the webhook lists node {node_id} with a wrong handle; it must be printable, of 1 to \
                 {MAX_HANDLE_BYTES} bytes"
            ));
        }
        Ok(Instance { broker: BrokerId(node_id), handle, is_running: running, is_outdated: false })
    }
}

impl Provisioner for Webhook {
    fn list(&self) -> Call<'_, Vec<Instance>> {
        Box::pin(async move {
            let List { instances } = self.post(json!({ "action": "list" })).await?.read("list the brokers")?;
            if instances.len() > MAX_INSTANCES {
                return Err(format!(
                    "the webhook lists over {MAX_INSTANCES} instances; it must list only this cluster's"
                ));
            }
            let instances = instances.into_iter().map(|listed| self.instance(listed)).collect::<Result<_, _>>()?;
            Ok(self.strangers.leave_out(instances))
        })
    }

    fn start<'a>(&'a self, order: &'a Order) -> Call<'a, ()> {
        Box::pin(async move {
            let (settings, secrets): (BTreeMap<_, _>, BTreeMap<_, _>) =
                order.settings.iter().partition(|(key, value)| shown_value(key, value) == *value);
            let mut body = json!({
                "action": "start",
                "node_id": order.broker.0,
                "zone": order.zone,
                "settings": settings,
                "withheld": secrets.keys().collect::<Vec<_>>(),
            });
            if order.has_replicas {
                body["has_replicas"] = json!(true);
            }
            self.post(body).await?.check(&format!("start broker {}", order.broker))
        })
    }

    fn remove<'a>(&'a self, instance: &'a Instance) -> Call<'a, ()> {
        Box::pin(async move {
            let body = json!({ "action": "remove", "node_id": instance.broker.0, "handle": instance.handle });
            // A 404 is an error here too: a proxy gives it for a webhook that is down.
            self.post(body).await?.check(&format!("remove broker {}", instance.broker))
        })
    }

    fn follow(&self, roster: Roster) {
        self.strangers.follow(roster);
    }

    fn warning(&self) -> Option<Trouble> {
        self.strangers.warning()
    }

    fn adds_disks(&self) -> bool {
        self.adds_disks
    }
}
