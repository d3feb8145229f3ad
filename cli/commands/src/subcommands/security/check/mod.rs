//! `weir security check`: what is open in a running cluster, to whom, and how to close it.
//!
//! Only `survey` talks to the cluster. The checks are pure. A node that is only a controller tells no settings, so its
//! listener is judged by the brokers' settings for it.

mod at_rest;
mod certificates;
mod rights;
mod settings;
mod survey;
mod web;

use clap::Args;
use serde::Serialize;
use weir_admin::finding::{Finding, Outcome, Severity, counted};
use weir_client::Admin;

use crate::connection::ClusterOptions;
use crate::error::CommandError;
use crate::input::help::examples;
use crate::output::checked::Checked;
use crate::output::{self, Format};
use survey::Survey;

type Check = fn(&Survey) -> Outcome;

/// Every check by its name in the output, the gravest first.
const CHECKS: [(&str, Check); 23] = [
    ("logins", settings::logins),
    ("encryption", settings::encryption),
    ("web-logins", web::logins),
    ("web-passwords", web::passwords),
    ("web-host-names", web::host_names),
    ("console-logins", web::console),
    ("console-urls", web::console_urls),
    ("certificates", certificates::refused),
    ("authoriser", settings::authoriser),
    ("super-users", settings::super_users),
    ("node-logins", rights::node_logins),
    ("default-rights", settings::default_rights),
    ("acls-for-all", rights::acls_for_all),
    ("tokens", settings::tokens),
    ("stored-passwords", settings::stored_passwords),
    ("master-keys", at_rest::master_keys),
    ("plain-data", at_rest::plain_data),
    ("former-keys", at_rest::former_keys),
    ("host-names", settings::host_names),
    ("administrators", rights::administrators),
    ("idle-users", rights::idle_users),
    ("audit", settings::audit),
    ("metrics", settings::metrics),
];

/// Show what is unprotected, who can access it, and how to secure it: exit status 0 if nothing is, 1 otherwise.
#[derive(Debug, Args)]
#[command(after_help = examples!["weir security check", "weir security check --verbose"])]
pub(super) struct Arguments {
    /// List every check, also those that found nothing.
    #[arg(long, short)]
    verbose: bool,
}

/// The output of `-o json`.
#[derive(Debug, Serialize)]
struct Report {
    /// Whether no check found a problem, and the ACLs could be read.
    secure: bool,
    /// Number of brokers in service.
    brokers: usize,
    checks: Vec<Checked>,
    #[serde(skip)]
    verdict: String,
}

impl Report {
    fn new(survey: &Survey) -> Self {
        let checks: Vec<_> = CHECKS.iter().map(|(name, check)| Checked::new(name, check(survey))).collect();
        let problems = checks.iter().filter(|it| it.verdict == "problem").count();
        let brokers = counted(survey.brokers.len(), "broker");
        let verdict = match (problems, &survey.acls) {
            (0, Ok(acls)) => format!("nothing is open: {brokers}, {}", counted(acls.len(), "ACL")),
            (0, Err(reason)) => format!("the settings of {brokers} are closed, but the ACLs cannot be read: {reason}"),
            _ => format!("{}: {brokers}", counted(problems, "problem")),
        };
        Self { secure: problems == 0 && survey.acls.is_ok(), brokers: survey.brokers.len(), checks, verdict }
    }

    fn screen(&self, verbose: bool) -> String {
        let mut text = self.verdict.clone();
        text.extend(self.checks.iter().filter_map(|it| it.block(self.secure)));
        text.extend(verbose.then(|| format!("\n\n{}", Checked::table(&self.checks))));
        text
    }
}

pub(super) async fn run(arguments: &Arguments, cluster: &ClusterOptions) -> Result<(), CommandError> {
    let report = Report::new(&survey::ask(&Admin::new(cluster.connect().await?)).await?);
    match cluster.output {
        Format::Json => output::print_json(&report)?,
        Format::Table => output::print(&report.screen(arguments.verbose))?,
    }
    if report.secure { Ok(()) } else { Err(CommandError::Told) }
}

