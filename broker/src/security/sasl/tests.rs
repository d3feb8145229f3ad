//! Each mechanism, from a client's bytes to an identity or a refusal.

use aws_lc_rs::hmac;
use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::signature::{self, ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair};
use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD, Engine};
use proptest::prelude::*;
use serde_json::{Value, json};
use weir_client::http::Proxies;
use weir_client::one_thread_runtime;
use weir_controller::record::{
    AccessKeyRecord, DelegationTokenRecord, FirstCredentialsRecord, UserScramCredentialRecord,
};
use weir_protocol::sasl::ScramMechanism::{self, Sha256, Sha512};

use super::*;

/// 2026-01-02T03:04:05Z.
const NOW_MS: i64 = 1_767_323_045_000;

struct World {
    logins: Logins,
    listener: ListenerLogins,
    image: MetadataImage,
    now_ms: i64,
    runtime: tokio::runtime::Runtime,
}

fn credential(name: &str, mechanism: ScramMechanism, password: &str) -> UserScramCredentialRecord {
    UserScramCredentialRecord {
        name: name.into(),
        mechanism,
        credential: mechanism.new_credential(password.as_bytes(), 4096),
    }
}

impl World {
    fn new() -> Self {
        let key = Secret::new("key of tokens");
        let logins = Logins {
            node: BrokerId(1),
            listeners: HashMap::new(),
            credentials: Credentials::new(Vec::new(), None),
            delegation_tokens: Some(DelegationTokens {
                key,
                max_lifetime_ms: 1,
                renew_period_ms: 1,
                kept_after_expiry_ms: 1,
            }),
            sealing_key: SealingKey::from_file_content(BASE64_STANDARD.encode([7; 32]).as_bytes()),
            failure_delay: Duration::ZERO,
        };
        let listener = ListenerLogins { mechanisms: Mechanism::ALL.map(|it| (it, None)).into(), ..Default::default() };
        let runtime = one_thread_runtime().unwrap();
        Self { logins, listener, image: MetadataImage::default(), now_ms: NOW_MS, runtime }
    }

    fn with_alice() -> Self {
        let mut world = Self::new();
        world.image.apply(&credential("alice", Sha256, "pencil").into()).unwrap();
        world
    }

    fn step(&self, exchange: &mut Exchange, message: impl AsRef<[u8]>) -> Result<Step, Refusal> {
        let (logins, listener, image) = (&self.logins, &self.listener, Some(&self.image));
        let local_address = [127, 0, 0, 1].into();
        let attempt = Attempt { logins, listener, listener_name: "CLIENTS", local_address, image, now_ms: self.now_ms };
        self.runtime.block_on(exchange.step(&attempt, message.as_ref()))
    }

    /// The user that one message logs in, or the reason of its refusal.
    fn outcome(&self, mechanism: Mechanism, message: &str) -> String {
        let exchange = &mut Exchange::new(mechanism);
        match self.step(exchange, message) {
            Ok(Step::Continue(_)) => told(self.step(exchange, "\x01")),
            step => told(step),
        }
    }

    /// Runs SCRAM-SHA-256. `change` alters the second message before it is signed.
    fn scram(&self, bare: &str, password: &str, change: impl FnOnce(String) -> String) -> Result<Step, Refusal> {
        let exchange = &mut Exchange::new(Mechanism::Scram(Sha256));
        let Step::Continue(challenge) = self.step(exchange, format!("n,,{bare}"))? else { panic!("no challenge") };
        let challenge = String::from_utf8(challenge).unwrap();
        let [nonce, salt, "i=4096"] = challenge.split(',').collect::<Vec<_>>()[..] else { panic!("{challenge}") };
        let salted = Sha256.salt_password(password.as_bytes(), &BASE64_STANDARD.decode(&salt[2..]).unwrap(), 4096);
        let last = change(format!("c=biws,{nonce}"));
        let proof = BASE64_STANDARD.encode(Sha256.proof(&salted, &format!("{bare},{challenge},{last}")));
        self.step(exchange, format!("{last},p={proof}"))
    }

    fn bearer(&self, token: &str) -> String {
        self.outcome(Mechanism::OAuthBearer, &format!("n,,\x01auth=Bearer {token}\x01trace=1\x01\x01"))
    }
}

