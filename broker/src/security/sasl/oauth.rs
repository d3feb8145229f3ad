//! SASL/OAUTHBEARER (RFC 7628; Kafka's `OAuthBearerSaslServer`).
//!
//! ```text
//! client   n,[a=authorisation id], ^A auth=Bearer token ^A [key=value ^A]... ^A
//! broker   nothing if the token is good; or {"status":"invalid_token"}, which the client answers with ^A
//! ```
//!
//! Extensions (KIP-342) are accepted and have no effect. Kafka's unsigned tokens are never accepted.

use weir_protocol::sasl::{Mechanism, scram};

use super::{Attempt, Identity, Refusal, iam, jwt};

const INVALID_TOKEN: &str = r#"{"status":"invalid_token"}"#;

/// Checks the client's message. The outer error refuses the message, the inner one its token.
pub(super) async fn check(attempt: &Attempt<'_>, message: &str) -> Result<Result<Identity, Refusal>, Refusal> {
    let (acts_as, token) = parse(message).ok_or_else(|| Refusal::new("the message is not one of OAUTHBEARER"))?;
    match identify(attempt, token).await {
        Ok(identity) if acts_as.is_some_and(|other| other != identity.user) => {
            Err(Refusal::other_identity().of_user(&identity.user))
        }
        checked => Ok(checked.map_err(|refusal| refusal.telling(INVALID_TOKEN))),
    }
}

pub(super) async fn identify(attempt: &Attempt<'_>, token: &str) -> Result<Identity, Refusal> {
    // A JSON Web Token has dots, and a signed URL in base64 has none.
    if !token.contains('.') && attempt.listener.offers(Mechanism::AwsMskIam) {
        return iam::check_token(attempt, token);
    }
    let no_keys = || {
        Refusal::new("the token does not belong to an access key, and sasl.oauthbearer.jwks.endpoint.url is not set")
    };
    let (key_set, rules) = attempt.listener.tokens.as_ref().ok_or_else(no_keys)?;
    let token = jwt::Token::parse(token)?;
    let keys = key_set.keys(|keys| token.has_key_among(keys)).await;
    token.check(&keys.usable, rules, attempt.now_ms)
}

/// The identity that the client wants to act as, and its token.
fn parse(message: &str) -> Option<(Option<String>, &str)> {
    let (acts_as, pairs) = message.strip_prefix("n,")?.split_once(",\x01")?;
    let acts_as = match acts_as {
        "" => None,
        named => Some(scram::unescape_name(named.strip_prefix("a=")?)?),
    };
    let auth = pairs.strip_suffix("\x01\x01")?.split('\x01').find_map(|pair| pair.strip_prefix("auth="))?;
    let (scheme, token) = auth.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then_some((acts_as, token.trim_start_matches(' ')))
}
