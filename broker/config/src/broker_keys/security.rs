//! The authoriser, the key files, and the audit log.

use super::super::definition::Definition;
use super::super::definition::Kind::{Int, List, Long, Password, String};
use super::super::definition::Update::ReadOnly;
use super::row::{MAX_INT, MAX_LONG, key};

#[rustfmt::skip]
pub(super) static KEYS: &[Definition] = &[
    key("audit.log.events", List, Some("login,denied,change,console"), ReadOnly,
        "Kinds of event that the audit log records: login, denied, change, console, access."),
    key("audit.log.file", String, None, ReadOnly,
        "File to which audit events are appended, as lines of JSON."),
    key("audit.log.file.max.bytes", Long(4096, MAX_LONG), Some("104857600"), ReadOnly,
        "Size at which the audit file is renamed to NAME.1, which replaces the one before it, in bytes."),
    key("audit.log.max.events.per.second", Int(1, MAX_INT), Some("1000"), ReadOnly,
        "Maximum number of audit events of one kind that a node records in a second. Changes have no such limit."),
    key("audit.log.topic", String, None, ReadOnly,
        "Topic to which brokers write audit events. Only principals with ClusterAction may write to it or change it."),
    key("authorizer.class.name", String, Some(""), ReadOnly,
        "org.apache.kafka.metadata.authorizer.StandardAuthorizer turns ACLs on. Without it, every client may do everything."),
    key("encryption.key", Password, None, ReadOnly,
        "The master keys of encryption at rest, with commas between, in place of encryption.key.file. With none, a node without a key may join an encrypted cluster."),
    key("encryption.key.command", Password, None, ReadOnly,
        "Shell command that prints the master keys, in place of encryption.key.file. It runs once at each start."),
    key("encryption.key.command.timeout.ms", Int(1, MAX_INT), Some("30000"), ReadOnly,
        "Time after which encryption.key.command is ended and the start fails, in milliseconds."),
    key("encryption.key.file", String, None, ReadOnly,
        "File with the master keys that encrypt logs, metadata and objects: 32 bytes in base64 a line, the current key first."),
    key("secrets.key.file", String, None, ReadOnly,
        "File with the key that encrypts stored access keys, passwords and secrets, and signs console sessions: 32 bytes in base64, the same on all nodes."),
];
