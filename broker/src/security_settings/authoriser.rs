//! The authoriser that the settings name, and the checks that it does not refuse the nodes themselves.

use std::sync::Arc;

use weir_controller::image::MetadataImage;
use weir_protocol::acl::{self, AUTHORISERS, STANDARD_AUTHORISER};

use super::listener::{Dialled, own_login};
use super::{non_empty, wrong};
use crate::config::{BrokerConfig, ConfigError, Settings};
use crate::coordinator::CONSUMER_OFFSETS;
use crate::net::SecurityProtocol;
use crate::security::{AclAuthoriser, Asker, Authoriser, Operation, Principal, Resource, Security};
use crate::start::StartError;
use crate::tls_settings;

const CLASS: &str = "authorizer.class.name";
const SUPER_USERS: &str = "super.users";

/// The rights of a node. The topic stands for all, whose offsets followers ask for.
const NEEDED: [(Operation, Resource<'_>); 3] = [
    (Operation::ClusterAction, Resource::Cluster),
    (Operation::Describe, Resource::Cluster),
    (Operation::Describe, Resource::Topic(CONSUMER_OFFSETS.name)),
];

/// Another class stops a node that `has_logins`. Any other node starts, as it did before there were ACLs.
pub(super) fn read(settings: &Settings, has_logins: bool) -> Result<Option<Arc<dyn Authoriser>>, ConfigError> {
    let Some(class) = non_empty(settings, CLASS) else { return Ok(None) };
    if !AUTHORISERS.contains(&class) {
        let kafkas = STANDARD_AUTHORISER;
        if has_logins {
            return Err(wrong(
                settings,
                CLASS,
                format!("Java classes cannot be loaded: name {kafkas}, or remove the key"),
            ));
        }
        tracing::warn!(
            "{CLASS}={class} cannot be loaded, so EVERY client may do EVERYTHING; ACLs need {CLASS}={kafkas}"
        );
        return Ok(None);
    }
    if super_users(settings).any(|user| !user.contains(':')) {
        return Err(wrong(
            settings,
            SUPER_USERS,
            "Each super user is written as User:NAME, with semicolons between them",
        ));
    }
    let super_users = super_users(settings).map(str::to_owned).collect();
    Ok(Some(Arc::new(AclAuthoriser {
        super_users,
        allows_without_acl: settings.flag("allow.everyone.if.no.acl.found"),
    })))
}

fn super_users(settings: &Settings) -> impl Iterator<Item = &str> {
    acl::super_users(settings.text(SUPER_USERS))
}

/// Checks that controllers with this node's settings would take its calls. They come before any ACL is read, so only a
/// super user's are taken.
pub(crate) fn check_controller_principal(config: &BrokerConfig, security: &Security) -> Result<(), StartError> {
    match &config.quorum {
        Some(_) if config.roles.controller => check(config, security, None, Dialled::Controllers),
        _ => Ok(()),
    }
}

/// Checks that brokers with this node's settings would let it replicate. A node that is a cluster by itself dials no
/// broker, and is refused only if no client at all could do anything.
pub(crate) fn check_broker_principal(
    config: &BrokerConfig,
    security: &Security,
    image: &MetadataImage,
) -> Result<(), StartError> {
    let settings = &config.settings;
    if config.quorum.is_some() {
        return check(config, security, Some(image), Dialled::Brokers);
    }
    let has_rights = super_users(settings).next().is_some() || image.acls().count() > 0;
    if security.authoriser.is_none() || has_rights || settings.flag("allow.everyone.if.no.acl.found") {
        return Ok(());
    }
    let reason = format!(
        "{CLASS} is set, and without a super user or an ACL no client may do anything: set {SUPER_USERS}=User:NAME to an \
         administrator, or to User:ANONYMOUS for clients that do not log in"
    );
    Err(wrong(settings, SUPER_USERS, reason).into())
}

fn check(
    config: &BrokerConfig,
    security: &Security,
    image: Option<&MetadataImage>,
    dialled: Dialled,
) -> Result<(), StartError> {
    let Some(authoriser) = &security.authoriser else { return Ok(()) };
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
    // An ACL for one host cannot be judged here: this node's address depends on the node that it dials.
    let own_hosts =
        image.into_iter().flat_map(|image| image.acls().iter()).filter(|it| *it.acl.principal == *principal.as_str());
    let mut hosts = own_hosts.filter_map(|it| it.acl.host.parse().ok()).chain([[0, 0, 0, 0].into()]);
    let may = |host, (operation, resource)| {
        let asker = Asker { principal: &principal, host, decisions: None };
        authoriser.allows(image.map(MetadataImage::acls), asker, operation, resource)
    };
    if hosts.any(|host| NEEDED.into_iter().all(|right| may(host, right))) {
        return Ok(());
    }
    let line: Vec<&str> = super_users(settings).chain([principal.as_str()]).collect();
    let mut reason = format!(
        "Nodes reach each other on the listener {listener} as {principal}, which the authoriser would refuse: set {SUPER_USERS}={}",
        line.join(";")
    );
    if principal == *Principal::ANONYMOUS {
        reason += " (then every client that does not log in may do everything; `weir security init` gives nodes certificates)";
    }
    Err(wrong(settings, SUPER_USERS, reason).into())
}
