//! The facts about the cluster by which TLS settings are judged: where nodes dial each other, and with which rights.

use std::sync::{Arc, OnceLock, Weak};

use weir_client::Address;
use weir_config::{BrokerConfig, host_name};
use weir_quorum::{ConfiguredVoters, Controller};

use crate::security::settings::{Dialled, has_rights_of_a_node};
use crate::security::{Principal, Security};

/// This node and the others.
pub(super) struct Nodes {
    pub(super) config: BrokerConfig,
    pub(super) security: Arc<Security>,
    /// Set once this node has joined its cluster. Until then it knows no other node and no ACL.
    pub(super) controller: OnceLock<Weak<Controller>>,
}

impl Nodes {
    /// Whether nodes certainly dial `listener`. Further controller listeners may be for tools alone.
    pub(super) fn depend_on(&self, listener: &str) -> bool {
        self.is(Dialled::Brokers, listener) || self.is(Dialled::Controllers, listener)
    }

    /// Whether the cluster has no other node, as far as this one knows.
    pub(super) fn is_alone(&self) -> bool {
        let BrokerConfig { node_id, roles, quorum, .. } = &self.config;
        let controllers = quorum.as_ref().map_or(1, |quorum| match &quorum.voters {
            ConfiguredVoters::Named(voters) => voters.len(),
            ConfiguredVoters::Bootstrap(servers) => servers.len(),
        });
        let has_others = |controller: Arc<Controller>| controller.image().brokers().any(|it| it.id != *node_id);
        roles.controller && controllers == 1 && !self.controller().is_some_and(has_others)
    }

    /// The host at which other nodes dial this node's `listener`; `None` if it has no such listener.
    pub(super) fn own_host(&self, listener: &str) -> Option<String> {
        let own = self.config.all_listeners().find(|it| it.name == listener)?;
        if let ConfiguredVoters::Named(voters) = &self.config.quorum.as_ref()?.voters
            && let Some(named) =
                voters.get(&self.config.node_id).into_iter().flatten().find(|it| it.listener == listener)
        {
            return Some(named.host.clone());
        }
        match &own.advertised {
            Some((host, _)) if !host.is_empty() => Some(host.clone()),
            _ if own.is_wildcard() => host_name(),
            _ => Some(own.host.clone()),
        }
    }

    /// The addresses of `listener` on the other brokers in service, or on the other controllers.
    pub(super) fn peers(&self, listener: &str) -> Vec<Address> {
        let (Some(controller), own) = (self.controller(), self.config.node_id) else { return Vec::new() };
        if self.is(Dialled::Brokers, listener) {
            let image = controller.image();
            let endpoints = image.brokers().filter(|it| it.id != own && !it.fenced).flat_map(|it| &it.endpoints);
            return endpoints.filter(|it| *it.name == *listener).map(|it| Address::new(&*it.host, it.port)).collect();
        }
        let quorum = controller.describe_quorum();
        let endpoints = quorum.voters().filter(|it| it.id.node_id != own).flat_map(|it| &it.endpoints);
        endpoints.filter(|it| it.listener == listener).map(|it| Address::new(&it.host, it.port)).collect()
    }

    /// Whether nodes would take the calls of `principal` on `listener`. Controllers call each other before any ACL is
    /// read.
    pub(super) fn has_rights(&self, listener: &str, principal: &Principal) -> bool {
        let has_acls = self.is(Dialled::Brokers, listener) || !self.config.roles.controller;
        let image = self.controller().filter(|_| has_acls).map(|controller| controller.image());
        has_rights_of_a_node(&self.security, image.as_deref(), principal)
    }

    fn is(&self, dialled: Dialled, listener: &str) -> bool {
        dialled.listener(&self.config).is_some_and(|(name, _)| name == listener)
    }

    fn controller(&self) -> Option<Arc<Controller>> {
        self.controller.get()?.upgrade()
    }
}
