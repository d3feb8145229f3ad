//! Settings that are refused, each with its remedy and without its secret.

use weir_controller::image::MetadataImage;
use weir_controller::record::AccessControlEntryRecord;
use weir_private::troubles::Severity;
use weir_protocol::acl::{Acl, Operation, PatternType, Permission, ResourceType};
use weir_protocol::sasl::{Mechanism, ScramMechanism};

use super::*;
use crate::security::sasl::Audience;

const SASL: &str = "listeners=SASL_PLAINTEXT://127.0.0.1:9092";
const AUTHORISER: &str = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer";
const NODE: [&str; 4] = [
    "listeners=INNER://127.0.0.1:9092,CONTROLLER://127.0.0.1:9093",
    "listener.security.protocol.map=INNER:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
    "controller.listener.names=CONTROLLER",
    "controller.quorum.voters=1@127.0.0.1:9093",
];
const SCRAM_BETWEEN_BROKERS: [&str; 3] = [
    "sasl.enabled.mechanisms=SCRAM-SHA-256",
    "sasl.mechanism.inter.broker.protocol=SCRAM-SHA-256",
    "listener.name.inner.scram-sha-256.sasl.jaas.config=M required username=\"node\" password=\"hunter2\";",
];

fn configured(pairs: &[&str]) -> BrokerConfig {
    let pairs: Vec<_> = pairs.iter().map(|pair| (*pair).to_owned()).collect();
    let (settings, warnings) = Settings::load(None, std::iter::empty(), &pairs).unwrap();
    assert_eq!(warnings, []);
    BrokerConfig::new(settings).unwrap()
}

fn started(pairs: &[&str]) -> Result<Security, String> {
    let config = configured(pairs);
    let (security, _) = security(&config, &Troubles::default()).map_err(|error| error.to_string())?;
    check_controller_principal(&config, &security).map_err(|error| error.to_string())?;
    check_broker_principal(&config, &security, &MetadataImage::default()).map_err(|error| error.to_string())?;
    Ok(security)
}

#[track_caller]
fn refused(pairs: &[&str], words: &str) {
    let error = started(pairs).unwrap_err();
    assert!(error.contains(words) && !error.contains("hunter2"), "{error}");
}

#[test]
fn a_mechanism_that_cannot_work_is_refused_with_the_remedy() {
    refused(&[SASL], "Kerberos (GSSAPI, the default) is not supported: use SCRAM-SHA-512");
    refused(&[SASL, "sasl.enabled.mechanisms=OAUTHBEARER"], "unsigned tokens are never accepted");
    refused(&[SASL, "sasl.enabled.mechanisms=AWS_MSK_IAM"], "secrets.key.file");
    let keys = "sasl.oauthbearer.jwks.endpoint.url=file:/no/such/file";
    refused(&[SASL, "sasl.enabled.mechanisms=OAUTHBEARER", keys], "The keys cannot be read");
    let jaas = "listener.name.sasl_plaintext.plain.sasl.jaas.config=M required user_a=\"hunter2\"";
    refused(&[SASL, "sasl.enabled.mechanisms=PLAIN", jaas], "must end with a semicolon");
    refused(&[&NODE[..], &SCRAM_BETWEEN_BROKERS[..2]].concat(), "needs username=");
    refused(&[&NODE[..], &SCRAM_BETWEEN_BROKERS, &["sasl.enabled.mechanisms=PLAIN"]].concat(), "must be one of its");
}

#[test]
fn the_setting_of_a_mechanism_comes_before_that_of_its_listener_and_of_the_node() {
    let security = started(&[
        SASL,
        "sasl.enabled.mechanisms=GSSAPI",
        "listener.name.sasl_plaintext.sasl.enabled.mechanisms=plain,SCRAM-SHA-512",
        "connections.max.reauth.ms=1000",
        "listener.name.sasl_plaintext.connections.max.reauth.ms=2000",
        "listener.name.sasl_plaintext.plain.connections.max.reauth.ms=0",
    ]);
    let expected = [(Mechanism::Plain, None), (Mechanism::Scram(ScramMechanism::Sha512), Some(Duration::from_secs(2)))];
    assert_eq!(security.unwrap().logins.listeners["SASL_PLAINTEXT"].mechanisms, expected);
}