fn told(step: Result<Step, Refusal>) -> String {
    match step {
        Ok(Step::Done(_, identity)) => format!("User:{}", identity.user),
        Ok(Step::Continue(_)) => panic!("the exchange goes on"),
        Err(refusal) => refusal.reason,
    }
}

#[test]
fn plain_takes_the_password_of_the_jaas_line_or_else_of_the_credential() {
    let mut world = World::with_alice();
    let plain = |world: &World, message| world.outcome(Mechanism::Plain, message);
    assert_eq!([plain(&world, "\0alice\0pencil"), plain(&world, "alice\0alice\0pencil")], ["User:alice"; 2]);
    assert_eq!(plain(&world, "\0alice\0pencil "), "wrong password");
    assert_eq!(plain(&world, "\0bob\0pencil"), "no such user");
    assert_eq!(plain(&world, "admin\0alice\0pencil"), "the client tried to act as another user");
    assert!(plain(&world, "alice\0pencil").ends_with("expected 3 tokens, got 2"));
    world.listener.add_plain_user("alice", "pen");
    assert_eq!([plain(&world, "\0alice\0pen"), plain(&world, "\0alice\0pencil")], ["User:alice", "wrong password"]);
}

#[test]
fn a_password_that_fitted_before_ends_with_its_credential() {
    let mut world = World::with_alice();
    assert_eq!(world.outcome(Mechanism::Plain, "\0alice\0pencil"), "User:alice");
    world.image.apply(&credential("alice", Sha256, "pen").into()).unwrap();
    assert_eq!(world.outcome(Mechanism::Plain, "\0alice\0pencil"), "wrong password");
}

#[test]
fn scram_takes_only_the_proof_of_this_exchange() {
    let world = World::with_alice();
    let outcome = |password, change: fn(String) -> String| told(world.scram("n=alice,r=abc", password, change));
    assert_eq!(outcome("pencil", |same| same), "User:alice");
    assert_eq!(outcome("pencil", |last| last.replace("r=", "r=abc")), "User:alice", "as old librdkafka writes it");
    assert_eq!(outcome("pen", |same| same), "wrong password");
    assert_eq!(outcome("pencil", |last| last.replace("r=", "r=x")), "the nonce is not that of this exchange");
    assert_eq!(outcome("pencil", |_| "c=biws,r=abc".into()), "the nonce is not that of this exchange");
    assert!(outcome("pencil", |last| last.replace("biws", "eSws")).contains("does not repeat"));
}

#[test]
fn an_unknown_user_gets_a_steady_salt_and_the_refusal_of_a_wrong_password() {
    let world = World::with_alice();
    let salt = |user| match world.step(&mut Exchange::new(Mechanism::Scram(Sha256)), format!("n,,n={user},r=abc")) {
        Ok(Step::Continue(challenge)) => String::from_utf8(challenge).unwrap().split(',').nth(1).unwrap().to_owned(),
        other => panic!("{other:?}"),
    };
    assert!(salt("bob") == salt("bob") && salt("bob") != salt("eve") && salt("bob").len() == salt("alice").len());
    let refusal = world.scram("n=bob,r=abc", "pencil", |same| same).unwrap_err();
    assert_eq!((refusal.told, refusal.user), (None, None));
}

#[test]
fn a_first_credential_holds_until_the_cluster_has_stored_them() {
    let mut world = World::new();
    world.logins.credentials.first = vec![credential("admin", Sha512, "first")];
    assert_eq!(world.outcome(Mechanism::Plain, "\0admin\0first"), "User:admin");
    world.image.apply(&FirstCredentialsRecord.into()).unwrap();
    assert_eq!(world.outcome(Mechanism::Plain, "\0admin\0first"), "no such user");
}

