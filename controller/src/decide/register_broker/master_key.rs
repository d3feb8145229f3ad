//! Keeps a broker without a master key out of a cluster that is encrypted at rest, whose replicas it would store in the clear.
//!
//! A broker says in its registration whether it has a key, as a feature that is never finalized. A stored registration
//! may lack that entry, and a broker with `encryption.key=none` sends none.

use weir_protocol::error_code::ErrorCode;

use super::{ApiError, RegisterBrokerRequest};
use crate::image::{BrokerRegistration, MetadataImage};
use crate::record::BrokerFeature;

const WITH_KEY: &str = "weir.master.key.present";
const WITHOUT_KEY: &str = "weir.master.key.missing";

impl BrokerFeature {
    /// The entry by which a registration says whether the broker has a master key.
    pub fn master_key(is_present: bool) -> Self {
        let name = if is_present { WITH_KEY } else { WITHOUT_KEY };
        Self { name: name.into(), min_supported_level: 0, max_supported_level: 0 }
    }
}

impl BrokerRegistration {
    /// Whether the broker has said that it has a master key.
    pub fn has_master_key(&self) -> bool {
        self.features.contains_key(WITH_KEY)
    }
}

/// Refuses a new broker without a key if any broker or this controller has one, and a broker that has lost its key with its disks. A broker that
/// had none may restart, because a cluster is encrypted one node at a time.
pub(super) fn check_registration(
    image: &MetadataImage,
    request: &RegisterBrokerRequest,
    controller_has_key: bool,
) -> Result<(), ApiError> {
    let lacks_key = request.features.iter().any(|feature| *feature.name == *WITHOUT_KEY);
    let had_none = image.broker(request.broker).is_some_and(|earlier| !earlier.has_master_key());
    if !lacks_key || had_none {
        return Ok(());
    }
    let encrypted = match image.brokers().find(|broker| broker.has_master_key()) {
        Some(broker) => format!("Broker {} has registered with", broker.id),
        None if controller_has_key => "The active controller has".to_owned(),
        None => return Ok(()),
    };
    let message = format!(
        "{encrypted} encryption at rest, and this node has no master key: give it the cluster's key, \
         as in encryption.key.file, or set encryption.key=none to store its data unencrypted."
    );
    Err(ApiError::new(ErrorCode::InvalidRegistration, message))
}
