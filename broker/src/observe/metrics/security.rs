//! The metrics of logins, ACLs and the audit log.

use prometheus_client::encoding::DescriptorEncoder;

use super::{counter, gauge};
use crate::cluster::administration::Administration;

pub(super) fn encode(encoder: &mut DescriptorEncoder<'_>, node: &Administration) -> std::fmt::Result {
    let (counters, audit) = (&node.security.counters, &node.security.audit);
    counter(encoder, "logins", "Logins with SASL or a certificate.", None, &counters.logins)?;
    counter(encoder, "login_failures", "SASL logins that were refused.", None, &counters.failed_logins)?;
    counter(encoder, "denials", "Operations that the authoriser refused.", None, &counters.denials)?;
    counter(encoder, "audit_events_dropped", "Events that the audit log lacks.", None, &audit.dropped)?;
    gauge(encoder, "acls", "ACLs of the cluster.", node.image().acls().count())
}
