//! Links: `link.*`. All keys are Weir's own.

use super::super::definition::Definition;
use super::super::definition::Kind::{Boolean, String};
use super::super::definition::Update::ReadOnly;
use super::row::key;

#[rustfmt::skip]
pub(super) static KEYS: &[Definition] = &[
    key("link.aws.credentials.enable", Boolean, Some("false"), ReadOnly,
        "Whether links may log in to Amazon MSK with this node's own credentials, which bucket.credentials chooses, also without a bucket."),
    key("link.token.dir", String, Some(""), ReadOnly,
        "Directory of OAuth tokens that another program renews. A link reads the file with the name of its own token file there."),
];
