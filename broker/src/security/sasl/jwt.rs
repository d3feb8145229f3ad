//! Checks a signed JSON Web Token (RFC 7515, 7517, 7518, 7519; Kafka's `BrokerJwtValidator`).
//!
//! Every algorithm here needs a key, and a key serves only the algorithms of its own type. So neither `none` nor an
//! HMAC that is keyed with a public key can pass. Keys and addresses in a token's header are never used. No claim is
//! read before the signature holds.
//!
//! The check is our own, because `jsonwebtoken` 12 lacks the algorithms `ES512` and `ES256K`.

use aws_lc_rs::hmac;
use aws_lc_rs::signature::{self, RsaParameters, RsaPublicKeyComponents, UnparsedPublicKey, VerificationAlgorithm};
use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::{Map, Value};
use weir_json::tree::Tree;

use super::jwk::{Key, Material};
use super::{Identity, Refusal};

/// The demands on a token's claims.
#[derive(Clone, Debug)]
pub struct TokenRules {
    pub(crate) audience: Audience,
    /// `sasl.oauthbearer.expected.issuer`.
    pub(crate) issuer: Option<String>,
    /// `sasl.oauthbearer.sub.claim.name`.
    pub(crate) subject_claim: String,
    /// `sasl.oauthbearer.clock.skew.seconds`, in milliseconds.
    pub(crate) clock_skew_ms: i64,
}

/// The demand on a token's claim `aud`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Audience {
    /// `sasl.oauthbearer.expected.audience`.
    OneOf(Vec<String>),
    /// A token must name none.
    Absent,
    /// `sasl.oauthbearer.allow.unverified.audience`.
    Any,
}

#[derive(Debug, Deserialize)]
struct Header {
    alg: String,
    kid: Option<String>,
    crit: Option<IgnoredAny>,
}

enum Algorithm {
    Rsa(&'static RsaParameters),
    /// The name of the curve, and the check.
    Curve(&'static str, &'static dyn VerificationAlgorithm),
    Hmac(hmac::Algorithm),
}

impl Algorithm {
    fn named(name: &str) -> Option<Self> {
        Some(match name {
            "RS256" => Self::Rsa(&signature::RSA_PKCS1_2048_8192_SHA256),
            "RS384" => Self::Rsa(&signature::RSA_PKCS1_2048_8192_SHA384),
            "RS512" => Self::Rsa(&signature::RSA_PKCS1_2048_8192_SHA512),
            "PS256" => Self::Rsa(&signature::RSA_PSS_2048_8192_SHA256),
            "PS384" => Self::Rsa(&signature::RSA_PSS_2048_8192_SHA384),
            "PS512" => Self::Rsa(&signature::RSA_PSS_2048_8192_SHA512),
            "ES256" => Self::Curve("P-256", &signature::ECDSA_P256_SHA256_FIXED),
            "ES384" => Self::Curve("P-384", &signature::ECDSA_P384_SHA384_FIXED),
            "ES512" => Self::Curve("P-521", &signature::ECDSA_P521_SHA512_FIXED),
            "ES256K" => Self::Curve("secp256k1", &signature::ECDSA_P256K1_SHA256_FIXED),
            "EdDSA" => Self::Curve("Ed25519", &signature::ED25519),
            "HS256" => Self::Hmac(hmac::HMAC_SHA256),
            "HS384" => Self::Hmac(hmac::HMAC_SHA384),
            "HS512" => Self::Hmac(hmac::HMAC_SHA512),
            _ => return None,
        })
    }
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
        let malformed = || Refusal::new("the token is not a JSON Web Token");
        let (signed, signature) = text.rsplit_once('.').ok_or_else(malformed)?;
        let (header, claims) = signed.split_once('.').ok_or_else(malformed)?;
        let header: Header = json(header).ok_or_else(malformed)?;
        if header.crit.is_some() {
            return Err(Refusal::new("the token demands extensions (crit)"));
        }
        let unsigned = || Refusal::new("the token is not signed with RSA, ECDSA, EdDSA or HMAC");
        let algorithm = Algorithm::named(&header.alg).ok_or_else(unsigned)?;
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
        if !keys.iter().any(|key| self.fits(key) && self.is_signed_by(key)) {
            return Err(Refusal::new("the token's signature is wrong"));
        }
        let Some(Tree(Value::Object(claims))) = json(self.claims) else {
            return Err(Refusal::new("the token has no claims"));
        };
        let user = claims.get(&rules.subject_claim).and_then(Value::as_str).map(str::trim).filter(|it| !it.is_empty());
        let user = user.ok_or_else(|| Refusal::new(format!("the token has no claim {}", rules.subject_claim)))?;
        let expires_ms = rules.check(&claims, now_ms).map_err(|reason| Refusal::new(reason).of_user(user))?;
        Ok(Identity { expires_ms: Some(expires_ms), ..Identity::of(user) })
    }

    fn fits(&self, key: &Key) -> bool {
        let is_of_type = match (&self.algorithm, &key.material) {
            (Algorithm::Rsa(_), Material::Rsa { .. }) => true,
            (Algorithm::Curve(curve, _), Material::Point(of_key, _)) => curve == of_key,
            (Algorithm::Hmac(hash), Material::Shared(secret)) => {
                secret.expose().len() >= hash.digest_algorithm().output_len()
            }
            _ => false,
        };
        // A key is bound only by the name of a signature's algorithm. Providers also write "RSA" and the like there.
        let is_for_algorithm = |name: &String| *name == self.header.alg || Algorithm::named(name).is_none();
        is_of_type
            && (self.header.kid.is_none() || self.header.kid == key.id)
            && key.algorithm.as_ref().is_none_or(is_for_algorithm)
    }

    fn is_signed_by(&self, key: &Key) -> bool {
        let (message, signature) = (self.signed.as_bytes(), self.signature.as_slice());
        match (&self.algorithm, &key.material) {
            (Algorithm::Rsa(parameters), Material::Rsa { modulus, exponent }) => {
                RsaPublicKeyComponents { n: modulus, e: exponent }.verify(parameters, message, signature).is_ok()
            }
            (Algorithm::Curve(_, algorithm), Material::Point(_, point)) => {
                UnparsedPublicKey::new(*algorithm, point).verify(message, signature).is_ok()
            }
            (Algorithm::Hmac(hash), Material::Shared(secret)) => {
                hmac::verify(&hmac::Key::new(*hash, secret.expose()), message, signature).is_ok()
            }
            _ => false,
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
        let is_for_us = match (&self.audience, claims.get("aud")) {
            (Audience::Any, _) | (Audience::Absent, None) => true,
            (Audience::Absent, Some(_)) | (Audience::OneOf(_), None) => false,
            (Audience::OneOf(expected), Some(claim)) => {
                let named = claim.as_array().map_or(std::slice::from_ref(claim), Vec::as_slice);
                named.iter().any(|audience| expected.iter().any(|expected| audience == expected))
            }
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