/// A finding about `objects`, if there are any.
fn found(severity: Severity, what: &str, objects: Vec<String>, effect: &str, next: &str) -> Outcome {
    if objects.is_empty() {
        Outcome::Well
    } else {
        Outcome::Found(Finding { severity, what: what.into(), objects, effect: effect.into(), next: next.into() })
    }
}

#[cfg(test)]
mod tests {
    use weir_private::troubles::{Facts, Kind, Trouble};
    use weir_protocol::acl::{Acl, CLUSTER_NAME, Operation, PatternType, Permission, ResourceType};
    use weir_protocol::ids::BrokerId;

    use super::survey::BrokerSettings;
    use super::*;

    const CLOSED: &str = "listeners=A://:1,B://:2 listener.security.protocol.map=A:SASL_SSL,B:SSL,C:SSL \
        controller.listener.names=C controller.quorum.voters=3@c:3 \
        inter.broker.listener.name=B ssl.client.auth=required audit.log.file=a \
        secrets.key.file=s encryption.key.file=k \
        ssl.endpoint.identification.algorithm=https super.users=User:admin sasl.enabled.mechanisms=OAUTHBEARER \
        authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer";

    /// Two brokers, of which the second has `changes`.
    fn survey(changes: &str) -> Survey {
        let settings = |changes: &str| {
            let pairs = CLOSED.split(' ').chain(changes.split(' ')).filter_map(|pair| pair.split_once('='));
            BrokerSettings(pairs.map(|(key, value)| (key.to_owned(), Some(value.to_owned()))).collect())
        };
        let brokers = [(BrokerId(1), settings("")), (BrokerId(2), settings(changes))].into();
        Survey {
            brokers,
            acls: Ok(Vec::new()),
            with_stored_passwords: [].into(),
            users: Ok(["admin".to_owned()].into()),
            troubles: [].into(),
        }
    }

    /// The headline of each finding. The commands of its next step are checked.
    fn findings(survey: &Survey) -> Vec<String> {
        let outcomes = CHECKS.iter().map(|(_, check)| check(survey)).filter(|it| matches!(it, Outcome::Found(_)));
        outcomes.map(|outcome| crate::tests::found(outcome).headline()).collect()
    }

    #[test]
    fn each_opening_in_the_settings_is_named_with_its_broker() {
        assert_eq!(Report::new(&survey("")).screen(false), "nothing is open: 2 brokers, 0 ACLs");
        let keys = "listener.name.a.oauthbearer.sasl.oauthbearer.jwks.endpoint.url=https://k sasl.oauthbearer.expected.issuer=i";
        for (changes, headline) in [
            ("listener.name.c.ssl.client.auth=requested", "listeners without a login: C (broker 2)"),
            (
                "listener.security.protocol.map=A:SASL_PLAINTEXT,B:SSL,C:SSL",
                "listeners without encryption: A (broker 2)",
            ),
            ("authorizer.class.name=", "ACLs are off: broker 2"),
            ("super.users=User:admin;User:ANONYMOUS", "User:ANONYMOUS is a super user: broker 2"),
            ("allow.everyone.if.no.acl.found=true", "resources without an ACL are open: broker 2"),
            (keys, "tokens are checked loosely: A accepts only tokens without an audience (broker 2)"),
            (
                "listener.name.b.ssl.endpoint.identification.algorithm=",
                "nodes do not check each other's host names: B (broker 2)",
            ),
            (
                "allow.everyone.if.no.acl.found=[hidden]",
                "allow.everyone.if.no.acl.found is set to a hidden value: broker 2",
            ),
            ("encryption.key.file=", "nothing is encrypted at rest: broker 2"),
            ("audit.log.file=", "there is no audit log: broker 2"),
            ("http.listener=0.0.0.0:9644", "metrics are served without a login: broker 2"),
        ] {
            assert_eq!(findings(&survey(changes)), [headline]);
        }
    }

