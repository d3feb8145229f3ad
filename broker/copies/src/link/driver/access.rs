//! Copies the source's ACLs and quotas, and lists the logins that no cluster hands out.

use std::collections::BTreeMap;

use bytes::Bytes;
use weir_client::{Admin, ClientError};
use weir_controller::decide::{LinkChange, right_id};
use weir_controller::record::{CopiedQuota, Origins};
use weir_private::links::Remark;
use weir_protocol::acl::{AclFilter, Operation, Permission, ResourceType};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::link::Extra;
use weir_protocol::messages::DescribeDelegationTokenRequest;
use weir_protocol::sasl::Mechanism;

use super::origins;
use super::standby::Linked;
use crate::link::of_controller;
use crate::link::source::explain;

/// The outcome of a round for ACLs, quotas and logins.
#[derive(Clone, Debug, Default)]
pub(super) struct Extras {
    pub(super) acls: usize,
    pub(super) quotas: usize,
    pub(super) left_behind: Vec<Remark>,
}

/// A preview changes nothing.
pub(super) async fn copy(linked: Linked<'_>, is_preview: bool) -> Extras {
    let Linked { link, source, .. } = linked;
    let mut copying =
        Copying { linked, is_preview, admin: Admin::new(source.client.clone()), extras: Extras::default() };
    copying.list_logins().await;
    if !link.copies_access() {
        let reason = "they have been this cluster's own since a promotion, so that revoked rights do not return";
        let next =
            "`weir acl allow` and `weir quota set` add new ones here; a standby follows its source with --reverse";
        copying.leave("ACLs and quotas", reason, next);
        return copying.extras;
    }
    if link.settings.copies(Extra::Acls) {
        copying.copy_acls().await;
    }
    if link.settings.copies(Extra::Quotas) {
        copying.copy_quotas().await;
    }
    copying.extras
}

struct Copying<'a> {
    linked: Linked<'a>,
    is_preview: bool,
    admin: Admin,
    extras: Extras,
}

impl Copying<'_> {
    async fn copy_acls(&mut self) {
        let (mut acls, fields) = match self.admin.describe_acls_tagged(&AclFilter::default(), origins::asking()).await {
            Ok(described) => described,
            Err(error) if error.code() == Some(ErrorCode::SecurityDisabled) => return,
            Err(error) => return self.unread("ACLs", &error, "Describe", "acl allow"),
        };
        let Some(told) = self.origins("ACLs", &fields).await else { return };
        let image = self.linked.links.image();
        let offered = origins::offered(self.linked, &image, Extra::Acls, &told);
        offered.take_detoured_acls(&mut acls);
        let of_brokers = acls.extract_if(.., |acl| {
            (acl.resource_type, acl.operation, acl.permission)
                == (ResourceType::Cluster, Operation::ClusterAction, Permission::Allow)
        });
        for acl in Vec::from_iter(of_brokers) {
            let subject = format!("ACL of {} for ClusterAction", acl.principal);
            self.leave(subject, "it is the right of a broker", "none, unless that principal is a broker here too");
        }
        if self.linked.links.parts.node.security.authoriser.is_some() {
            let (count, to_store) = (acls.len(), offered.origins_to_store(acls.iter().map(right_id)));
            self.extras.acls =
                count.saturating_sub(self.change(Extra::Acls, to_store, LinkChange::Acls(acls), count).await);
        } else if !acls.is_empty() {
            let next = "`weir security init` secures this cluster, and the link then copies them";
            self.leave(format!("{} ACLs", acls.len()), "this cluster has no authorizer, and allows everything", next);
        }
    }

    async fn copy_quotas(&mut self) {
        let (entities, fields) = match self.admin.describe_quotas_tagged(origins::asking()).await {
            Ok(described) => described,
            Err(error) => return self.unread("quotas", &error, "DescribeConfigs", "quota set"),
        };
        let mut quotas = Vec::from_iter(entities.iter().flat_map(|(entity, quotas)| {
            quotas.iter().map(|(key, value)| CopiedQuota {
                entity: entity.clone(),
                key: key.as_str().into(),
                value: (*value).into(),
            })
        }));
        let Some(told) = self.origins("quotas", &fields).await else { return };
        let image = self.linked.links.image();
        let offered = origins::offered(self.linked, &image, Extra::Quotas, &told);
        offered.take_detoured_quotas(&mut quotas);
        let (count, to_store) = (quotas.len(), offered.origins_to_store(quotas.iter().map(right_id)));
        if count > 0 || !offered.link.quotas.is_empty() {
            let refused = self.change(Extra::Quotas, to_store, LinkChange::Quotas(quotas), count).await;
            self.extras.quotas = count.saturating_sub(refused);
        }
    }

    async fn list_logins(&mut self) {
        let client = self.admin.client().clone();
        let Some(login) = &client.config().login else { return };
        if login.mechanism() == Mechanism::AwsMskIam {
            let next = "`weir user key NAME` gives a client keys, and `weir acl allow` its rights";
            self.leave("IAM roles and policies", "they belong to AWS, and not to the source", next);
        }
        let tokens = client.ask_any(&DescribeDelegationTokenRequest::default().with_owners(None)).await;
        if let Some(count) = tokens.ok().map(|answer| answer.tokens.len()).filter(|count| *count > 0) {
            let next = "`kafka-delegation-tokens.sh --create` at this cluster";
            self.leave(format!("{count} delegation tokens"), "the source's secret key has made them", next);
        }
    }

    /// Returns how many of the `count` parts of the change were refused.
    async fn change(&mut self, kind: Extra, to_store: Option<Origins>, change: LinkChange, count: usize) -> usize {
        if self.is_preview {
            return 0;
        }
        let linked = self.linked;
        let subject = if kind == Extra::Acls { "ACLs" } else { kind.name() };
        let changed = async {
            origins::store(linked, kind, to_store).await?;
            linked.links.change(linked.name, change).await
        };
        let (refused, count) = match changed.await {
            Ok(refused) => (
                Vec::from_iter(refused.iter().map(|(it, error)| (it.clone(), of_controller(error.clone())))),
                refused.len(),
            ),
            Err(error) => (vec![(subject.to_owned(), error)], count),
        };
        for (subject, error) in refused {
            let reason = format!("this cluster does not accept it: {}", error.message.trim_end_matches('.'));
            self.leave(subject, reason, "none, unless it needs another: see `weir acl` and `weir quota`");
        }
        count
    }

    fn unread(&mut self, subject: &str, error: &ClientError, right: &str, command: &str) {
        let next = format!("allow the link's login {right} on the cluster there, or use `weir {command}`");
        self.leave(subject, format!("the source does not report them: {}", explain(error)), next);
    }

    /// The origins of the source's rights. Without them the rights stay behind, because a deleted right could return.
    async fn origins(&mut self, subject: &str, fields: &BTreeMap<i32, Bytes>) -> Option<Origins> {
        match origins::of_source(self.linked, fields).await {
            Ok(Some(told)) => return Some(told),
            Ok(None) => {
                let reason = "the source has had a link, and its release is too old to tell its own from copies";
                self.leave(subject, reason, "upgrade the source");
            }
            Err(error) => {
                let reason = format!("the source does not report whether it has had a link: {}", explain(&error));
                self.leave(subject, reason, "the link retries by itself");
            }
        }
        None
    }

    fn leave(&mut self, subject: impl Into<String>, reason: impl Into<String>, next: impl Into<String>) {
        self.extras.left_behind.push(Remark::new(subject, reason, next));
    }
}
