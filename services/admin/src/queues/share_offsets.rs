//! The offsets of one share group: read, and set.

use weir_client::{Admin, ClientError, CommittedOffsets, ShareOffsets};
use weir_protocol::error_code::ErrorCode;

use crate::failure::Failed;

/// The progress of a share group; none if the group does not exist.
pub async fn share_offsets(admin: &Admin, group: &str) -> Result<ShareOffsets, Failed> {
    match admin.share_offsets(&[group]).await.remove(group).transpose() {
        Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => Ok(ShareOffsets::new()),
        Err(error) => Err(Failed::new(format!("get the offsets of group {group}"), error)),
        Ok(offsets) => Ok(offsets.unwrap_or_default()),
    }
}

/// Lets a share group begin anew at these offsets. Fails with the first partition that is refused.
pub async fn begin_at(admin: &Admin, group: &str, offsets: &CommittedOffsets) -> Result<(), ClientError> {
    admin.alter_share_offsets(group, offsets).await?.into_iter().try_for_each(|(_, done)| done)
}
