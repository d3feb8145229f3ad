//! The keys of a node in a pod, in any mode. All are Weir's own.

use super::super::definition::Definition;
use super::super::definition::Kind::String;
use super::super::definition::Update::ReadOnly;
use super::row::key;

#[rustfmt::skip]
pub(super) static KEYS: &[Definition] = &[
    key("broker.rack.kubernetes.node", String, None, ReadOnly,
        "Kubernetes node whose label topology.kubernetes.io/zone is this broker's zone, unless broker.rack is set. The \
         start reads it from the API server at serverless.kubernetes.url."),
];