#[test]
fn a_jaas_file_gives_nodes_their_login_and_matters_only_with_sasl() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let location = format!("sasl.jaas.location={}", file.path().display());
    let node =
        [&NODE[..], &SCRAM_BETWEEN_BROKERS[..2], &[&location, AUTHORISER, "super.users=User:ANONYMOUS"]].concat();
    for (text, words) in [
        (
            "KafkaServer { a.PlainLoginModule required username=p password=hunter2; a.ScramLoginModule required username=s password=hunter2; };",
            "User:ANONYMOUS;User:s",
        ),
        ("KafkaServer { a.ScramLoginModule required username=s password=\"${hunter2}\"; };", "write the value"),
        ("KafkaClient { };", "neither a section inner.KafkaServer nor KafkaServer"),
        ("hunter2", "section 1 of the JAAS file"),
    ] {
        std::fs::write(&file, text).unwrap();
        refused(&node, words);
    }
    assert!(started(&[&location]).is_ok());
}

#[test]
fn a_node_that_would_lock_itself_out_names_the_missing_line() {
    let node = |users: &'static str| [&NODE[..], &SCRAM_BETWEEN_BROKERS, &[AUTHORISER, users]].concat();
    refused(&node("super.users=User:admin"), "set super.users=User:admin;User:ANONYMOUS");
    refused(&node("super.users=User:ANONYMOUS"), "set super.users=User:ANONYMOUS;User:node");
    refused(&node("super.users=admin"), "User:NAME");
    assert!(started(&node("super.users=User:ANONYMOUS; User:node")).is_ok());
    refused(&["authorizer.class.name=a.Typo"], "or remove the key");
    refused(&[AUTHORISER], "no client may do anything");
    assert!(started(&[AUTHORISER, "allow.everyone.if.no.acl.found=true"]).unwrap().authoriser.is_some());
}

#[test]
fn a_voter_that_is_alone_needs_no_super_user_where_everyone_is_allowed() {
    let open = [&NODE[..], &SCRAM_BETWEEN_BROKERS, &[AUTHORISER, "allow.everyone.if.no.acl.found=true"]].concat();
    assert!(started(&open).unwrap().authoriser.is_some());
    let voters = "controller.quorum.voters=1@127.0.0.1:9093,2@127.0.0.1:9094";
    refused(&[&open[..], &[voters]].concat(), "voters call each other before that");
}

#[test]
fn one_bootstrap_server_is_the_only_voter_only_if_it_is_this_node() {
    let open = [&NODE[..3], &SCRAM_BETWEEN_BROKERS, &[AUTHORISER, "allow.everyone.if.no.acl.found=true"]].concat();
    let advertised = "advertised.listeners=INNER://one.test:9092,CONTROLLER://one.test:9093";
    for own in ["127.0.0.1:9093", "localhost:9093", "one.test:9093"] {
        let servers = format!("controller.quorum.bootstrap.servers={own}");
        started(&[&open[..], &[advertised, servers.as_str()]].concat()).unwrap();
    }
    for other in ["127.0.0.1:9094", "controllers.test:9093"] {
        let servers = format!("controller.quorum.bootstrap.servers={other}");
        refused(&[&open[..], &[advertised, servers.as_str()]].concat(), "voters call each other before that");
    }
}

