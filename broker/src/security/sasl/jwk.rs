//! Reads the keys of a token provider (RFC 7517, 7518, 8037; jose4j's `JsonWebKeySet`, which Kafka uses).
//!
//! As in jose4j, a member that is null is absent, members of other types of key are ignored, and numbers may be in any
//! kind of base64 and have any number of leading zeros. A key that cannot check a token is left out, with the reason.
//!
//! Usable keys are RSA of 2,048 to 8,192 bits, EC on P-256, P-384, P-521 or secp256k1, and Ed25519. A shared secret
//! (`oct`) must come from a file, and be at least as long as the hash. `use` must be `sig`, and `key_ops` must have
//! `verify`, if the key has these members.

use std::ops::RangeInclusive;

use base64::alphabet::URL_SAFE;
use base64::engine::{DecodePaddingMode, Engine, GeneralPurpose, GeneralPurposeConfig};
use serde::Deserialize;
use serde_json::Value;
use weir_json::tree::Tree;
use weir_protocol::sasl::Secret;

/// The sizes of RSA keys that the library checks signatures with. jose4j has the same minimum.
const RSA_BITS: RangeInclusive<usize> = 2048..=8192;
/// The largest exponent that it takes.
const MAX_EXPONENT_BITS: usize = 33;
/// The least size of a shared secret, that of the smallest hash.
const MIN_SECRET_BYTES: usize = 32;
/// The elliptic curves, with the bytes of a coordinate.
const CURVES: [(&str, usize); 4] = [("P-256", 32), ("P-384", 48), ("P-521", 66), ("secp256k1", 32)];
/// The most keys whose absence is explained.
const MAX_EXPLAINED: usize = 16;
/// The most characters of a key's member that an explanation repeats.
const MAX_SHOWN_CHARS: usize = 100;

/// The keys of a provider.
#[derive(Debug, Default)]
pub(super) struct Keys {
    pub(super) usable: Vec<Key>,
    pub(super) left_out: Vec<LeftOut>,
}

/// A key that checks signatures.
#[derive(Debug, PartialEq)]
pub(super) struct Key {
    pub(super) id: Option<String>,
    /// The algorithm that the provider names for it, which may be any text.
    pub(super) algorithm: Option<String>,
    pub(super) material: Material,
}

