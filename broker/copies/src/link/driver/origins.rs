//! Learns and stores the clusters through which a source's rights have come (`controller/decide/links/origins.rs`).

use std::collections::BTreeMap;

use bytes::Bytes;
use weir_client::ClientError;
use weir_controller::decide::{LinkChange, Offered};
use weir_controller::image::{LINK_VERSION_FEATURE, MetadataImage};
use weir_controller::record::Origins;
use weir_private::Refused;
use weir_private::numbers::ORIGINS_TAG;
use weir_protocol::link::Extra;

use super::standby::Linked;

/// The tagged field that asks a source for the origins of its rights.
pub(super) fn asking() -> BTreeMap<i32, Bytes> {
    BTreeMap::from([(ORIGINS_TAG, Bytes::new())])
}

/// The origins that an answer names. Apache Kafka names none.
pub(super) fn told_in(fields: &BTreeMap<i32, Bytes>) -> Option<Origins> {
    serde_json::from_slice(fields.get(&ORIGINS_TAG)?).ok()
}

/// The origins of the rights in an answer. `None` if the source names none although it has had a link: it is too old.
pub(super) async fn of_source(
    linked: Linked<'_>,
    fields: &BTreeMap<i32, Bytes>,
) -> Result<Option<Origins>, ClientError> {
    match told_in(fields) {
        Some(told) => Ok(Some(told)),
        None if linked.has_source_used(LINK_VERSION_FEATURE).await? => Ok(None),
        None => Ok(Some(Origins::new())),
    }
}

/// The source's rights of this kind, as `image` sees them.
pub(super) fn offered<'a>(
    linked: Linked<'a>,
    image: &'a MetadataImage,
    kind: Extra,
    origins: &'a Origins,
) -> Offered<'a> {
    let link =
        image.links().get(&linked.name.name).filter(|it| it.id == linked.link.id).map_or(linked.link, |it| &**it);
    Offered { image, cluster_id: linked.links.parts.node.controller.cluster_id(), link, kind, origins }
}

/// Stores the outcome of [`Offered::origins_to_store`]. The rights must not be copied after a failure.
pub(super) async fn store(linked: Linked<'_>, kind: Extra, origins: Option<Origins>) -> Result<(), Refused> {
    let Some(origins) = origins else { return Ok(()) };
    linked.links.change(linked.name, LinkChange::Origins { kind, origins }).await.map(drop)
}
