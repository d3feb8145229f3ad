//! The words that `weir delivery` and `weir sql` share for failures of the API.

use weir_admin::brokers::Unanswered;
use weir_delivery::api::ApiError;

use crate::error::{CommandError, Failure};

#[derive(Debug, thiserror::Error)]
#[error("cannot {doing}: {source}")]
struct Failed {
    doing: String,
    source: ApiError,
}

impl Failure for Failed {
    fn hint(&self) -> Option<String> {
        let hint = match self.source {
            ApiError::Unanswered(Unanswered::Closed) => {
                "deliveries need brokers of Weir, in the release of this program; if the broker has just stopped, it may \
                 have made the change, so repeat the command"
            }
            ApiError::Unanswered(_) => "a change may have been made: see `weir delivery list` and `weir health`",
            ApiError::Refused(_) | ApiError::Unreached(_) => return None,
        };
        Some(hint.to_owned())
    }
}

/// Returns the error for `doing`, which follows "cannot".
pub fn failed(doing: impl Into<String>, error: ApiError) -> CommandError {
    match error {
        ApiError::Unreached(source) => CommandError::client(doing, source),
        source => Failed { doing: doing.into(), source }.into(),
    }
}