#[test]
fn a_node_may_have_its_rights_from_an_acl_for_a_range() {
    let config = configured(&[&NODE[..], &SCRAM_BETWEEN_BROKERS, &[AUTHORISER]].concat());
    let (security, mut image) = (security(&config, &Troubles::default()).unwrap().0, MetadataImage::default());
    for (resource_type, name) in [(ResourceType::Cluster, "kafka-cluster"), (ResourceType::Topic, "*")] {
        assert!(check_broker_principal(&config, &security, &image).is_err());
        let (principal, host, pattern_type) = ("User:node".into(), "10.0.0.0/8".into(), PatternType::Literal);
        let (operation, permission) = (Operation::All, Permission::Allow);
        let acl = Acl { resource_type, pattern_type, name: name.into(), principal, host, operation, permission };
        image.apply(&AccessControlEntryRecord { id: uuid::Uuid::new_v4(), acl }.into()).unwrap();
    }
    check_broker_principal(&config, &security, &image).unwrap();
}

const TOKENS: [&str; 3] =
    [SASL, "sasl.enabled.mechanisms=OAUTHBEARER", "sasl.oauthbearer.jwks.endpoint.url=http://127.0.0.1:1/keys"];

#[test]
fn an_unchecked_issuer_stops_the_node_and_an_unchecked_audience_is_a_note_unless_it_is_meant() {
    let read = |more: &[&str]| {
        let troubles = Troubles::default();
        let (security, _) = security(&configured(&[&TOKENS[..], more].concat()), &troubles).unwrap();
        let rules = security.logins.listeners["SASL_PLAINTEXT"].tokens.clone().unwrap().1;
        assert!(troubles.all().iter().all(|trouble| trouble.severity == Severity::Note));
        (rules.issuer, rules.audience, troubles.all().len())
    };
    refused(&TOKENS, "or set sasl.oauthbearer.allow.unverified.issuer=true");
    let meant = [
        "sasl.oauthbearer.allow.unverified.issuer=true",
        "listener.name.sasl_plaintext.oauthbearer.sasl.oauthbearer.allow.unverified.audience=true",
    ];
    assert_eq!(read(&meant[..1]), (None, Audience::Absent, 1));
    assert_eq!(read(&meant), (None, Audience::Any, 0));
    let expected = ["sasl.oauthbearer.expected.issuer=us", "sasl.oauthbearer.expected.audience=weir"];
    assert_eq!(read(&[meant, expected].concat()), (Some("us".into()), Audience::OneOf(vec!["weir".into()]), 0));
}

#[test]
fn no_error_repeats_the_password_in_a_url() {
    for url in
        ["htps://me:hunter2@id.test", "https://me:hunter2@id.test:99999", "me:hunter2@id.test", "id.test?hunter2"]
    {
        refused(&[&TOKENS[..], &[&format!("sasl.oauthbearer.jwks.endpoint.url={url}")]].concat(), "must be a URL");
    }
    let own = [
        "sasl.mechanism.inter.broker.protocol=OAUTHBEARER",
        "sasl.oauthbearer.token.endpoint.url=https://me:hunter2@id.test",
        "sasl.oauthbearer.expected.issuer=us",
        AUTHORISER,
        "super.users=User:ANONYMOUS",
    ];
    refused(&[&TOKENS[..], &NODE, &own].concat(), "set a file: URL");
}

