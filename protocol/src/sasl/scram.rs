//! The arithmetic of SCRAM (RFC 5802, section 3), for both sides.
//!
//! ```text
//! SaltedPassword = PBKDF2(password, salt, iterations)     StoredKey   = H(ClientKey)
//! ClientKey      = HMAC(SaltedPassword, "Client Key")     ClientProof = ClientKey xor HMAC(StoredKey, AuthMessage)
//! ServerKey      = HMAC(SaltedPassword, "Server Key")     Signature   = HMAC(ServerKey, AuthMessage)
//! ```
//!
//! Names and passwords are taken as their UTF-8 bytes, without SASLprep, as Kafka takes them.

use std::num::NonZeroU32;

use aws_lc_rs::{digest, hmac, pbkdf2};
use base64::prelude::{BASE64_STANDARD, Engine};

use super::{ScramCredential, ScramMechanism, Secret, random_bytes};

impl ScramMechanism {
    /// `SaltedPassword`. Takes some milliseconds, on purpose.
    pub fn salt_password(self, password: &[u8], salt: &[u8], iterations: i32) -> Secret {
        let algorithm = match self {
            Self::Sha256 => pbkdf2::PBKDF2_HMAC_SHA256,
            Self::Sha512 => pbkdf2::PBKDF2_HMAC_SHA512,
        };
        let iterations = NonZeroU32::new(iterations.unsigned_abs()).unwrap_or(NonZeroU32::MIN);
        let mut salted = vec![0; self.key_bytes()];
        pbkdf2::derive(algorithm, iterations, salt, password, &mut salted);
        Secret::new(salted)
    }

    /// The values that a broker stores for a salted password.
    pub fn credential(self, salted_password: &Secret, salt: &[u8], iterations: i32) -> ScramCredential {
        ScramCredential {
            salt: salt.to_vec(),
            stored_key: self.hash(self.sign(salted_password, b"Client Key").expose()),
            server_key: self.sign(salted_password, b"Server Key"),
            iterations,
        }
    }

    /// The values that a broker stores for `password`. Takes some milliseconds.
    pub fn password_credential(self, password: &[u8], salt: &[u8], iterations: i32) -> ScramCredential {
        self.credential(&self.salt_password(password, salt, iterations), salt, iterations)
    }

    /// A credential for `password`, with a fresh salt.
    pub fn new_credential(self, password: &[u8], iterations: i32) -> ScramCredential {
        self.password_credential(password, &new_salt(), iterations)
    }

    /// `ClientProof`.
    pub fn proof(self, salted_password: &Secret, auth_message: &str) -> Vec<u8> {
        let client_key = self.sign(salted_password, b"Client Key");
        let signature = self.sign(&self.hash(client_key.expose()), auth_message.as_bytes());
        xor(client_key.expose(), signature.expose())
    }

    /// Whether `proof` was made from the password of `credential`.
    pub fn is_proof(self, proof: &[u8], credential: &ScramCredential, auth_message: &str) -> bool {
        let signature = self.sign(&credential.stored_key, auth_message.as_bytes());
        proof.len() == self.key_bytes() && self.hash(&xor(proof, signature.expose())) == credential.stored_key
    }

    /// The broker's last message, which proves that it has `credential`.
    pub fn server_final_message(self, credential: &ScramCredential, auth_message: &str) -> String {
        format!("v={}", BASE64_STANDARD.encode(self.sign(&credential.server_key, auth_message.as_bytes()).expose()))
    }

    /// The HMAC of `message`.
    pub fn sign(self, key: &Secret, message: &[u8]) -> Secret {
        let algorithm = match self {
            Self::Sha256 => hmac::HMAC_SHA256,
            Self::Sha512 => hmac::HMAC_SHA512,
        };
        Secret::new(hmac::sign(&hmac::Key::new(algorithm, key.expose()), message))
    }

    /// The length of the hash, and of every key.
    pub const fn key_bytes(self) -> usize {
        match self {
            Self::Sha256 => digest::SHA256_OUTPUT_LEN,
            Self::Sha512 => digest::SHA512_OUTPUT_LEN,
        }
    }

    /// The hash of `bytes`.
    pub fn hash(self, bytes: &[u8]) -> Secret {
        let algorithm = match self {
            Self::Sha256 => &digest::SHA256,
            Self::Sha512 => &digest::SHA512,
        };
        Secret::new(digest::digest(algorithm, bytes))
    }
}

/// A fresh salt, in the shape that Kafka's tools make, so that a salt does not tell who made it.
pub fn new_salt() -> Vec<u8> {
    salt_from(&random_bytes::<SALT_BYTES>())
}

/// The length of a salt.
const SALT_BYTES: usize = 25;

/// A salt like those of [`new_salt`], from at least 25 bytes that look random.
pub fn salt_from(bytes: &[u8]) -> Vec<u8> {
    const DIGITS: &[u8; 36] = b"0123456789abcdefghijklmnopqrstuvwxyz";
    bytes.iter().take(SALT_BYTES).map(|byte| DIGITS[usize::from(*byte) % DIGITS.len()]).collect()
}

/// A fresh nonce: printable, and without a comma.
pub fn new_nonce() -> String {
    format!("{:032x}", u128::from_be_bytes(random_bytes()))
}

/// A user's name as it stands in a message.
pub fn escape_name(name: &str) -> String {
    name.replace('=', "=3D").replace(',', "=2C")
}

/// The name that stands in a message; `None` if it is empty or has a stray `=`.
pub fn unescape_name(escaped: &str) -> Option<String> {
    let mut parts = escaped.split('=');
    let mut name = parts.next()?.to_owned();
    for part in parts {
        let (code, rest) = part.split_at_checked(2)?;
        name.push(match code {
            "2C" => ',',
            "3D" => '=',
            _ => return None,
        });
        name.push_str(rest);
    }
    (!name.is_empty()).then_some(name)
}

fn xor(one: &[u8], other: &[u8]) -> Vec<u8> {
    one.iter().zip(other).map(|(one, other)| one ^ other).collect()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn the_example_of_rfc_7677_holds() {
        let (mechanism, nonce) = (ScramMechanism::Sha256, "rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0");
        let message =
            format!("n=user,r=rOprNGfwEbeRWgbNEkqO,r={nonce},s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096,c=biws,r={nonce}");
        let salt = BASE64_STANDARD.decode("W22ZaJ0SNY7soEsUEjb6gQ==").unwrap();
        let salted = mechanism.salt_password(b"pencil", &salt, 4096);
        let (proof, credential) = (mechanism.proof(&salted, &message), mechanism.credential(&salted, &salt, 4096));
        assert_eq!(BASE64_STANDARD.encode(&proof), "dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=");
        assert!(mechanism.is_proof(&proof, &credential, &message));
        assert!(!mechanism.is_proof(&[&proof[..], b"x"].concat(), &credential, &message));
        assert!(!mechanism.is_proof(&proof, &credential, &message[1..]));
        let last = mechanism.server_final_message(&credential, &message);
        assert_eq!(last, "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=");
    }

    proptest! {
        #[test]
        fn a_name_has_one_escaped_form(name in "[=,2C3Dé]{1,8}") {
            prop_assert_eq!(unescape_name(&escape_name(&name)), Some(name.clone()));
            prop_assert!(name.contains(',') || unescape_name(&name).is_none_or(|it| escape_name(&it) == name));
        }
    }
}
