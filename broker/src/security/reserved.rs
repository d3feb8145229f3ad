//! The topic and the groups of deliveries, which no ACL opens.
//!
//! A definition in the topic names the user for whom the nodes act, and the address that gets its secrets. So only nodes
//! write there, even in a cluster without ACLs.

use weir_client::host::{DELIVERIES_TOPIC, DELIVERY_GROUP_PREFIX};
use weir_controller::image::{DELIVERY_VERSION_FEATURE, MetadataImage};

use super::{Operation, Resource};

/// Whether `resource` belongs to deliveries. Every produce, fetch and heartbeat asks.
#[inline]
pub(super) fn is_of_deliveries(resource: Resource<'_>) -> bool {
    match resource {
        Resource::Topic(name) => name == DELIVERIES_TOPIC,
        Resource::Group(id) => id.starts_with(DELIVERY_GROUP_PREFIX),
        _ => false,
    }
}

/// The right that a user needs for `operation` on such a resource; `None` if no right suffices.
pub(super) fn needed_right<'a>(
    image: Option<&MetadataImage>,
    operation: Operation,
    resource: Resource<'a>,
) -> Option<(Operation, Resource<'a>)> {
    let is_unused = image.is_some_and(|image| image.feature_level(DELIVERY_VERSION_FEATURE) < 1);
    match (operation, resource) {
        (Operation::Describe | Operation::DescribeConfigs, _) => Some((operation, resource)),
        // Stored metadata may have a user's topic or group with such a name.
        (Operation::Delete, _) if is_unused => Some((operation, resource)),
        // That right fetches as a follower anyway, and a throttled move of replicas sets keys of the topic.
        (Operation::Read | Operation::AlterConfigs, Resource::Topic(_)) => {
            Some((Operation::ClusterAction, Resource::Cluster))
        }
        _ => None,
    }
}
