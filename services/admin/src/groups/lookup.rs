//! Finds a group by name, and tells a missing group from a failure.

use weir_client::{Admin, ClientError, GroupDescription};
use weir_protocol::error_code::ErrorCode;

/// The group of this name, if there is one.
pub async fn find(admin: &Admin, name: &str) -> Result<Option<GroupDescription>, ClientError> {
    admin.describe_groups_of_any_type(&[name]).await.remove(name).map_or(Ok(None), if_exists)
}

/// The answer about a group; `None` if there is no such group. It may have been deleted since it was listed.
pub fn if_exists<T>(answer: Result<T, ClientError>) -> Result<Option<T>, ClientError> {
    match answer {
        Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => Ok(None),
        answer => answer.map(Some),
    }
}
