//! The offsets of one share group: read, and set.

use weir_client::{Admin, ClientError, CommittedOffsets, ShareOffsets};

use crate::failure::Failed;
use crate::groups::lookup::if_exists;

/// The progress of a share group; none if the group does not exist.
pub async fn share_offsets(admin: &Admin, group: &str) -> Result<ShareOffsets, Failed> {
    let offsets = admin.share_offsets(&[group]).await.remove(group).map_or(Ok(None), if_exists);
    Ok(offsets.map_err(|error| Failed::new(format!("get the offsets of group {group}"), error))?.unwrap_or_default())
}

/// Lets a share group begin anew at these offsets. Fails with the first partition that is refused.
pub async fn begin_at(admin: &Admin, group: &str, offsets: &CommittedOffsets) -> Result<(), ClientError> {
    admin.alter_share_offsets(group, offsets).await?.into_iter().try_for_each(|(_, done)| done)
}