#[test]
fn every_jaas_line_and_user_that_no_listener_takes_has_a_warning() {
    let warnings = |pairs: &[&str]| {
        let config = configured(&[&[SASL, "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256"], pairs].concat());
        let (security, _) = security(&config, &Troubles::default()).unwrap();
        let warnings = unused_jaas::warnings(&config, &security.logins).join("\n");
        assert!(!warnings.contains("hunter2"), "{warnings}");
        warnings
    };
    let line = |prefix: &str| format!("{prefix}sasl.jaas.config=M required user_a=hunter2;");
    let (plain, scram) =
        (line("listener.name.sasl_plaintext.plain."), line("listener.name.sasl_plaintext.scram-sha-256."));
    assert_eq!(warnings(&[&plain]), "");
    assert!(warnings(&[&scram]).contains("only PLAIN takes users"));
    let misplaced = ["sasl_plaintext.", "other.plain.", "sasl_plaintext.oauthbearer."];
    for prefix in misplaced.map(|it| format!("listener.name.{it}")).into_iter().chain([String::new()]) {
        assert!(warnings(&[&line(&prefix)]).contains("reads listener.name.sasl_plaintext.plain."), "{prefix}");
    }

    let file = tempfile::NamedTempFile::new().unwrap();
    let location = format!("sasl.jaas.location={}", file.path().display());
    let section = |name, class| format!("{name} {{ a.{class}LoginModule required user_a=hunter2; }};");
    std::fs::write(&file, section("KafkaServer", "Plain") + &section("Server", "Digest")).unwrap();
    assert_eq!(warnings(&[&location]), "");
    assert!(warnings(&[&location, &plain]).contains("section KafkaServer"));
    assert!(warnings(&[&location, "listeners=PLAINTEXT://127.0.0.1:9092"]).contains("no SASL listener reads it"));
    std::fs::write(&file, section("KafkaServer", "Own") + &section("SASL_PLAINTEXT.KafkaServer", "Plain")).unwrap();
    let both = warnings(&[&location]);
    assert!(both.contains("not in a PlainLoginModule") && both.contains("SASL_PLAINTEXT.KafkaServer"), "{both}");
}

#[test]
fn the_login_of_a_broker_at_the_controllers_has_no_warning() {
    let warnings = |login: &str| {
        let config = configured(&[
            "process.roles=broker",
            "node.id=2",
            "listeners=PLAINTEXT://127.0.0.1:9092",
            "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
            "controller.listener.names=CONTROLLER",
            "controller.quorum.voters=1@127.0.0.1:9093",
            "sasl.mechanism.controller.protocol=SCRAM-SHA-512",
            login,
        ]);
        let (security, _) = security(&config, &Troubles::default()).unwrap();
        unused_jaas::warnings(&config, &security.logins).join("\n")
    };
    let module = "a.ScramLoginModule required username=node password=hunter2;";
    let line = |mechanism| format!("listener.name.controller.{mechanism}.sasl.jaas.config={module}");
    assert_eq!(warnings(&line("scram-sha-512")), "");
    assert!(warnings(&line("plain")).contains("reads listener.name.controller.scram-sha-512."));

    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, format!("KafkaServer {{ {module} }};")).unwrap();
    assert_eq!(warnings(&format!("sasl.jaas.location={}", file.path().display())), "");
}

#[test]
fn first_credentials_are_read_in_each_form() {
    let first =
        |text: &str| started(&[&format!("sasl.scram.first.credentials={text}")]).map(|it| it.logins.credentials.first);
    // The password and the salt of RFC 7677, and the keys that follow from them.
    let forms = [
        "password=\"pencil\"",
        "saltedpassword=xKSVEDI6tPlSysH6mUQZOeeOp01r6B3fcJbodRPcYV0=",
        "storedkey=WG5d8oPm3OtcPnkdi4Uo7BkeZkBFzpcXkuLmtbsT4qY=,serverkey=wfPLwcE6nTWhTAmQ7tl2KeoiWGPlZqQxSrmfPwDl2dU=",
    ];
    let read =
        first(&forms.map(|it| format!("SCRAM-SHA-256=[name=user,salt=W22ZaJ0SNY7soEsUEjb6gQ==,{it}]")).join("; "))
            .unwrap();
    assert!(read.len() == 3 && read.iter().all(|it| *it == read[0]));
    for wrong in [
        "PLAIN=[name=a,password=hunter2]",
        "SCRAM-SHA-512=[name=a,password=hunter2",
        "SCRAM-SHA-512=[name=a,pasword=hunter2]",
    ] {
        refused(&[&format!("sasl.scram.first.credentials={wrong}")], "Credential 1");
    }
}
