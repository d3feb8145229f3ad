//! Errors of [`weir_admin`] as those of a command.

use weir_admin::groups::target::TargetError;
use weir_admin::health::NoTopics;
use weir_admin::scaling::Unexplained;

use super::{Failure, client_hint};

impl Failure for TargetError {}

impl Failure for NoTopics {}

impl Failure for Unexplained {
    fn hint(&self) -> Option<String> {
        match self {
            Self::Failed(failed) => client_hint(&failed.source),
            Self::Unanswered(_) => {
                Some("`weir health` looks at the quorum; each of its nodes needs --mode serverless".to_owned())
            }
            Self::NotServerless(_) => Some("`weir serve --mode serverless` starts one that does".to_owned()),
        }
    }
}
