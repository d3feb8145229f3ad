//! Commands that log in with tokens: those of a provider that serves its keys over https, and delegation tokens.

use std::io::{self, BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};
use std::{fs, thread};

use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD, Engine};
use kafka_protocol::messages::{CreateDelegationTokenRequest, SaslAuthenticateRequest};
use rcgen::{KeyPair, SigningKey};
use rustls::pki_types::PrivateKeyDer;
use rustls::pki_types::pem::PemObject;
use rustls::{ServerConfig, ServerConnection, StreamOwned};
use serde_json::{Value, json};
use tempfile::TempDir;
use weir_tests::authority::Authority;
use weir_tests::ports;
use weir_tests::wire::Wire;
use weir_wait::{matching, until};

use crate::logins::one_node::Node;
use crate::logins::{AUTHORISER, assert_fails, handshake, is_closed, log_in, weir};

/// A token provider on 127.0.0.1. Its server ends with the test's process.
struct Provider {
    key: KeyPair,
    port: u16,
}

impl Provider {
    fn start(authority: &Authority) -> Self {
        let (key, own) = (KeyPair::generate_for(&rcgen::PKCS_ED25519).unwrap(), authority.issue("provider").unwrap());
        let x = BASE64_URL_SAFE_NO_PAD.encode(key.public_key_raw());
        let keys = [("one", "Ed25519"), ("two", "Ed448")]
            .map(|(id, curve)| json!({ "kid": id, "kty": "OKP", "crv": curve, "x": x }));
        let keys = json!({ "keys": keys }).to_string();
        let private_key = PrivateKeyDer::from_pem_slice(own.pem.as_bytes()).unwrap();
        let config = ServerConfig::builder_with_provider(Arc::new(rustls::crypto::aws_lc_rs::default_provider()));
        let config = config.with_safe_default_protocol_versions().unwrap().with_no_client_auth();
        let config = Arc::new(config.with_single_cert(vec![own.der], private_key).unwrap());
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        let serve = move |socket| -> io::Result<()> {
            let mut stream = StreamOwned::new(ServerConnection::new(config.clone()).unwrap(), socket);
            let lines = BufReader::new(&mut stream).lines().take_while(|line| !matches!(line.as_deref(), Ok("")));
            let head = lines.collect::<io::Result<Vec<_>>>()?;
            let status = if head.first().is_some_and(|it| it == "GET /keys?a=b HTTP/1.1") { 200 } else { 404 };
            // In chunks, and without the alert that ends TLS, as many servers answer.
            write!(
                stream,
                "HTTP/1.1 {status} \r\nTransfer-Encoding: chunked\r\n\r\n{:x}\r\n{keys}\r\n0\r\n\r\n",
                keys.len()
            )?;
            stream.flush()
        };
        // A broker that does not trust the server breaks the handshake off.
        thread::spawn(move || listener.incoming().flatten().for_each(|socket| drop(serve(socket))));
        Self { key, port }
    }

    fn token(&self, user: &str, audience: &str) -> String {
        self.token_for(user, audience, 600)
    }

    fn token_for(&self, user: &str, audience: &str, seconds: u64) -> String {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs();
        let claims =
            json!({ "sub": user, "upn": format!("{user}@example"), "aud": audience, "iat": now, "exp": now + seconds });
        let parts = [json!({ "alg": "EdDSA", "kid": "one" }), claims];
        let signed = parts.map(|part: Value| BASE64_URL_SAFE_NO_PAD.encode(part.to_string())).join(".");
        format!("{signed}.{}\n", BASE64_URL_SAFE_NO_PAD.encode(self.key.sign(signed.as_bytes()).unwrap()))
    }

    /// A node that finds this provider at `host`, and trusts `authority` for it.
    fn node(&self, home: &Path, host: &str, authority: &Authority, more: &[&str]) -> Node {
        let trusted = home.join("ca.pem");
        fs::write(&trusted, authority.pem()).unwrap();
        let jaas = format!("M required ssl.truststore.location=\"{}\";", trusted.display());
        let url = format!("sasl.oauthbearer.jwks.endpoint.url=https://{host}:{}/keys?a=b", self.port);
        let jaas = format!("listener.name.sasl_plaintext.oauthbearer.sasl.jaas.config={jaas}");
        let settings = [
            "sasl.enabled.mechanisms=OAUTHBEARER",
            url.as_str(),
            "sasl.oauthbearer.expected.audience=weir",
            "sasl.oauthbearer.allow.unverified.issuer=true",
            jaas.as_str(),
            AUTHORISER,
            "super.users=User:alice",
        ];
        Node::start(&[&settings[..], more].concat())
    }
}

