//! Checks of the brokers' settings.

use std::collections::{BTreeMap, BTreeSet};

use weir_admin::finding::{Outcome, Severity, named};
use weir_client::Address;
use weir_config::definition::list;
use weir_protocol::acl::{self, ANONYMOUS, AUTHORISERS};
use weir_protocol::ordered::Ordered;

use super::found;
use super::survey::{BrokerSettings, HIDDEN, Listener, Survey};
use crate::subcommands::security::design::is_loopback;

const SECURE_IT: &str = "`weir security init --from-cluster` writes the steps that secure a plaintext cluster";

/// The things that `find` names, each with the brokers that have it.
fn of_brokers(survey: &Survey, find: impl Fn(&BrokerSettings) -> Vec<String>) -> Vec<String> {
    let mut brokers: BTreeMap<String, BTreeSet<_>> = BTreeMap::new();
    for (id, settings) in &survey.brokers {
        for thing in find(settings) {
            brokers.entry(thing).or_default().insert(*id);
        }
    }
    let line =
        |(thing, ids): (String, _)| if thing.is_empty() { named(&ids) } else { format!("{thing} ({})", named(&ids)) };
    brokers.into_iter().map(line).collect()
}

/// The brokers for which `holds` is true.
pub(super) fn brokers(survey: &Survey, holds: impl Fn(&BrokerSettings) -> bool) -> Vec<String> {
    of_brokers(survey, |settings| Vec::from_iter(holds(settings).then(String::new)))
}

fn listeners(survey: &Survey, holds: impl Fn(&BrokerSettings, &Listener) -> bool) -> Vec<String> {
    of_brokers(survey, |settings| {
        settings.listeners().into_iter().filter(|it| holds(settings, it)).map(|it| it.name).collect()
    })
}

fn has_authoriser(settings: &BrokerSettings) -> bool {
    AUTHORISERS.contains(&settings.text("authorizer.class.name"))
}

fn is_anonymous_super_user(settings: &BrokerSettings) -> bool {
    acl::super_users(settings.text("super.users")).any(|user| user == ANONYMOUS)
}

pub(super) fn takes_anonymous(settings: &BrokerSettings, listener: &Listener) -> bool {
    match &*listener.protocol {
        "PLAINTEXT" => true,
        "SSL" => !settings.of_listener(listener, "ssl.client.auth").eq_ignore_ascii_case("required"),
        _ => false,
    }
}

pub(super) fn logins(survey: &Survey) -> Outcome {
    let is_remote = !listeners(survey, |settings, it| takes_anonymous(settings, it) && !it.is_local).is_empty();
    let who = if is_remote { "Every client that reaches these ports" } else { "Every program on a broker's machine" };
    let may_all = survey.brokers.values().any(|it| !has_authoriser(it) || is_anonymous_super_user(it));
    let may = match (may_all, survey.hides("super.users")) {
        (true, _) => "may read, write and delete everything",
        (false, true) => "has the rights of User:ANONYMOUS and User:*, or all if User:ANONYMOUS is a super user",
        (false, false) => "has the rights of User:ANONYMOUS and User:*",
    };
    let next = format!("use SASL_SSL, or SSL with ssl.client.auth=required; {SECURE_IT}");
    found(
        Severity::Problem,
        "listeners without a login",
        listeners(survey, takes_anonymous),
        &format!("{who} {may}."),
        &next,
    )
}

pub(super) fn encryption(survey: &Survey) -> Outcome {
    let open = listeners(survey, |_, it| !it.protocol.ends_with("SSL") && !it.is_local);
    let effect = "Every machine on the network path can read and change records, and take over a login.";
    found(Severity::Problem, "listeners without encryption", open, effect, &format!("use SASL_SSL or SSL; {SECURE_IT}"))
}

pub(super) fn authoriser(survey: &Survey) -> Outcome {
    let without = brokers(survey, |it| !has_authoriser(it));
    let effect = "Every client that gets in may do everything, unless a plugin of Apache Kafka decides.";
    let next = format!("set authorizer.class.name={} and super.users on every node", AUTHORISERS[0]);
    found(Severity::Problem, "ACLs are off", without, effect, &next)
}

pub(super) fn super_users(survey: &Survey) -> Outcome {
    let open = brokers(survey, |it| has_authoriser(it) && is_anonymous_super_user(it));
    if open.is_empty() && survey.hides("super.users") {
        return Outcome::Unanswered("the brokers do not report super.users".to_owned());
    }
    let effect = "A client that does not log in may do everything, and no ACL can deny it.";
    let next = "remove it from super.users, as soon as nodes and clients log in";
    found(Severity::Problem, "User:ANONYMOUS is a super user", open, effect, next)
}