    #[test]
    fn the_web_listener_is_judged_by_its_own_address_and_the_logins_of_its_kafka_listener() {
        let plain = "listeners=PLAINTEXT://127.0.0.1:1";
        let sasl = "listeners=PLAINTEXT://:1,SASL_PLAINTEXT://:2";
        for (listeners, web, expected) in [
            ("", "0.0.0.0:9080 web.host.names=*", None),
            (plain, "[::1]:9080", None),
            (plain, ":9080", None),
            (plain, " web.host.names=*", None),
            (plain, "0.0.0.0:9080", Some("needs no login")),
            (plain, "localhost:9080 web.host.names=a,*", Some("answers to any host name")),
            (sasl, "127.0.0.1:9080", None),
            (sasl, ":9080", Some("accepts logins without TLS")),
            (sasl, ":9080 web.security.listener.name=plaintext", Some("needs no login")),
        ] {
            let mut found = findings(&survey(&format!("{listeners} web.listener={web}")));
            found.retain(|headline| headline.starts_with("the web listener"));
            let expected = expected.map(|what| format!("the web listener {what}: broker 2"));
            assert_eq!(found, Vec::from_iter(expected), "{listeners} {web}");
        }
    }

    #[test]
    fn a_cluster_that_is_encrypted_in_part_has_a_problem_and_one_without_any_key_a_note() {
        let trouble = |facts| Trouble {
            facts,
            severity: Severity::Note,
            what: "any words".into(),
            effect: "E.".into(),
            next: "wait".into(),
        };
        let of_controller = || trouble(Facts::of(Kind::WithoutMasterKey)).of_controller(BrokerId(3));
        let mut survey = survey("encryption.key.file= encryption.key.command=[hidden]");
        assert!(Report::new(&survey).secure);
        survey.troubles.insert(BrokerId(1), Ok(vec![of_controller()]));
        survey
            .troubles
            .insert(BrokerId(2), Ok(vec![of_controller(), trouble(Facts::at(Kind::InTheClear, "5 bytes of logs"))]));
        let expected =
            ["nothing is encrypted at rest: controller 3", "data are still in the clear: 5 bytes of logs (broker 2)"];
        assert_eq!((findings(&survey), Report::new(&survey).secure), (expected.map(String::from).to_vec(), false));
        survey.troubles = [(BrokerId(1), Ok(vec![trouble(Facts::at(Kind::UnderFormerKey, "the bucket"))]))].into();
        assert_eq!(findings(&survey), ["a former master key may still be needed: the bucket (broker 1)"]);
        survey.troubles.clear();
        survey.brokers.values_mut().for_each(|broker| broker.0.retain(|key, _| !key.starts_with("encryption.")));
        assert_eq!((findings(&survey).len(), Report::new(&survey).secure), (1, true));
    }

    #[test]
    fn rights_for_every_client_are_a_problem_and_unread_acls_are_no_proof() {
        let acl = |permission| Acl {
            resource_type: ResourceType::Cluster,
            pattern_type: PatternType::Literal,
            name: CLUSTER_NAME.into(),
            principal: "User:*".into(),
            host: "*".into(),
            operation: Operation::Alter,
            permission,
        };
        let mut survey = survey("");
        (survey.acls, survey.users) = (Ok(vec![acl(Permission::Deny)]), Ok(["old".to_owned()].into()));
        assert_eq!(
            (findings(&survey), Report::new(&survey).secure),
            (vec!["users without a right: old".to_owned()], true)
        );
        survey.users = Ok(["CN=weir-node".to_owned()].into());
        assert_eq!(findings(&survey)[0], "a user with the nodes' name: CN=weir-node");
        survey.users = Ok(Default::default());
        survey.acls = Ok(vec![acl(Permission::Allow)]);
        assert_eq!(
            findings(&survey)[..2],
            ["rights for every client: User:* alter on cluster", "administrators by ACL: User:*"]
        );
        assert!(!Report::new(&survey).secure);
        survey.acls = Err("refused".to_owned());
        assert!(!Report::new(&survey).secure);
    }
}
