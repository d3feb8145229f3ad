//! Tells a link through which clusters the users, ACLs or quotas here have come ([`ORIGINS_TAG`]).

use std::collections::BTreeMap;

use bytes::Bytes;
use weir_controller::decide::origins_here;
use weir_controller::image::MetadataImage;
use weir_private::numbers::ORIGINS_TAG;
use weir_protocol::link::Extra;

/// The tagged fields of the answer to a request for rights of this kind that has the fields `asked`.
pub(in crate::api) fn fields(image: &MetadataImage, asked: &BTreeMap<i32, Bytes>, kind: Extra) -> BTreeMap<i32, Bytes> {
    if !asked.contains_key(&ORIGINS_TAG) {
        return BTreeMap::new();
    }
    let json = serde_json::to_vec(&origins_here(image, kind)).expect("the keys of its maps are strings");
    BTreeMap::from([(ORIGINS_TAG, json.into())])
}