#[test]
fn a_delegation_token_logs_in_as_its_owner_until_it_expires() {
    let mut world = World::new();
    let (owner, id, expiry_ms) = (Arc::<str>::from("User:alice"), "abc".into(), NOW_MS + 1);
    let (requester, renewers) = (owner.clone(), Vec::new());
    let token = DelegationTokenRecord { owner, requester, renewers, issue_ms: 0, max_ms: i64::MAX, expiry_ms, id };
    world.image.apply(&token.into()).unwrap();
    let password = BASE64_STANDARD.encode(world.logins.delegation_tokens.as_ref().unwrap().hmac("abc").expose());
    let Ok(Step::Done(_, identity)) = world.scram("n=abc,r=x,tokenauth=true", &password, |same| same) else { panic!() };
    let stored = Some(StoredLogin::DelegationToken("abc".into()));
    assert_eq!(
        identity,
        Identity { expires_ms: Some(expiry_ms), is_by_delegation_token: true, stored, user: "alice".into() }
    );
    assert!(told(world.scram("n=abc,r=x", &password, |same| same)).starts_with("no such user"));
    world.now_ms += 2;
    assert_eq!(
        told(world.scram("n=abc,r=x,tokenauth=true", &password, |same| same)),
        "the delegation token has expired"
    );
}

/// A token provider with one key, whose public part is in a file.
struct Provider {
    key: EcdsaKeyPair,
    id: &'static str,
}

impl Provider {
    fn new(id: &'static str) -> Self {
        Self { key: EcdsaKeyPair::generate(&ECDSA_P256_SHA256_FIXED_SIGNING).unwrap(), id }
    }

    fn publish(&self, file: &std::path::Path) {
        let (x, y) = self.key.public_key().as_ref()[1..].split_at(32);
        let (x, y) = (BASE64_URL_SAFE_NO_PAD.encode(x), BASE64_URL_SAFE_NO_PAD.encode(y));
        let keys = json!({"keys": [7, {"kty": "oct", "k": "AA"}, {"kty": "EC", "crv": "P-256", "kid": self.id, "x": x, "y": y}]});
        std::fs::write(file, keys.to_string()).unwrap();
    }

    /// A good token, but for the fields in `header` and `claims`. A null removes a claim.
    fn token(&self, header: &Value, claims: &Value) -> String {
        let part = |mut fields: Value, changes: &Value| {
            fields.as_object_mut().unwrap().extend(changes.as_object().cloned().unwrap_or_default());
            fields.as_object_mut().unwrap().retain(|_, value| !value.is_null());
            BASE64_URL_SAFE_NO_PAD.encode(fields.to_string())
        };
        let good = json!({"sub": "alice", "iss": "us", "aud": ["other", "kafka"], "iat": 1, "exp": NOW_MS / 1000 + 60});
        let signed = format!("{}.{}", part(json!({"alg": "ES256", "kid": self.id}), header), part(good, claims));
        format!(
            "{signed}.{}",
            BASE64_URL_SAFE_NO_PAD.encode(self.key.sign(&SystemRandom::new(), signed.as_bytes()).unwrap())
        )
    }
}

fn trusting(source: KeySource) -> World {
    let mut world = World::new();
    let refresh = Refresh { max_age: Duration::MAX, first_pause: Duration::ZERO, longest_pause: Duration::ZERO };
    let (audience, issuer) = (Audience::OneOf(vec!["kafka".into()]), Some("us".into()));
    let rules = TokenRules { audience, issuer, subject_claim: "sub".into(), clock_skew_ms: 30_000 };
    world.listener.tokens = Some((Arc::new(KeySet::new(source, refresh)), rules));
    world
}

#[test]
fn a_token_needs_the_right_key_algorithm_issuer_audience_and_time() {
    let (provider, file) = (Provider::new("one"), tempfile::NamedTempFile::new().unwrap());
    provider.publish(file.path());
    let (world, now_s, same) = (trusting(KeySource::File(file.path().into())), NOW_MS / 1000, Value::Null);
    let headers = [
        (json!({"kid": null}), "User:alice"),
        (json!({"kid": "two"}), "no key"),
        (json!({"alg": "none"}), "not signed"),
        (json!({"alg": "HS256"}), "no key"),
        (json!({"alg": "RS256"}), "no key"),
        (json!({"crit": ["b64"]}), "extensions"),
    ];
    let claims = [
        (json!({"aud": "kafka", "exp": now_s - 29, "nbf": now_s + 30}), "User:alice"),
        (json!({"aud": "kafka2"}), "audience"),
        (json!({"aud": null}), "audience"),
        (json!({"iss": "them"}), "issuer"),
        (json!({"exp": now_s - 30}), "expired"),
        (json!({"exp": null}), "(exp)"),
        (json!({"nbf": now_s + 31}), "not valid yet"),
        (json!({"sub": " "}), "no claim sub"),
    ];
    let cases =
        headers.iter().map(|(it, said)| (it, &same, said)).chain(claims.iter().map(|(it, said)| (&same, it, said)));
    for (header, claims, expected) in cases {
        let outcome = world.bearer(&provider.token(header, claims));
        assert!(outcome.contains(expected), "{header} {claims}: {outcome}");
    }
    assert_eq!(world.bearer(&Provider::new("one").token(&same, &same)), "the token's signature is wrong");
}

