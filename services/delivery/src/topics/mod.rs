//! Another topic of the cluster: exactly once for `read_committed` consumers, by transactions (KIP-98, KIP-890).
//!
//! | step | does | after a failure, the next run |
//! |---|---|---|
//! | begin | stores an intent with the new positions, unless another run has one there or has passed them | fences the producer |
//! | produce | writes the records, and the letters of those that are bad or that the target rejects | the same, which aborts |
//! | commit | commits the records together with a receipt, which is the metadata of a group's offset | finds the receipt |
//! | settle | replaces the intent by its positions | goes on from them |
//!
//! Positions are in the state, and never expire. A receipt matters only between the last two steps. A producer first commits
//! a receipt without records, so an absent receipt has expired, and is never mistaken for an abort.
//!
//! The owner writes the records. The node sends the other requests, so that no user can change a receipt.
//!
//! | file | owns |
//! |---|---|
//! | `route` | the target's id, and its partition for each source partition |
//! | `pending` | the masked records of the next transaction |
//! | `coordinators`, `produce` | the requests to the coordinators, and to the leaders |
//! | `intent` | the transactions whose outcome is not stored yet |
//! | `writer` | one run of a job |

mod coordinators;
mod intent;
mod pending;
mod produce;
mod route;
mod writer;

use std::sync::Arc;
use std::time::Duration;

use weir_client::host::{Caller, Resource};
use weir_client::{Client, ClientConfig};
use weir_protocol::acl::Operation;

pub(crate) use self::coordinators::receipt_group;
use self::writer::Writer;
use crate::halt::Halt;
use crate::job::{Definition, Job, Node};

/// Time for one request. After it the broker is looked up again, in case it has frozen.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

pub(crate) async fn run(job: &Arc<Job>, target: &str) -> Result<(), Halt> {
    Writer::open(job, target).await?.run().await
}

/// Refuses a target that is missing, or that the owner may not write.
pub(crate) async fn check(node: &Node, definition: &Definition, target: &str) -> Result<(), String> {
    let owner = node.host.act_for(&definition.owner);
    check_rights(node, &*owner, definition, target).map_err(|halt| halt.to_string())?;
    route::find(node, target).await.map(drop).map_err(|halt| halt.to_string())
}

/// Names the right that is missing. The brokers enforce both.
fn check_rights(node: &Node, owner: &dyn Caller, definition: &Definition, target: &str) -> Result<(), Halt> {
    let id = transactional_id(node, definition);
    let (resource, option) = if !owner.may(Operation::Write, Resource::Topic(target)) {
        (format!("the topic {target}"), format!("--topic {target}"))
    } else if !owner.may(Operation::Write, Resource::TransactionalId(&id)) {
        let prefix = format!("{}/", definition.group());
        (format!("the transactional ids that begin with {prefix}"), format!("--transactional-id {prefix} --prefix"))
    } else {
        return Ok(());
    };
    let user = owner.name();
    let next = format!("run `weir acl allow User:{user} {option} --operation write`");
    Err(Halt::wait(format_args!("{user} needs Write on {resource}"), next))
}

/// Each node has its own id, so that one transaction covers all its partitions.
fn transactional_id(node: &Node, definition: &Definition) -> String {
    format!("{}/{}", definition.group(), node.host.node_id())
}

fn client_with(config: ClientConfig) -> Client {
    Client::new(ClientConfig { request_timeout: REQUEST_TIMEOUT, connect_timeout: REQUEST_TIMEOUT, ..config })
}
