//! Settings that are refused, each with its way out and without its secret.

use weir_controller::image::MetadataImage;
use weir_protocol::sasl::{Mechanism, ScramMechanism};

use super::*;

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

fn started(pairs: &[&str]) -> Result<Security, String> {
    let pairs: Vec<_> = pairs.iter().map(|pair| (*pair).to_owned()).collect();
    let (settings, warnings) = Settings::load(None, std::iter::empty(), &pairs).unwrap();
    assert_eq!(warnings, []);
    let config = BrokerConfig::new(settings).unwrap();
    let (security, _) = security(&config).map_err(|error| error.to_string())?;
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
fn a_mechanism_that_cannot_work_is_refused_with_the_way_out() {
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
    refused(&[SASL, "sasl.enabled.mechanisms=PLAIN", "authorizer.class.name=a.Typo"], "or remove the key");
    refused(&[AUTHORISER], "no client may do anything");
    assert!(started(&[AUTHORISER, "allow.everyone.if.no.acl.found=true"]).unwrap().authoriser.is_some());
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