#[test]
fn without_an_expected_audience_a_token_names_none_unless_any_is_allowed() {
    let (provider, file) = (Provider::new("one"), tempfile::NamedTempFile::new().unwrap());
    provider.publish(file.path());
    let mut world = trusting(KeySource::File(file.path().into()));
    for (audience, expected) in [(Audience::Absent, [true, false]), (Audience::Any, [true, true])] {
        world.listener.tokens.as_mut().unwrap().1.audience = audience;
        let logs_in = |aud| world.bearer(&provider.token(&Value::Null, &json!({ "aud": aud }))) == "User:alice";
        assert_eq!([None, Some("account")].map(logs_in), expected);
    }
}

#[test]
fn a_key_is_bound_by_its_operations_and_by_the_name_of_another_signature_algorithm() {
    let (provider, file) = (Provider::new("one"), tempfile::NamedTempFile::new().unwrap());
    for (member, expected) in [
        (r#""alg":"ECDSA""#, "User:alice"),
        (r#""n":null,"key_ops":["verify"]"#, "User:alice"),
        (r#""alg":"ES384""#, "no key"),
        (r#""key_ops":["encrypt"]"#, "no key"),
    ] {
        provider.publish(file.path());
        let keys = std::fs::read_to_string(&file).unwrap().replace(r#""kid""#, &format!(r#"{member},"kid""#));
        std::fs::write(&file, keys).unwrap();
        let outcome = trusting(KeySource::File(file.path().into())).bearer(&provider.token(&Value::Null, &Value::Null));
        assert!(outcome.starts_with(expected), "{member}: {outcome}");
    }
}

#[test]
fn a_token_may_be_signed_on_each_curve() {
    let file = tempfile::NamedTempFile::new().unwrap();
    for (name, curve, algorithm) in [
        ("ES256", "P-256", &ECDSA_P256_SHA256_FIXED_SIGNING),
        ("ES384", "P-384", &signature::ECDSA_P384_SHA384_FIXED_SIGNING),
        ("ES512", "P-521", &signature::ECDSA_P521_SHA512_FIXED_SIGNING),
        ("ES256K", "secp256k1", &signature::ECDSA_P256K1_SHA256_FIXED_SIGNING),
    ] {
        let provider = Provider { key: EcdsaKeyPair::generate(algorithm).unwrap(), id: "one" };
        let point = &provider.key.public_key().as_ref()[1..];
        let (x, y) = point.split_at(point.len() / 2);
        let (x, y) = (BASE64_URL_SAFE_NO_PAD.encode(x), BASE64_URL_SAFE_NO_PAD.encode(y));
        let keys = json!({"keys": [{"kty": "EC", "crv": curve, "kid": "one", "x": x, "y": y}]});
        std::fs::write(&file, keys.to_string()).unwrap();
        let token = provider.token(&json!({ "alg": name }), &Value::Null);
        assert_eq!(trusting(KeySource::File(file.path().into())).bearer(&token), "User:alice", "{name}");
    }
}

#[test]
fn a_shared_secret_in_a_file_checks_the_hashes_that_are_no_longer_than_it() {
    let (secret, file) = ([7; 32], tempfile::NamedTempFile::new().unwrap());
    let keys = json!({"keys": [{"kty": "oct", "kid": "one", "k": BASE64_URL_SAFE_NO_PAD.encode(secret)}]});
    std::fs::write(&file, keys.to_string()).unwrap();
    let world = trusting(KeySource::File(file.path().into()));
    let outcome = |name: &str, key: hmac::Key| {
        let token = Provider::new("one").token(&json!({ "alg": name }), &Value::Null);
        let signed = token.rsplit_once('.').unwrap().0;
        world.bearer(&format!("{signed}.{}", BASE64_URL_SAFE_NO_PAD.encode(hmac::sign(&key, signed.as_bytes()))))
    };
    assert_eq!(outcome("HS256", hmac::Key::new(hmac::HMAC_SHA256, &secret)), "User:alice");
    assert_eq!(outcome("HS256", hmac::Key::new(hmac::HMAC_SHA256, &[8; 32])), "the token's signature is wrong");
    assert!(outcome("HS512", hmac::Key::new(hmac::HMAC_SHA512, &secret)).starts_with("no key"));
}

#[test]
fn a_new_key_is_fetched_when_a_token_needs_it_and_the_last_keys_outlive_their_source() {
    let (old, new, file) = (Provider::new("old"), Provider::new("new"), tempfile::NamedTempFile::new().unwrap());
    let server = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}/keys", server.local_addr().unwrap()).parse().unwrap();
    let world = trusting(KeySource::at_url(url, None, Proxies::default()));
    let outcome = |provider: &Provider| world.bearer(&provider.token(&Value::Null, &Value::Null));
    for provider in [&old, &new] {
        provider.publish(file.path());
        let keys = std::fs::read_to_string(file.path()).unwrap();
        std::thread::scope(|scope| {
            scope.spawn(|| {
                let (mut socket, _) = server.accept().unwrap();
                let request = std::io::BufRead::lines(std::io::BufReader::new(&socket)).map(Result::unwrap);
                assert_eq!(request.take_while(|line| !line.is_empty()).collect::<Vec<_>>()[0], "GET /keys HTTP/1.1");
                let answer = format!(
                    "HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n{:x}\r\n{keys}\r\n0\r\n\r\n",
                    keys.len()
                );
                std::io::Write::write_all(&mut socket, answer.as_bytes()).unwrap();
            });
            assert_eq!(outcome(provider), "User:alice");
        });
    }
    drop(server);
    assert!(outcome(&old).starts_with("no key"));
    assert_eq!(outcome(&new), "User:alice");
}

/// Signed at `NOW_MS` by botocore's `SigV4QueryAuth`, with the secret `secret` of the key `WEIRKEY`.
const SIGNED_URL: &str = "https://kafka.eu-west-1.amazonaws.com/?Action=kafka-cluster%3AConnect&X-Amz-Algorithm=AWS4-HMAC-SHA256\
    &X-Amz-Credential=WEIRKEY%2F20260102%2Feu-west-1%2Fkafka-cluster%2Faws4_request&X-Amz-Date=20260102T030405Z\
    &X-Amz-Expires=900&X-Amz-SignedHeaders=host\
    &X-Amz-Signature=e43e5c2bbc17c88c6623770f88d233d409a11cf8d5272a9f8e0c8d75d6126e48";
/// The signature for the host `localhost`, made likewise.
const SIGNATURE_FOR_BROKER: &str = "8d18e08c7bdb7f95d503aa63057a945ceb3461c506908a9ac995cc95745eee0e";

fn with_access_key() -> World {
    let mut world = World::new();
    let sealed_secret =
        world.logins.sealing_key.as_ref().unwrap().seal(&Secret::new("secret"), "WEIRKEY", "alice").unwrap();
    let key = AccessKeyRecord { id: "WEIRKEY".into(), user: "alice".into(), sealed_secret, created_ms: 0 };
    world.image.apply(&key.into()).unwrap();
    world
}

#[test]
fn a_login_is_revoked_with_its_password_or_access_key() {
    let (with_password, with_key) = (World::with_alice(), with_access_key());
    let token = format!("n,,\x01auth=Bearer {}\x01\x01", BASE64_URL_SAFE_NO_PAD.encode(SIGNED_URL));
    for (world, step) in [
        (&with_password, with_password.scram("n=alice,r=x", "pencil", |same| same)),
        (&with_key, with_key.step(&mut Exchange::new(Mechanism::OAuthBearer), token)),
    ] {
        let Ok(Step::Done(_, Identity { stored: Some(login), .. })) = step else { panic!("{step:?}") };
        assert!(!login.is_revoked(&world.image, "alice") && login.is_revoked(&World::new().image, "alice"));
    }
}

#[test]
fn a_signed_url_is_a_token_for_its_lifetime() {
    let mut world = with_access_key();
    let outcome =
        |world: &World, url: &str| world.bearer(&BASE64_URL_SAFE_NO_PAD.encode(format!("{url}&User-Agent=a%2Fb+c")));
    assert_eq!(outcome(&world, SIGNED_URL), "User:alice");
    assert_eq!(outcome(&world, &SIGNED_URL.replace("Expires=900", "Expires=899")), "the signature is wrong");
    assert!(outcome(&world, &SIGNED_URL.replace("WEIRKEY", "AKIAOTHER")).starts_with("no such access key"));
    assert!(outcome(&world, &format!("{SIGNED_URL}&X-Amz-Security-Token=x")).starts_with("temporary credentials"));
    for (after_s, is_valid) in [(-301, false), (-300, true), (900, true), (901, false)] {
        world.now_ms = NOW_MS + after_s * 1000;
        assert_eq!(outcome(&world, SIGNED_URL) == "User:alice", is_valid, "{after_s}");
    }
}

#[test]
fn a_signed_message_holds_only_at_the_broker_that_it_names() {
    let world = with_access_key();
    let message = json!({
        "version": "2020_10_22", "host": "localhost", "user-agent": "any", "action": "kafka-cluster:Connect",
        "x-amz-algorithm": "AWS4-HMAC-SHA256", "x-amz-credential": "WEIRKEY/20260102/eu-west-1/kafka-cluster/aws4_request",
        "x-amz-date": "20260102T030405Z", "x-amz-expires": "900", "x-amz-signedheaders": "host",
        "x-amz-signature": SIGNATURE_FOR_BROKER,
    });
    let message = message.to_string();
    assert_eq!(world.outcome(Mechanism::AwsMskIam, &message), "User:alice");
    let of_token = SIGNED_URL.rsplit_once('=').unwrap().1;
    let elsewhere =
        message.replace("localhost", "kafka.eu-west-1.amazonaws.com").replace(SIGNATURE_FOR_BROKER, of_token);
    assert!(world.outcome(Mechanism::AwsMskIam, &elsewhere).contains("sasl.iam.hosts"));
    let as_token =
        SIGNED_URL.replace("kafka.eu-west-1.amazonaws.com", "localhost").replace(of_token, SIGNATURE_FOR_BROKER);
    assert!(world.bearer(&BASE64_URL_SAFE_NO_PAD.encode(as_token)).contains("not signed for kafka.REGION"));
}

proptest! {
    #[test]
    fn no_change_of_a_good_message_panics_or_yields_another_user(
        kind in 0..4_usize,
        at: prop::sample::Index,
        cut in 0..4_usize,
        inserted in "[,=.%&/é\\x00\\x01a-cT0-9]{0,3}",
    ) {
        let changed = |text: &str| {
            let at = at.index(text.len());
            format!("{}{inserted}{}", &text[..at], &text[(at + cut).min(text.len())..])
        };
        let world = with_access_key();
        let exchange = &mut Exchange::new(Mechanism::Scram(Sha256));
        let outcome = match kind {
            0 => world.bearer(&BASE64_URL_SAFE_NO_PAD.encode(changed(SIGNED_URL))),
            1 => world.outcome(Mechanism::OAuthBearer, &changed("n,a=alice,\x01auth=Bearer eyJhbGciOiJFUzI1NiJ9.e30.AA\x01\x01")),
            2 => world.outcome(Mechanism::Scram(Sha256), &changed("n,a=a=2Cb,n=a=2Cb,r=abc,tokenauth=true")),
            _ => told(world.step(exchange, "n,,n=a,r=abc").and_then(|_| world.step(exchange, changed("c=biws,r=abc,p=AAAA")))),
        };
        prop_assert!(!outcome.starts_with("User:") || (kind == 0 && outcome == "User:alice"));
    }
}
