//! Serverless mode: the settings of each provisioner. All keys are Weir's own.

use super::super::definition::Definition;
use super::super::definition::Kind::String;
use super::super::definition::Update::ReadOnly;
use super::row::key;

#[rustfmt::skip]
pub(super) static KEYS: &[Definition] = &[
    key("serverless.process.dir", String, None, ReadOnly,
        "Folder for the data of added processes; by default that of the metadata log with -brokers behind its name."),
];
