//! Checks a signed JSON Web Token (RFC 7515, 7517, 7518, 7519; Kafka's `BrokerJwtValidator`).
//!
//! Only algorithms with public keys exist here, and a key serves only the algorithms of its own type. So neither `none`
//! nor an HMAC that is keyed with a public key can pass. Keys and addresses in a token's header are never used. No claim is
//! read before the signature holds.

use aws_lc_rs::signature::{self, RsaParameters, RsaPublicKeyComponents, UnparsedPublicKey, VerificationAlgorithm};
use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

use super::{Identity, Refusal};

/// The demands on a token's claims.
#[derive(Clone, Debug, Default)]
pub(crate) struct TokenRules {
    /// `sasl.oauthbearer.expected.audience`. If it is empty, a token must name no audience.
    pub(crate) audiences: Vec<String>,
    /// `sasl.oauthbearer.expected.issuer`.
    pub(crate) issuer: Option<String>,
    /// `sasl.oauthbearer.sub.claim.name`.
    pub(crate) subject_claim: String,
    /// `sasl.oauthbearer.clock.skew.seconds`, in milliseconds.
    pub(crate) clock_skew_ms: i64,
}

/// A public key, with the fields of a JSON Web Key. Those that its type lacks are empty.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub(super) struct Key {
    kid: Option<String>,
    kty: String,
    alg: Option<String>,
    r#use: Option<String>,
    crv: String,
    n: String,
    e: String,
    x: String,
    y: String,
}

#[derive(Debug, Deserialize)]
struct Header {
    alg: String,
    kid: Option<String>,
    crit: Option<Value>,
}

enum Algorithm {
    Rsa(&'static RsaParameters),
    /// The name of the curve, and the check.
    Curve(&'static str, &'static dyn VerificationAlgorithm),
}

/// A token whose signature is not checked yet.
pub(super) struct Token<'a> {
    header: Header,
    algorithm: Algorithm,
    /// Header and claims, as they are signed.
    signed: &'a str,
    claims: &'a str,
    signature: Vec<u8>,
}

impl<'a> Token<'a> {
    pub(super) fn parse(text: &'a str) -> Result<Self, Refusal> {
        let malformed = || Refusal::new("the token is no JSON Web Token");
        let (signed, signature) = text.rsplit_once('.').ok_or_else(malformed)?;
        let (header, claims) = signed.split_once('.').ok_or_else(malformed)?;
        let header: Header = json(header).ok_or_else(malformed)?;
        if header.crit.is_some() {
            return Err(Refusal::new("the token demands extensions (crit)"));
        }
        let algorithm = match &*header.alg {
            "RS256" => Algorithm::Rsa(&signature::RSA_PKCS1_2048_8192_SHA256),
            "RS384" => Algorithm::Rsa(&signature::RSA_PKCS1_2048_8192_SHA384),
            "RS512" => Algorithm::Rsa(&signature::RSA_PKCS1_2048_8192_SHA512),
            "PS256" => Algorithm::Rsa(&signature::RSA_PSS_2048_8192_SHA256),
            "PS384" => Algorithm::Rsa(&signature::RSA_PSS_2048_8192_SHA384),
            "PS512" => Algorithm::Rsa(&signature::RSA_PSS_2048_8192_SHA512),
            "ES256" => Algorithm::Curve("P-256", &signature::ECDSA_P256_SHA256_FIXED),
            "ES384" => Algorithm::Curve("P-384", &signature::ECDSA_P384_SHA384_FIXED),
            "ES512" => Algorithm::Curve("P-521", &signature::ECDSA_P521_SHA512_FIXED),
            "EdDSA" => Algorithm::Curve("Ed25519", &signature::ED25519),
            _ => return Err(Refusal::new("the token is not signed with RSA, ECDSA or EdDSA")),
        };
        Ok(Self { header, algorithm, signed, claims, signature: bytes(signature).ok_or_else(malformed)? })
    }

    /// Whether one of `keys` may have signed the token.
    pub(super) fn has_key_among(&self, keys: &[Key]) -> bool {
        keys.iter().any(|key| self.fits(key))
    }

