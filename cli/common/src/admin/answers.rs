//! The failure of a command that has asked all brokers, and lacks some answers.

use std::collections::BTreeMap;

use weir_admin::brokers::Unanswered;
use weir_protocol::ids::BrokerId;

use crate::error::{CommandError, Failure};

#[derive(Debug, thiserror::Error)]
#[error("cannot query broker {0}: {1}")]
struct Missing(BrokerId, Unanswered);

impl Failure for Missing {
    fn hint(&self) -> Option<String> {
        let is_unreached = !matches!(self.1, Unanswered::Closed | Unanswered::Refused(_));
        is_unreached.then(|| "`weir health` shows the state of the brokers".to_owned())
    }
}

/// Fails if any answer is missing, so that no script takes a part for the whole.
pub fn require_all(missing: BTreeMap<BrokerId, Unanswered>) -> Result<(), CommandError> {
    let errors = Vec::from_iter(missing.into_iter().map(|(broker, cause)| Missing(broker, cause).into()));
    if errors.is_empty() { Ok(()) } else { Err(CommandError::Several(errors)) }
}
