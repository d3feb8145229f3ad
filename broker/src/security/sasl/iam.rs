//! `AWS_MSK_IAM`, as the clients of Amazon MSK send it, for access keys that this cluster issued.
//!
//! The client signs the URL of a `GET /` with Signature Version 4. It sends the URL's parameters as a JSON object, or the
//! whole URL in base64 as the token of OAUTHBEARER. The signature is computed again here, from the key's secret.
//!
//! A signature is a bearer token for its lifetime: clients make the same one for all connections of one second. So the
//! lifetime is capped, and in the JSON form the signed host must be this broker.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::UNIX_EPOCH;

use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use percent_encoding::percent_decode_str;
use uuid::Uuid;
use weir_protocol::sasl::Secret;
use weir_protocol::sasl::iam::{self, ACTION, ALGORITHM, SCOPE_END, VERSION};

use super::{Attempt, Identity, Refusal, Step, StoredLogin};

/// The parameters that are signed, sorted.
const SIGNED: [&str; 6] =
    ["Action", "X-Amz-Algorithm", "X-Amz-Credential", "X-Amz-Date", "X-Amz-Expires", "X-Amz-SignedHeaders"];
/// The longest life of a signature, whatever the client asks for.
const MAX_LIFETIME_S: i64 = 15 * 60;
/// The most by which a client's clock may be ahead.
const MAX_CLOCK_SKEW_S: i64 = 5 * 60;

const TEMPORARY: &str = "temporary credentials of AWS cannot be checked here: use a key from `weir user key`";

/// The parameters of a signed URL and its `host`, by their names in lower case.
type Fields = BTreeMap<String, String>;

