//! The authoriser that the settings name, and the checks that it does not refuse the nodes themselves.

use std::net::IpAddr;
use std::sync::Arc;

use weir_config::{BrokerConfig, ConfigError, Key, ListenerConfig, SecurityProtocol, Settings, Text, host_name, key};
use weir_controller::image::MetadataImage;
use weir_coordinator::CONSUMER_OFFSETS;
use weir_protocol::acl::{self, AUTHORISERS, AddressRange, STANDARD_AUTHORISER, WILDCARD_PRINCIPAL};
use weir_quorum::ConfiguredVoters;

use super::listener::{Dialled, own_login};
use super::{non_empty, wrong};
use crate::process::StartError;
use crate::security::tls as tls_settings;
use crate::security::{AclAuthoriser, Asker, Authoriser, Operation, Principal, Resource, Security};

const CLASS: &str = "authorizer.class.name";
const SUPER_USERS: Key<Text> = key!("super.users");
const ALLOW_EVERYONE: Key<bool> = key!("allow.everyone.if.no.acl.found");

/// The rights of a node. The topic stands for all, whose offsets followers ask for.
const NEEDED: [(Operation, Resource<'_>); 3] = [
    (Operation::ClusterAction, Resource::Cluster),
    (Operation::Describe, Resource::Cluster),
    (Operation::Describe, Resource::Topic(CONSUMER_OFFSETS.name)),
];

/// An unknown class stops the node, which would otherwise allow what that class denies.
pub(super) fn read(settings: &Settings) -> Result<Option<Arc<dyn Authoriser>>, ConfigError> {
    let Some(class) = non_empty(settings, CLASS) else { return Ok(None) };
    if !AUTHORISERS.contains(&class) {
        let reason = format!(
            "Java classes cannot be loaded: name {STANDARD_AUTHORISER} for ACLs, or remove the key to let every client do \
             everything"
        );
        return Err(wrong(settings, CLASS, reason));
    }
    if super_users(settings).any(|user| !user.contains(':')) {
        return Err(wrong(
            settings,
            &SUPER_USERS,
            "Each super user is written as User:NAME, with semicolons between them",
        ));
    }
    let super_users = super_users(settings).map(str::to_owned).collect();
    Ok(Some(Arc::new(AclAuthoriser { super_users, allows_without_acl: settings.flag(ALLOW_EVERYONE) })))
}

fn super_users(settings: &Settings) -> impl Iterator<Item = &str> {
    acl::super_users(settings.text(SUPER_USERS))
}

/// Checks that controllers with this node's settings would take its calls. The calls between voters come before any ACL is
/// read, so only a super user's are taken. A voter that is alone needs none, and its brokers repeat theirs.
pub fn check_controller_principal(config: &BrokerConfig, security: &Security) -> Result<(), StartError> {
    if config.quorum.is_none() || !config.roles.controller {
        return Ok(());
    }
    let without_acls = is_only_voter(config).then(MetadataImage::default);
    check(config, security, without_acls.as_ref(), Dialled::Controllers)
}

fn is_only_voter(config: &BrokerConfig) -> bool {
    config.quorum.as_ref().filter(|_| config.roles.controller).is_some_and(|quorum| match &quorum.voters {
        ConfiguredVoters::Named(voters) => voters.len() == 1,
        // One address may also be that of another controller, or a name for all of them.
        ConfiguredVoters::Bootstrap(servers) => {
            matches!(&servers[..], [only] if quorum.listeners.iter().any(|it| is_at(it, &only.host, only.port)))
        }
    })
}

/// Whether the settings show that an address is that of this node's `listener`. No name is looked up.
fn is_at(listener: &ListenerConfig, host: &str, port: u16) -> bool {
    let is_loopback = |host: &str| host == "localhost" || host.parse::<IpAddr>().is_ok_and(|it| it.is_loopback());
    let is_host = |own: &str| own.eq_ignore_ascii_case(host) || (is_loopback(own) && is_loopback(host));
    let is_machine = || is_loopback(host) || host_name().is_some_and(|name| is_host(&name));
    let is_bound = listener.port == port && (is_host(&listener.host) || (listener.is_wildcard() && is_machine()));
    is_bound || listener.advertised.as_ref().is_some_and(|(own, own_port)| is_host(own) && *own_port == port)
}

/// Checks that brokers with this node's settings would let it replicate. A node that is a cluster by itself dials no
/// broker, and is refused only if no client at all could do anything.
pub fn check_broker_principal(
    config: &BrokerConfig,
    security: &Security,
    image: &MetadataImage,
) -> Result<(), StartError> {
    let settings = &config.settings;
    // The first ACL on all topics must not cost such a node its next start.
    let is_alone = is_only_voter(config) && image.brokers().all(|broker| broker.id == config.node_id);
    if config.quorum.is_some() && !(is_alone && settings.flag(ALLOW_EVERYONE)) {
        return check(config, security, Some(image), Dialled::Brokers);
    }
    let has_rights = super_users(settings).next().is_some() || image.acls().count() > 0;
    if security.authoriser.is_none() || has_rights || settings.flag(ALLOW_EVERYONE) {
        return Ok(());
    }
    let reason = format!(
        "{CLASS} is set, and without a super user or an ACL no client may do anything: set {SUPER_USERS}=User:NAME to an \
         administrator, or to User:ANONYMOUS for clients that do not log in"
    );
    Err(wrong(settings, &SUPER_USERS, reason).into())
}

fn check(
    config: &BrokerConfig,
    security: &Security,
    image: Option<&MetadataImage>,
    dialled: Dialled,
) -> Result<(), StartError> {
    if security.authoriser.is_none() {
        return Ok(());
    }
    let (Some((listener, protocol)), settings) = (dialled.listener(config), &config.settings) else { return Ok(()) };
    let principal = match protocol {
        SecurityProtocol::Plaintext => Principal::ANONYMOUS.clone(),
        SecurityProtocol::Ssl => tls_settings::own_name(settings, listener)?
            .map_or_else(|| Principal::ANONYMOUS.clone(), |name| Principal::user(&name)),
        _ => match own_login(config, dialled)?.as_ref().and_then(|login| login.user()) {
            Some(user) => Principal::user(user),
            // The user of a token is known only to the node that checks it.
            None => return Ok(()),
        },
    };
    if has_rights_of_a_node(security, image, &principal) {
        return Ok(());
    }
    let line: Vec<&str> = super_users(settings).chain([principal.as_str()]).collect();
    let mut reason = format!(
        "Nodes reach each other on the listener {listener} as {principal}, which the authorizer would reject: set {SUPER_USERS}={}",
        line.join(";")
    );
    if image.is_none() && settings.flag(ALLOW_EVERYONE) {
        reason =
            format!("{ALLOW_EVERYONE} counts once the ACLs are read, and voters call each other before that. {reason}");
    }
    if principal == *Principal::ANONYMOUS {
        reason += " (then every client that does not log in may do everything; `weir security init` gives nodes certificates)";
    }
    Err(wrong(settings, &SUPER_USERS, reason).into())
}

/// Whether nodes with these settings would take the calls of `principal`. Without an `image` no ACL counts.
pub(crate) fn has_rights_of_a_node(security: &Security, image: Option<&MetadataImage>, principal: &Principal) -> bool {
    let Some(authoriser) = &security.authoriser else { return true };
    // An ACL for one host cannot be judged here: this node's address depends on the node that it dials.
    let acls = image.into_iter().flat_map(|image| image.acls().iter()).map(|stored| &stored.acl);
    let own = acls.filter(|acl| [principal.as_str(), WILDCARD_PRINCIPAL].contains(&&*acl.principal));
    let named = own.filter_map(|acl| acl.range().as_ref().map(AddressRange::first).or_else(|| acl.host.parse().ok()));
    let mut hosts = named.chain([[0, 0, 0, 0].into()]);
    let may = |host, (operation, resource)| {
        let asker = Asker { principal, host, decisions: None };
        authoriser.allows(image.map(MetadataImage::acls), asker, operation, resource)
    };
    hosts.any(|host| NEEDED.into_iter().all(|right| may(host, right)))
}