    /// Checks signature and claims.
    pub(super) fn check(&self, keys: &[Key], rules: &TokenRules, now_ms: i64) -> Result<Identity, Refusal> {
        if !self.has_key_among(keys) {
            return Err(Refusal::new("no key of the token provider has the token's key id and algorithm"));
        }
        if !keys.iter().any(|key| self.fits(key) && self.is_signed_by(key).is_some()) {
            return Err(Refusal::new("the token's signature is wrong"));
        }
        let claims: Map<String, Value> = json(self.claims).ok_or_else(|| Refusal::new("the token has no claims"))?;
        let user = claims.get(&rules.subject_claim).and_then(Value::as_str).map(str::trim).filter(|it| !it.is_empty());
        let user = user.ok_or_else(|| Refusal::new(format!("the token has no claim {}", rules.subject_claim)))?;
        let expires_ms = rules.check(&claims, now_ms).map_err(|reason| Refusal::new(reason).of_user(user))?;
        Ok(Identity { expires_ms: Some(expires_ms), ..Identity::of(user) })
    }

    fn fits(&self, key: &Key) -> bool {
        let is_of_type = match self.algorithm {
            Algorithm::Rsa(_) => key.kty == "RSA",
            Algorithm::Curve(curve, _) => key.crv == curve,
        };
        is_of_type
            && (self.header.kid.is_none() || self.header.kid == key.kid)
            && key.alg.as_ref().is_none_or(|alg| *alg == self.header.alg)
            && key.r#use.as_ref().is_none_or(|purpose| purpose == "sig")
    }

    fn is_signed_by(&self, key: &Key) -> Option<()> {
        /// The first byte of a point that has both its coordinates (SEC 1).
        const UNCOMPRESSED: u8 = 4;
        let message = self.signed.as_bytes();
        match self.algorithm {
            Algorithm::Rsa(parameters) => {
                // Some providers write the sign byte of Java's numbers.
                let number = |text| Some(bytes(text)?.into_iter().skip_while(|byte| *byte == 0).collect::<Vec<_>>());
                let key = RsaPublicKeyComponents { n: number(&key.n)?, e: number(&key.e)? };
                key.verify(parameters, message, &self.signature).ok()
            }
            Algorithm::Curve(_, algorithm) => {
                let point = match &*key.kty {
                    "OKP" => bytes(&key.x)?,
                    _ => [vec![UNCOMPRESSED], bytes(&key.x)?, bytes(&key.y)?].concat(),
                };
                UnparsedPublicKey::new(algorithm, point).verify(message, &self.signature).ok()
            }
        }
    }
}

impl TokenRules {
    /// Returns the time at which a session with these claims ends.
    fn check(&self, claims: &Map<String, Value>, now_ms: i64) -> Result<i64, &'static str> {
        let time_ms = |claim: &Value| claim.as_f64().map(|seconds| (seconds * 1000.0) as i64);
        let expires_ms = claims.get("exp").and_then(time_ms).ok_or("the token has no time of expiry (exp)")?;
        claims.get("iat").and_then(time_ms).ok_or("the token has no time of issue (iat)")?;
        let last_ms = expires_ms.saturating_add(self.clock_skew_ms);
        if now_ms >= last_ms {
            return Err("the token has expired");
        }
        let latest_start_ms = now_ms.saturating_add(self.clock_skew_ms);
        if claims.get("nbf").is_some_and(|claim| time_ms(claim).is_none_or(|start_ms| start_ms > latest_start_ms)) {
            return Err("the token is not valid yet");
        }
        if self.issuer.as_deref().is_some_and(|issuer| claims.get("iss").and_then(Value::as_str) != Some(issuer)) {
            return Err("the token's issuer is not sasl.oauthbearer.expected.issuer");
        }
        let is_expected = |audience: &Value| self.audiences.iter().any(|expected| audience == expected);
        let is_for_us = match claims.get("aud") {
            None => self.audiences.is_empty(),
            Some(Value::Array(audiences)) => audiences.iter().any(is_expected),
            Some(audience) => is_expected(audience),
        };
        if !is_for_us {
            return Err("the token's audience is not in sasl.oauthbearer.expected.audience");
        }
        Ok(if now_ms < expires_ms { expires_ms } else { last_ms })
    }
}

fn bytes(base64url: &str) -> Option<Vec<u8>> {
    BASE64_URL_SAFE_NO_PAD.decode(base64url.trim_end_matches('=')).ok()
}

fn json<T: DeserializeOwned>(base64url: &str) -> Option<T> {
    serde_json::from_slice(&bytes(base64url)?).ok()
}
