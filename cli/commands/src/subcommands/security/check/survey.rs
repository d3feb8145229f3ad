//! Collects the facts about a cluster's security that the checks judge.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::join_all;
use weir_client::{Admin, ClientError, ConfigResource};
use weir_config::definition::list;
use weir_config::effective::ConfigSource;
use weir_private::accounts::{AccountsRequest, AccountsResponse};
use weir_private::troubles::Trouble;
use weir_protocol::acl::{Acl, AclFilter};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::BrokerId;
use weir_protocol::ordered::Ordered;

use crate::error::{CommandError, reason};
use crate::subcommands::security::design::is_loopback;

/// Stands for the value of a key that is set and that the broker does not tell. Apache Kafka treats its authoriser's
/// keys as secrets.
pub(super) const HIDDEN: &str = "[hidden]";

/// The settings of all brokers in service, the ACLs and the users. An error is the reason why there is no answer.
#[derive(Debug)]
pub(super) struct Survey {
    pub(super) brokers: BTreeMap<BrokerId, BrokerSettings>,
    pub(super) acls: Result<Vec<Acl>, String>,
    /// The brokers that were given a password or a private key while they ran.
    pub(super) with_stored_passwords: BTreeSet<BrokerId>,
    /// Users with a password or an access key.
    pub(super) users: Result<BTreeSet<String>, String>,
    /// The problems that each broker reports about itself.
    pub(super) troubles: BTreeMap<BrokerId, Result<Vec<Trouble>, String>>,
}

/// Every key that a broker knows, with its value if it tells one.
#[derive(Clone, Debug, Default)]
pub(super) struct BrokerSettings(pub(super) BTreeMap<String, Option<String>>);

/// A listener of a broker, or of the controllers that it dials.
#[derive(Debug)]
pub(super) struct Listener {
    pub(super) name: String,
    pub(super) protocol: String,
    /// Whether it takes connections only from its own machine.
    pub(super) is_local: bool,
}

impl BrokerSettings {
    /// The value, or an empty text.
    pub(super) fn text(&self, key: &str) -> &str {
        self.0.get(key).and_then(Option::as_deref).unwrap_or_default().trim()
    }

    /// The value for one listener: with its prefix, or else without.
    pub(super) fn of_listener(&self, listener: &Listener, key: &str) -> &str {
        let own = format!("listener.name.{}.{key}", listener.name.to_ascii_lowercase());
        self.text(if self.0.get(&own).is_some_and(Option::is_some) { &own } else { key })
    }

    /// The value for one mechanism of a listener.
    pub(super) fn of_mechanism(&self, listener: &Listener, mechanism: &str, key: &str) -> &str {
        let own = self.text(&format!("listener.name.{}.{mechanism}.{key}", listener.name.to_ascii_lowercase()));
        if own.is_empty() { self.of_listener(listener, key) } else { own }
    }

    pub(super) fn listeners(&self) -> Vec<Listener> {
        let host_of =
            |address: &str| address.rsplit_once(':').map(|(host, _)| host.trim_matches(['[', ']']).to_owned());
        let own = list(self.text("listeners")).filter_map(|it| it.split_once("://"));
        let mut found: Vec<_> = own.map(|(name, address)| self.listener(name, host_of(address))).collect();
        let has_quorum =
            ["voters", "bootstrap.servers"].iter().any(|it| !self.text(&format!("controller.quorum.{it}")).is_empty());
        let dialled = list(self.text("controller.listener.names")).next().filter(|_| has_quorum);
        if let Some(name) = dialled.filter(|name| found.iter().all(|it| !it.name.eq_ignore_ascii_case(name))) {
            found.push(self.listener(name, None));
        }
        found
    }

    fn listener(&self, name: &str, host: Option<String>) -> Listener {
        let name = name.to_ascii_uppercase();
        let mut pairs = list(self.text("listener.security.protocol.map")).filter_map(|pair| pair.split_once(':'));
        let mapped = pairs.find(|(known, _)| known.trim().eq_ignore_ascii_case(&name));
        let protocol = match mapped {
            Some((_, protocol)) => protocol.trim().to_ascii_uppercase(),
            None if ["SSL", "SASL_SSL", "SASL_PLAINTEXT"].contains(&&*name) => name.clone(),
            None => "PLAINTEXT".to_owned(),
        };
        Listener { name, protocol, is_local: host.is_some_and(|host| is_loopback(&host)) }
    }
}

impl Survey {
    /// Whether a broker does not tell its value of `key`.
    pub(super) fn hides(&self, key: &str) -> bool {
        self.brokers.values().any(|broker| broker.text(key) == HIDDEN)
    }
}

/// Asks the cluster. Fails if a broker does not tell its settings: nothing can be said without them.
pub(super) async fn ask(admin: &Admin) -> Result<Survey, CommandError> {
    let metadata = admin.client().metadata();
    let settings = join_all(metadata.brokers.keys().map(async |id| {
        let failed = |error| CommandError::client(format!("read the settings of broker {id}"), error);
        settings_of(admin, *id).await.map(|settings| (*id, settings)).map_err(failed)
    }));
    let told = settings.await.into_iter().collect::<Result<Vec<_>, _>>()?;
    let with_stored_passwords = told.iter().filter(|(_, (_, stores))| *stores).map(|(id, _)| *id).into_set();
    let brokers = told.into_iter().map(|(id, (settings, _))| (id, settings)).into_map();
    let acls = match admin.describe_acls(&AclFilter::default()).await {
        Err(error) if error.code() == Some(ErrorCode::SecurityDisabled) => Ok(Vec::new()),
        answer => answer.map_err(|error| reason(&error)),
    };
    let troubles =
        metadata.brokers.keys().map(async |id| (*id, admin.security_troubles(*id).await.map_err(|it| reason(&it))));
    let troubles = join_all(troubles).await.into_iter().into_map();
    let mut survey = Survey { brokers, acls, with_stored_passwords, users: Ok(BTreeSet::new()), troubles };
    survey.users = admin.scram_users().await.map(|users| users.into_keys().into_set()).map_err(|error| reason(&error));
    let has_keys = survey.brokers.values().any(|broker| !broker.text("secrets.key.file").is_empty());
    if let (true, Ok(users)) = (has_keys, &mut survey.users)
        && let Ok(AccountsResponse::AccessKeys(keys)) =
            admin.client().ask_accounts(&AccountsRequest::ListAccessKeys).await
    {
        users.extend(keys.into_iter().map(|key| key.user));
    }
    Ok(survey)
}

/// A broker's settings, and whether the metadata holds a password among them.
async fn settings_of(admin: &Admin, broker: BrokerId) -> Result<(BrokerSettings, bool), ClientError> {
    let (mut settings, mut stores_password) = (BrokerSettings::default(), false);
    for (_, answer) in admin.describe_configs(&[ConfigResource::Broker(broker)]).await? {
        for setting in answer? {
            let is_public = [".certificates", ".certificate.chain"].iter().any(|end| setting.name.ends_with(end));
            stores_password |=
                setting.is_sensitive && !is_public && setting.config_source == ConfigSource::DynamicBroker as i8;
            let is_hidden = setting.is_sensitive && setting.config_source != ConfigSource::Default as i8;
            let value = setting.value.map(|value| value.to_string()).or_else(|| is_hidden.then(|| HIDDEN.to_owned()));
            settings.0.insert(setting.name.to_string(), value);
        }
    }
    Ok((settings, stores_password))
}