/// Checks the one message of the mechanism.
pub(super) fn check_message(attempt: &Attempt<'_>, message: &str) -> Result<Step, Refusal> {
    let request_id = Uuid::new_v4();
    let checked = serde_json::from_str::<Fields>(message)
        .ok()
        .filter(|fields| field(fields, "version") == VERSION)
        .ok_or_else(|| Refusal::new("the message is not one of AWS_MSK_IAM"))
        .and_then(|fields| match check(attempt, &fields)? {
            identity if is_this_broker(attempt, field(&fields, "host")) => Ok(identity),
            identity => Err(Refusal::new("the signed host is not this broker: if it is, add it to sasl.iam.hosts")
                .of_user(&identity.user)),
        });
    match checked {
        Ok(identity) => {
            Ok(Step::Done(format!(r#"{{"version":"{VERSION}","request-id":"{request_id}"}}"#).into(), identity))
        }
        Err(refusal) if refusal.reason == TEMPORARY => {
            Err(refusal.telling(format!("[{request_id}]: Access denied: {TEMPORARY}")))
        }
        Err(refusal) => Err(refusal.telling(format!("[{request_id}]: Access denied"))),
    }
}

/// Checks a token of OAUTHBEARER. Its host is a name of Amazon's service, so it is valid at every broker.
pub(super) fn check_token(attempt: &Attempt<'_>, token: &str) -> Result<Identity, Refusal> {
    let url = BASE64_URL_SAFE_NO_PAD.decode(token.trim_end_matches('=')).ok().and_then(|it| String::from_utf8(it).ok());
    let fields = url.as_deref().and_then(url_fields).ok_or_else(|| Refusal::new("the token is not a signed URL"))?;
    let host = field(&fields, "host");
    // Otherwise a signature for one broker would open all others.
    if host.starts_with("kafka.") && (host.ends_with(".amazonaws.com") || host.ends_with(".amazonaws.com.cn")) {
        check(attempt, &fields)
    } else {
        Err(Refusal::new("the token is not signed for kafka.REGION.amazonaws.com"))
    }
}

fn check(attempt: &Attempt<'_>, fields: &Fields) -> Result<Identity, Refusal> {
    if !field(fields, "x-amz-security-token").is_empty() {
        return Err(Refusal::new(TEMPORARY));
    }
    let malformed = || Refusal::new("the signed request is not one that connects to Kafka");
    let (id, scope) = field(fields, "x-amz-credential").split_once('/').ok_or_else(malformed)?;
    let (date, parts) = (field(fields, "x-amz-date"), scope.splitn(5, '/').collect::<Vec<_>>());
    let signed_s = seconds(date).ok_or_else(malformed)?;
    let lifetime_s: i64 = field(fields, "x-amz-expires").parse().map_err(|_| malformed())?;
    let fixed = ["action", "x-amz-algorithm", "x-amz-signedheaders"].map(|name| field(fields, name));
    if fixed != [ACTION, ALGORITHM, "host"] || parts.len() != 4 || parts[0] != &date[..8] || parts[2..] != SCOPE_END {
        return Err(malformed());
    }
    let key = attempt.image.and_then(|image| image.accounts().access_key(id));
    let key = key.ok_or_else(|| Refusal::new("no such access key: only keys from `weir user key` are known"))?;
    let refused = |reason| Refusal::new(reason).of_user(&key.user);
    let secret = attempt.logins.sealing_key.as_ref().and_then(|it| it.open(&key.sealed_secret, &key.id, &key.user));
    let secret = secret.ok_or_else(|| refused("secrets.key.file differs from that of the node that issued the key"))?;
    if Secret::new(signature(&secret, scope, fields)) != Secret::new(field(fields, "x-amz-signature")) {
        return Err(refused("the signature is wrong"));
    }
    let valid_s = signed_s - MAX_CLOCK_SKEW_S..=signed_s + lifetime_s.clamp(0, MAX_LIFETIME_S);
    if valid_s.contains(&(attempt.now_ms / 1000)) {
        Ok(Identity { stored: Some(StoredLogin::AccessKey(key.id.clone())), ..Identity::of(&*key.user) })
    } else {
        Err(refused("the signature has expired, or a clock is wrong"))
    }
}

/// The signature of the URL, in hexadecimal.
fn signature(secret: &Secret, scope: &str, fields: &Fields) -> String {
    let parameters = SIGNED.map(|name| (name, field(fields, &name.to_ascii_lowercase())));
    iam::signature(secret, scope, field(fields, "host"), field(fields, "x-amz-date"), &parameters)
}

fn is_this_broker(attempt: &Attempt<'_>, host: &str) -> bool {
    let registered = attempt.image.and_then(|image| image.broker(attempt.logins.node)?.endpoint(attempt.listener_name));
    let local = attempt.local_address.to_canonical();
    let names = attempt.listener.iam_hosts.iter().map(String::as_str).chain(registered.map(|it| &*it.host));
    names.chain(local.is_loopback().then_some("localhost")).any(|name| name.eq_ignore_ascii_case(host))
        || host.trim_matches(['[', ']']).parse::<IpAddr>() == Ok(local)
}

fn field<'a>(fields: &'a Fields, name: &str) -> &'a str {
    fields.get(name).map_or("", String::as_str)
}

/// Seconds since 1970 of `yyyyMMddTHHmmssZ`.
fn seconds(date: &str) -> Option<i64> {
    if date.len() != 16 || !date.is_ascii() {
        return None;
    }
    let rfc3339 = format!("{}-{}-{}:{}:{}", &date[..4], &date[4..6], &date[6..11], &date[11..13], &date[13..]);
    humantime::parse_rfc3339(&rfc3339).ok()?.duration_since(UNIX_EPOCH).ok()?.as_secs().try_into().ok()
}

fn url_fields(url: &str) -> Option<Fields> {
    let (host, query) = url.strip_prefix("https://")?.split_once('?')?;
    let parameters = query.split('&').map(|parameter| {
        let (name, value) = parameter.split_once('=')?;
        Some((name.to_ascii_lowercase(), percent_decoded(value)?))
    });
    parameters.chain([Some(("host".to_owned(), host.trim_end_matches('/').to_owned()))]).collect()
}

fn percent_decoded(text: &str) -> Option<String> {
    Some(percent_decode_str(text).decode_utf8().ok()?.into_owned())
}