#[test]
fn a_token_file_logs_in_as_its_subject_by_keys_from_https() {
    let (dir, authority) = (TempDir::new().unwrap(), Authority::new("authority").unwrap());
    let (home, provider) = (dir.path(), Provider::start(&authority));
    let node = provider.node(home, "127.0.0.1", &authority, &[]);
    weir(home, &format!("context set own --bootstrap {} --token-file token", node.address)).unwrap();
    let create = |token: String| {
        fs::write(home.join("token"), token).unwrap();
        weir(home, "topic create orders --context own")
    };
    assert_fails(weir(home, &format!("topic list --bootstrap {} --token-file token", node.address)), "cannot read");
    assert_fails(create(provider.token("alice", "another")), "invalid_token");
    assert_fails(create(String::new()), "holds no token");
    assert_fails(create(provider.token("bob", "weir")), "User:bob lacks the right Create on topic orders");
    create(provider.token("alice", "weir")).unwrap();
}

#[test]
fn a_connection_ends_when_its_token_expires_unless_it_has_logged_in_with_a_later_one() {
    let (dir, authority) = (TempDir::new().unwrap(), Authority::new("authority").unwrap());
    let provider = Provider::start(&authority);
    let node = provider.node(dir.path(), "127.0.0.1", &authority, &[]);
    let log_in_for = |wire: &mut Wire, seconds| {
        let message = format!("n,,\x01auth=Bearer {}\x01\x01", provider.token_for("alice", "weir", seconds).trim());
        wire.call(&handshake("OAUTHBEARER"), 1).unwrap();
        let answer = wire.call(&SaslAuthenticateRequest::default().with_auth_bytes(message.into()), 2).unwrap();
        assert!(answer.session_lifetime_ms > 0, "{answer:?}");
    };
    let [mut shortened, mut renewed, mut idle] = [(); 3].map(|()| node.connect());
    log_in_for(&mut shortened, 3600);
    log_in_for(&mut renewed, 5);
    log_in_for(&mut renewed, 3600);
    log_in_for(&mut shortened, 5);
    log_in_for(&mut idle, 5);
    assert!(is_closed(&mut idle) && is_closed(&mut shortened));
    renewed.metadata().unwrap();
}

#[test]
fn a_bearer_token_gives_the_same_principal_at_the_web_listener() {
    let (dir, authority) = (TempDir::new().unwrap(), Authority::new("authority").unwrap());
    let provider = Provider::start(&authority);
    let node = provider.node(dir.path(), "127.0.0.1", &authority, &[]);
    let status = |(user, audience)| {
        let header = format!("bearer {}", provider.token(user, audience).trim());
        node.weir.web().with_header("authorization", &header).get("/subjects/a/versions").unwrap().status
    };
    assert_eq!([("alice", "weir"), ("bob", "weir"), ("alice", "another")].map(status), [404, 403, 401]);
    let refused = node.weir.web().with_password("alice", "alice-secret").get("/").unwrap();
    assert_eq!((refused.status, refused.header("www-authenticate")), (401, Some("Bearer realm=\"weir\"")));
}

#[test]
fn another_claim_can_name_the_user_and_a_token_without_it_is_refused() {
    let (dir, authority) = (TempDir::new().unwrap(), Authority::new("authority").unwrap());
    let (home, provider) = (dir.path(), Provider::start(&authority));
    fs::write(home.join("token"), provider.token("alice", "weir")).unwrap();
    for (claim, refusal) in [("upn", "User:alice@example lacks the right Create"), ("email", "invalid_token")] {
        let node = provider.node(home, "127.0.0.1", &authority, &[&format!("sasl.oauthbearer.sub.claim.name={claim}")]);
        let line = format!("topic create orders --bootstrap {} --token-file token", node.address);
        assert_fails(weir(home, &line), refusal);
    }
}

#[test]
fn keys_are_not_taken_from_a_server_with_an_unknown_authority_or_another_name() {
    let [authority, other] = ["authority", "other"].map(|name| Authority::new(name).unwrap());
    let (dir, provider) = (TempDir::new().unwrap(), Provider::start(&authority));
    fs::write(dir.path().join("token"), provider.token("alice", "weir")).unwrap();
    for (host, trusted, reason) in
        [("127.0.0.1", &other, "UnknownIssuer"), ("localhost", &authority, "not valid for name")]
    {
        let mut node = provider.node(dir.path(), host, trusted, &[]);
        let line = format!("topic list --bootstrap {} --token-file token", node.address);
        assert_fails(weir(dir.path(), &line), "login at");
        let log = node.weir.process().log_tail(20);
        assert!(log.contains("cannot read the token provider's keys") && log.contains(reason), "{log}");
    }
}