pub(super) fn default_rights(survey: &Survey) -> Outcome {
    const KEY: &str = "allow.everyone.if.no.acl.found";
    let is_open = |it: &BrokerSettings| it.text(KEY).eq_ignore_ascii_case("true");
    let open = brokers(survey, |it| has_authoriser(it) && is_open(it));
    let effect =
        "Every client that gets in may do everything with a topic, a group or the cluster until an ACL names it.";
    let next = "give each client its rights with `weir acl allow alice --producer --topic orders` and the like, \
                then set allow.everyone.if.no.acl.found=false";
    if open.is_empty() && survey.hides(KEY) {
        let hiding = brokers(survey, |it| has_authoriser(it) && it.text(KEY) == HIDDEN);
        let effect = "If it is true, every client that gets in may do everything with a resource that no ACL names.";
        let next = "remove the key from the brokers' files: its default is false";
        return found(Severity::Problem, &format!("{KEY} is set to a hidden value"), hiding, effect, next);
    }
    found(Severity::Problem, "resources without an ACL are open", open, effect, next)
}

pub(super) fn tokens(survey: &Survey) -> Outcome {
    let faults = of_brokers(survey, |settings| {
        let mut faults = Vec::new();
        for listener in settings.listeners().iter().filter(|it| it.protocol.starts_with("SASL")) {
            let value = |key: &str| settings.of_mechanism(listener, "oauthbearer", &format!("sasl.oauthbearer.{key}"));
            let mut mechanisms = list(settings.of_listener(listener, "sasl.enabled.mechanisms"));
            let url = value("jwks.endpoint.url");
            if url.is_empty() || !mechanisms.any(|it| it.eq_ignore_ascii_case("OAUTHBEARER")) {
                continue;
            }
            let lacks_audience = value("expected.audience").is_empty();
            let allows_any = value("allow.unverified.audience").eq_ignore_ascii_case("true");
            let wrong = [
                (lacks_audience && !allows_any, "accepts only tokens without an audience"),
                (lacks_audience && allows_any, "accepts any audience"),
                (value("expected.issuer").is_empty(), "accepts any issuer"),
                (url.starts_with("http:"), "reads its keys without TLS"),
            ];
            faults.extend(
                wrong.iter().filter(|(holds, _)| *holds).map(|(_, fault)| format!("{} {fault}", listener.name)),
            );
        }
        faults
    });
    let effect = "A token that was made for another service, or with a forged key, may log in here.";
    let next = "set sasl.oauthbearer.expected.audience and expected.issuer, and an https URL for the keys";
    found(Severity::Problem, "tokens are checked loosely", faults, effect, next)
}

pub(super) fn stored_passwords(survey: &Survey) -> Outcome {
    let lacks_key = |id: &_| survey.brokers.get(id).is_some_and(|it| it.text("secrets.key.file").is_empty());
    let open = survey.with_stored_passwords.iter().copied().filter(lacks_key).into_set();
    let objects = Vec::from_iter((!open.is_empty()).then(|| named(&open)));
    let effect = "Passwords and keys that were set while a broker ran are stored in the metadata log of every node, and in its backups.";
    let next = "set secrets.key.file on every node and then set new passwords, or keep them in the brokers' files";
    found(Severity::Problem, "passwords are stored unencrypted", objects, effect, next)
}

pub(super) fn host_names(survey: &Survey) -> Outcome {
    const KEY: &str = "ssl.endpoint.identification.algorithm";
    let unchecked = listeners(survey, |settings, listener| {
        let mut dialled =
            ["inter.broker.listener.name", "security.inter.broker.protocol", "controller.listener.names"].into_iter();
        let is_dialled = dialled.any(|key| list(settings.text(key)).any(|it| it.eq_ignore_ascii_case(&listener.name)));
        is_dialled && listener.protocol.ends_with("SSL") && settings.of_listener(listener, KEY).is_empty()
    });
    let effect = "Every holder of a trusted certificate can pose as a node.";
    found(Severity::Note, "nodes do not check each other's host names", unchecked, effect, &format!("set {KEY}=https"))
}

pub(super) fn audit(survey: &Survey) -> Outcome {
    if survey.brokers.values().all(|it| !it.0.contains_key("audit.log.file")) {
        return Outcome::Unanswered("only Weir has an audit log".to_owned());
    }
    let without = brokers(survey, |it| it.text("audit.log.file").is_empty() && it.text("audit.log.topic").is_empty());
    let effect = "Logins and changes are not recorded.";
    found(Severity::Note, "there is no audit log", without, effect, "set audit.log.file or audit.log.topic")
}

pub(super) fn metrics(survey: &Survey) -> Outcome {
    let is_local = |address: &str| address.parse::<Address>().is_ok_and(|it| is_loopback(&it.host));
    let open = brokers(survey, |it| !it.text("http.listener").is_empty() && !is_local(it.text("http.listener")));
    let effect = "Every client that reaches that port sees the names of topics and groups.";
    let next = "keep the port behind a firewall, or set http.listener=127.0.0.1:9644";
    found(Severity::Note, "metrics are served without a login", open, effect, next)
}