#[derive(Debug, PartialEq)]
pub(super) enum Material {
    /// Without leading zeros.
    Rsa { modulus: Vec<u8>, exponent: Vec<u8> },
    /// The name of the curve, and the point as signature checks take it.
    Point(&'static str, Vec<u8>),
    /// The key of an HMAC.
    Shared(Secret),
}

/// A key that checks no signature.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct LeftOut {
    /// Its id, or its position.
    pub(super) name: String,
    pub(super) reason: Reason,
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Reason {
    /// Many providers list such a key beside the others.
    #[error("its member {0} says that it is not for checking signatures")]
    OtherPurpose(&'static str),
    #[error("its member {0} is missing or malformed")]
    Member(&'static str),
    #[error("its {0} {1:?} is not supported")]
    Unsupported(&'static str, String),
    #[error("it has {0} bits, and an RSA key needs 2048 to 8192")]
    RsaSize(usize),
    #[error("its exponent has over {MAX_EXPONENT_BITS} bits")]
    Exponent,
    #[error("a shared secret needs at least {MIN_SECRET_BYTES} bytes")]
    ShortSecret,
    #[error("a shared secret is accepted only from a file: every reader of the URL could sign tokens with it")]
    PublishedSecret,
}

impl Keys {
    /// Reads a key set. `is_public` says whether others can read it too.
    pub(super) fn parse(bytes: &[u8], is_public: bool) -> Result<Self, String> {
        #[derive(Deserialize)]
        struct Set {
            keys: Vec<Tree>,
        }
        let text = String::from_utf8_lossy(bytes);
        let Set { keys: listed } = serde_json::from_str(text.trim_start_matches('\u{feff}'))
            .map_err(|error| format!("it is not a JSON object with the field \"keys\" (line {})", error.line()))?;
        let mut keys = Self::default();
        for (members, position) in listed.iter().map(|tree| &tree.0).zip(1..) {
            match key(members, is_public) {
                Ok(key) => keys.usable.push(key),
                Err(reason) if keys.left_out.len() < MAX_EXPLAINED => {
                    let name = members["kid"].as_str().map_or_else(|| format!("number {position}"), shown);
                    keys.left_out.push(LeftOut { name, reason });
                }
                Err(_) => {}
            }
        }
        Ok(keys)
    }
}

fn key(members: &Value, is_public: bool) -> Result<Key, Reason> {
    if optional(members, "use")?.is_some_and(|purpose| purpose != "sig") {
        return Err(Reason::OtherPurpose("use"));
    }
    match &members["key_ops"] {
        Value::Null => {}
        Value::Array(operations) if operations.iter().any(|it| it == "verify") => {}
        Value::Array(_) => return Err(Reason::OtherPurpose("key_ops")),
        _ => return Err(Reason::Member("key_ops")),
    }
    let material = match required(members, "kty")? {
        "RSA" => rsa(members)?,
        "EC" => elliptic(members)?,
        "OKP" => edwards(members)?,
        "oct" if is_public => return Err(Reason::PublishedSecret),
        "oct" => shared(members)?,
        other => return Err(Reason::Unsupported("type", shown(other))),
    };
    let owned = |name| optional(members, name).map(|text| text.map(str::to_owned));
    Ok(Key { id: owned("kid")?, algorithm: owned("alg")?, material })
}

fn rsa(members: &Value) -> Result<Material, Reason> {
    let bits = |number: &[u8]| number.first().map_or(0, |first| number.len() * 8 - first.leading_zeros() as usize);
    let (modulus, exponent) = (number(members, "n")?, number(members, "e")?);
    if !RSA_BITS.contains(&bits(&modulus)) {
        return Err(Reason::RsaSize(bits(&modulus)));
    }
    match bits(&exponent) {
        0 | 1 => Err(Reason::Member("e")),
        2..=MAX_EXPONENT_BITS => Ok(Material::Rsa { modulus, exponent }),
        _ => Err(Reason::Exponent),
    }
}

fn elliptic(members: &Value) -> Result<Material, Reason> {
    /// The first byte of a point that has both its coordinates (SEC 1).
    const UNCOMPRESSED: u8 = 4;
    let name = required(members, "crv")?;
    let curve = CURVES.into_iter().find(|(known, _)| *known == name);
    let (curve, coordinate_bytes) = curve.ok_or_else(|| Reason::Unsupported("curve", shown(name)))?;
    let mut point = vec![UNCOMPRESSED];
    for member in ["x", "y"] {
        let coordinate = number(members, member)?;
        let zeros = coordinate_bytes.checked_sub(coordinate.len()).ok_or(Reason::Member(member))?;
        point.extend(std::iter::repeat_n(0, zeros).chain(coordinate));
    }
    Ok(Material::Point(curve, point))
}

fn edwards(members: &Value) -> Result<Material, Reason> {
    const POINT_BYTES: usize = 32;
    match (required(members, "crv")?, bytes(members, "x")?) {
        ("Ed25519", point) if point.len() == POINT_BYTES => Ok(Material::Point("Ed25519", point)),
        ("Ed25519", _) => Err(Reason::Member("x")),
        (other, _) => Err(Reason::Unsupported("curve", shown(other))),
    }
}

fn shared(members: &Value) -> Result<Material, Reason> {
    let secret = bytes(members, "k")?;
    if secret.len() < MIN_SECRET_BYTES { Err(Reason::ShortSecret) } else { Ok(Material::Shared(Secret::new(secret))) }
}

fn optional<'a>(members: &'a Value, name: &'static str) -> Result<Option<&'a str>, Reason> {
    match &members[name] {
        Value::Null => Ok(None),
        Value::String(text) => Ok(Some(text)),
        _ => Err(Reason::Member(name)),
    }
}

fn required<'a>(members: &'a Value, name: &'static str) -> Result<&'a str, Reason> {
    optional(members, name)?.ok_or(Reason::Member(name))
}

/// A number without its leading zeros, most significant byte first.
fn number(members: &Value, name: &'static str) -> Result<Vec<u8>, Reason> {
    Ok(bytes(members, name)?.into_iter().skip_while(|byte| *byte == 0).collect())
}

/// Decodes both alphabets of base64, and skips padding, line ends and all other characters.
fn bytes(members: &Value, name: &'static str) -> Result<Vec<u8>, Reason> {
    const CONFIG: GeneralPurposeConfig = GeneralPurposeConfig::new()
        .with_decode_allow_trailing_bits(true)
        .with_decode_padding_mode(DecodePaddingMode::Indifferent);
    let digits = required(members, name)?.bytes().filter_map(|byte| match byte {
        b'+' | b'-' => Some(b'-'),
        b'/' | b'_' => Some(b'_'),
        _ => byte.is_ascii_alphanumeric().then_some(byte),
    });
    GeneralPurpose::new(&URL_SAFE, CONFIG).decode(digits.collect::<Vec<_>>()).map_err(|_| Reason::Member(name))
}

fn shown(text: &str) -> String {
    text.chars().take(MAX_SHOWN_CHARS).collect()
}

#[cfg(test)]
mod tests {
    use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD};
    use serde_json::json;

    use super::*;

    const MODULUS: [u8; 256] = [0xfb; 256];

    fn encoded(bytes: &[u8]) -> String {
        BASE64_URL_SAFE_NO_PAD.encode(bytes)
    }

    /// Reads an RSA key with these members changed.
    fn read(changes: &Value) -> Keys {
        let mut members = json!({"kty": "RSA", "kid": "one", "n": encoded(&MODULUS), "e": "AQAB"});
        members.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
        Keys::parse(json!({ "keys": [members] }).to_string().as_bytes(), true).unwrap()
    }

    #[test]
    fn every_spelling_of_a_key_gives_the_same_key() {
        let padded = BASE64_STANDARD.encode([&[0], &MODULUS[..]].concat());
        for changes in [
            json!({"crv": null, "x": null, "y": null, "use": null, "alg": null, "key_ops": null, "x5c": null}),
            json!({"crv": 7, "x": [], "issuer": {}, "use": "sig", "key_ops": ["sign", "verify"]}),
            json!({"n": format!("{}\r\n{}", &padded[..64], &padded[64..]), "e": "AAEAAQ=="}),
            json!({"e": "AAEAAR"}),
        ] {
            let material = Material::Rsa { modulus: MODULUS.into(), exponent: vec![1, 0, 1] };
            assert_eq!(read(&changes).usable, [Key { id: Some("one".into()), algorithm: None, material }], "{changes}");
        }
    }

    #[test]
    fn coordinates_get_the_length_of_their_curve() {
        let (x, y) = (encoded(&[7; 31]), encoded(&[&[0], &[0x80; 32][..]].concat()));
        let keys = read(&json!({"kty": "EC", "crv": "P-256", "x": x, "y": y}));
        assert_eq!(keys.usable[0].material, Material::Point("P-256", [&[4, 0], &[7; 31][..], &[0x80; 32]].concat()));
    }

    #[test]
    fn a_key_that_is_left_out_has_a_name_and_a_reason() {
        for (changes, expected) in [
            (json!({"use": "enc"}), "one: its member use says"),
            (json!({"key_ops": ["encrypt"]}), "one: its member key_ops says"),
            (json!({"key_ops": "verify"}), "one: its member key_ops is missing or malformed"),
            (json!({"kid": 7}), "number 1: its member kid"),
            (json!({"n": null}), "one: its member n"),
            (json!({"n": encoded(&MODULUS[..128])}), "one: it has 1024 bits"),
            (json!({"kty": "AKP"}), "one: its type \"AKP\""),
            (json!({"kty": "OKP", "crv": "Ed448", "x": "AA"}), "one: its curve \"Ed448\""),
            (json!({"kty": "EC", "crv": "P-256", "x": encoded(&[1; 33]), "y": "AQ"}), "one: its member x"),
            (json!({"kty": "oct", "k": encoded(&[1; 32])}), "one: a shared secret is accepted only from a file"),
        ] {
            let Keys { usable, left_out } = read(&changes);
            let told = format!("{}: {}", left_out[0].name, left_out[0].reason);
            assert!(usable.is_empty() && told.starts_with(expected), "{told}");
        }
    }
}
