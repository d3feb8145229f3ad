//! Reports a change of a queue that is refused on a link's copy.

use weir_admin::queues::copies::{CopyError, REMEDY};

use crate::error::{CommandError, Failure};

#[derive(Debug, thiserror::Error)]
#[error(transparent)]
struct OfCopy(CopyError);

impl Failure for OfCopy {
    fn hint(&self) -> Option<String> {
        Some(REMEDY.to_owned())
    }
}

impl From<CopyError> for CommandError {
    fn from(error: CopyError) -> Self {
        match error {
            CopyError::Failed(failed) => failed.into(),
            CopyError::Unpromoted { .. } => OfCopy(error).into(),
        }
    }
}
