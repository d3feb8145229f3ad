//! The nodes of a running plaintext cluster: from their files, or from the settings that its brokers tell.
//!
//! The brokers that serverless mode has added are not among them: the cluster starts those, not the operator.

use std::path::PathBuf;

use weir_client::{Admin, ConfigResource};
use weir_config::effective::ConfigSource;
use weir_config::{BrokerConfig, ListenerConfig, SecurityProtocol, key, serverless};
use weir_quorum::ConfiguredVoters;

use super::SetupError;
use super::design::address;
use super::node_file::NodeFile;
use crate::error::CommandError;

/// A node as it runs now.
pub(super) struct PresentNode {
    pub(super) file: NodeFile,
    pub(super) config: BrokerConfig,
    /// The host at which the cluster lists this broker, if the cluster was asked.
    listed_host: Option<String>,
}

impl PresentNode {
    pub(super) fn new(mut file: NodeFile, listed_host: Option<String>) -> Result<Self, String> {
        let config = file.config()?;
        // A plaintext node ignores its TLS and SASL keys. They are removed, so that they do not mix with the new ones.
        file.remove(is_of_tls_or_sasl);
        let node = Self { file, config, listed_host };
        let dialled = node.config.quorum.iter().map(|quorum| (&quorum.listener_name, quorum.protocol));
        let mut all = node.listeners().map(|it| (&it.name, it.protocol)).chain(dialled);
        if let Some((name, protocol)) = all.find(|(_, protocol)| *protocol != SecurityProtocol::Plaintext) {
            return Err(format!(
                "the listener {name} uses {} already; these steps begin in plaintext",
                protocol.name()
            ));
        }
        drop(all);
        Ok(node)
    }

    pub(super) fn id(&self) -> i32 {
        self.config.node_id.0
    }

    /// Its source of added brokers, if it is in serverless mode.
    pub(super) fn provisioner(&self) -> Option<&str> {
        let settings = &self.config.settings;
        settings.flag(serverless::ENABLE).then(|| settings.text(key!("serverless.provisioner")))
    }

    /// Whether its cluster keeps this id for the brokers that it adds.
    fn adds(&self, id: i32) -> bool {
        self.provisioner().is_some() && i64::from(id) >= self.config.settings.number(key!("serverless.broker.id.base"))
    }

    /// Its listeners for clients and brokers, and then those for controllers.
    pub(super) fn listeners(&self) -> impl Iterator<Item = &ListenerConfig> {
        self.config.all_listeners()
    }

    /// The host of its own entry in `controller.quorum.voters`.
    pub(super) fn voter_host(&self) -> Option<String> {
        match &self.config.quorum.as_ref()?.voters {
            ConfiguredVoters::Named(voters) => Some(voters.get(&self.config.node_id)?.first()?.host.clone()),
            ConfiguredVoters::Bootstrap(_) => None,
        }
    }

    /// The host at which `listener` is reached. If the settings name none, another of the node's hosts.
    pub(super) fn host_of(&self, listener: &ListenerConfig) -> Result<String, SetupError> {
        let named = [listener].into_iter().chain(self.listeners()).map(|it| address(it).host).find(|it| !it.is_empty());
        named.or_else(|| self.voter_host()).or_else(|| self.listed_host.clone()).ok_or_else(|| {
            SetupError::new(format!("node {} has no host name for its certificate", self.id()))
                .hinting(format!("add advertised.listeners={}://HOST:{} to its file", listener.name, listener.port))
        })
    }
}

fn is_of_tls_or_sasl(key: &str) -> bool {
    key.split('.').any(|part| part == "ssl" || part == "sasl")
}

pub(super) fn read(paths: &[PathBuf]) -> Result<Vec<PresentNode>, SetupError> {
    let node = |path: &PathBuf| {
        let wrong = |reason| SetupError::new(format!("{}: {reason}", path.display()));
        match NodeFile::read(path)? {
            file if file.is_empty() => Err(wrong("it has no settings".to_owned())
                .hinting("--from-cluster queries a node that runs without a file")),
            file => PresentNode::new(file, None).map_err(wrong),
        }
    };
    paths.iter().map(node).collect()
}

/// Asks each broker that an operator has started for the settings that it was started with.
pub(super) async fn ask(admin: &Admin) -> Result<Vec<PresentNode>, CommandError> {
    const WITH_FILES: &str = "--from takes the nodes' files instead";
    let is_added = |nodes: &[PresentNode], id: i32| nodes.iter().any(|node| node.adds(id));
    let mut nodes: Vec<PresentNode> = Vec::new();
    // The ids ascend, so the operator's nodes come first.
    for (id, broker) in &admin.client().metadata().brokers {
        if is_added(&nodes, id.0) {
            continue;
        }
        let failed = |error| CommandError::client(format!("read the settings of broker {id}"), error);
        let answer = admin.describe_configs(&[ConfigResource::Broker(*id)]).await.map_err(failed)?;
        let mut file = NodeFile::default();
        for setting in
            answer.into_iter().map(|(_, settings)| settings).next().transpose().map_err(failed)?.unwrap_or_default()
        {
            let mut layers = setting.synonyms.iter();
            let started_with =
                layers.find(|it| it.source == ConfigSource::StaticBroker as i8 && it.name == setting.name);
            match started_with.map(|it| &it.value) {
                Some(Some(value)) => file.set(&setting.name, value),
                Some(None) if !is_of_tls_or_sasl(&setting.name) => {
                    let reason = format!("broker {id} does not report the value of {}", setting.name);
                    return Err(SetupError::new(reason).hinting(WITH_FILES).into());
                }
                _ => {}
            }
        }
        let node = PresentNode::new(file, Some(broker.address.host.clone()));
        nodes.push(node.map_err(|reason| SetupError::new(format!("broker {id}: {reason}")))?);
    }
    // Nodes that are only controllers, and brokers that are away, are members of the quorum too.
    if nodes.iter().any(|node| node.config.quorum.is_some()) {
        let quorum =
            admin.describe_quorum().await.map_err(|error| CommandError::client("describe the quorum", error))?;
        let observers = quorum.observers.iter().filter(|member| !is_added(&nodes, member.replica_id.0));
        let mut members = quorum.current_voters.iter().chain(observers).map(|member| member.replica_id.0);
        if let Some(id) = members.find(|id| nodes.iter().all(|node| node.id() != *id)) {
            let reason = format!("node {id} does not report its settings: it is unreachable, or only a controller");
            return Err(SetupError::new(reason).hinting(WITH_FILES).into());
        }
    }
    Ok(nodes)
}