#[test]
fn keys_come_through_a_proxy_from_a_server_of_the_named_trust_store() {
    let (dir, authority) = (TempDir::new().unwrap(), Authority::new("authority").unwrap());
    let (home, provider) = (dir.path(), Provider::start(&authority));
    // Only the proxy knows the provider's real port.
    let (proxy, port, [closed]) =
        (TcpListener::bind("127.0.0.1:0").unwrap(), provider.port, ports::free_ports().unwrap());
    let address = proxy.local_addr().unwrap();
    thread::spawn(move || -> io::Result<u64> {
        let (mut client, _) = proxy.accept()?;
        let head: Vec<_> =
            BufReader::new(&client).lines().map_while(Result::ok).take_while(|it| !it.is_empty()).collect();
        assert_eq!(head[0], format!("CONNECT 127.0.0.1:{closed} HTTP/1.1"));
        let mut server = TcpStream::connect(("127.0.0.1", port))?;
        client.write_all(b"HTTP/1.1 200 OK\r\n\r\n")?;
        let (mut from, mut to) = (client.try_clone()?, server.try_clone()?);
        thread::spawn(move || io::copy(&mut from, &mut to));
        io::copy(&mut server, &mut client)
    });
    let settings: [&str; 5] = [
        &format!("sasl.oauthbearer.jwks.endpoint.url=https://127.0.0.1:{closed}/keys?a=b"),
        &format!("sasl.oauthbearer.jwks.endpoint.truststore.location={}", home.join("ca.pem").display()),
        &format!("http.client.https.proxy={address}"),
        "http.client.non.proxy.hosts=",
        "listener.name.sasl_plaintext.oauthbearer.sasl.jaas.config=",
    ];
    let node = provider.node(home, "127.0.0.1", &authority, &settings);
    fs::write(home.join("token"), provider.token("alice", "weir")).unwrap();
    weir(home, &format!("topic create orders --bootstrap {} --token-file token", node.address)).unwrap();
}

#[test]
fn a_node_says_which_key_it_leaves_out_and_that_it_takes_any_issuer() {
    let (dir, authority) = (TempDir::new().unwrap(), Authority::new("authority").unwrap());
    let (home, provider) = (dir.path(), Provider::start(&authority));
    let mut node = provider.node(home, "127.0.0.1", &authority, &[]);
    fs::write(home.join("token"), provider.token("alice", "weir")).unwrap();
    weir(home, &format!("topic list --bootstrap {} --token-file token", node.address)).unwrap();
    let log = node.weir.process().log_tail(100);
    assert!(log.contains("accepts tokens of any issuer"), "{log}");
    assert_eq!(log.matches(r#"key "two" is skipped: its curve "Ed448" is not supported"#).count(), 1, "{log}");
}

#[test]
fn a_delegation_token_logs_in_as_its_owner() {
    let dir = TempDir::new().unwrap();
    let mechanisms = "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512";
    let node = Node::start(&[mechanisms, "delegation.token.secret.key=a", AUTHORISER, "super.users=User:alice"]);
    let [of_alice, of_bob] = ["alice", "bob"].map(|user| {
        let mut wire = node.connect();
        log_in(&mut wire, user).unwrap();
        // Tokens can be stored once the node has finalized the feature.
        let token = until("a token", || {
            matching(wire.call(&CreateDelegationTokenRequest::default(), 2).unwrap(), |it| it.error_code == 0)
        });
        fs::write(dir.path().join(user), BASE64_STANDARD.encode(&token.hmac) + "\n").unwrap();
        token.token_id.to_string()
    });
    let run = |command: &str, id: &str, file: &str| {
        weir(
            dir.path(),
            &format!("{command} --bootstrap {} --delegation-token {id} --password-file {file}", node.address),
        )
    };
    run("topic create orders", &of_alice, "alice").unwrap();
    run("topic delete orders --yes --mechanism SCRAM-SHA-256", &of_alice, "alice").unwrap();
    assert_fails(run("topic create orders", &of_bob, "bob"), "User:bob lacks the right Create on topic orders");
    assert_fails(run("topic list", &of_alice, "bob"), "login at");
    // An id is in base64, and so may begin with a hyphen.
    assert_fails(run("topic list", "-zG3l0mNQ1CBVdSlGR2qCw", "bob"), "login at");
}
