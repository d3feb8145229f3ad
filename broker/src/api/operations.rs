//! The operations that a client may perform on a resource, as bits of a number (KIP-430).

use super::call::Call;
use crate::cluster::administration::Administration;
use crate::security::{Operation, Resource};

/// Value for a client that did not ask for the operations.
pub const NO_OPERATIONS: i32 = i32::MIN;

impl<N: AsRef<Administration>> Call<N> {
    /// The operations that the client may perform on `resource`.
    pub(super) fn authorised_operations(&self, resource: Resource<'_>) -> i32 {
        let operations = resource.resource_type().operations().iter();
        let allowed = operations.filter(|operation| self.allows(**operation, resource));
        allowed.fold(0, |bits, operation| bits | (1 << operation.code()))
    }

    /// The operations that the client may perform on the cluster; none if it may not describe the cluster.
    pub fn authorised_cluster_operations(&self) -> i32 {
        if self.may(Operation::Describe, Resource::Cluster) { self.authorised_operations(Resource::Cluster) } else { 0 }
    }
}
