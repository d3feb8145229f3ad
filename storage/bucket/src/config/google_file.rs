//! Google's credential files: the key of a service account, or the configuration of a federation.
//!
//! An error is a cause in words, and holds no part of the file.

use std::fmt;
use std::sync::Arc;

use aws_lc_rs::signature::RsaKeyPair;
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use weir_client::http::http_url;
use weir_json::tree::Tree;

use super::Federation;

/// The content of a credential file.
#[derive(Debug)]
pub enum GoogleFile {
    /// The type `service_account`.
    Key(GoogleKey),
    /// The type `external_account`. It names files and URLs, so only an operator may supply it.
    Federation(Box<Federation>),
}

impl GoogleFile {
    /// The limit for a file. Google's have less than 3 KiB.
    pub const MAX_BYTES: usize = 64 * 1024;

    /// Reads a file of either type.
    pub fn parse(text: &str) -> Result<Self, String> {
        if text.len() > Self::MAX_BYTES {
            return Err("it is too long for a credential file: use the JSON file that Google has made".into());
        }
        // Shells and property files turn each `\n` of the private key into a line break.
        let text = text.trim_start_matches('\u{feff}').replace(['\r', '\n'], " ");
        let file: Tree =
            serde_json::from_str(&text).map_err(|_| "it is not JSON: use the JSON file that Google has made")?;
        match field(&file, "type")? {
            "service_account" => key(&file).map(Self::Key),
            "external_account" => federation(&file).map(Box::new).map(Self::Federation),
            _ => Err("its type is neither service_account nor external_account: use a service account's key".into()),
        }
    }
}

/// The key of a service account. `Debug` does not show it.
#[derive(Clone)]
pub struct GoogleKey {
    /// The service account.
    pub email: String,
    pub(crate) id: String,
    pub(crate) pair: Arc<RsaKeyPair>,
}

impl GoogleKey {
    /// Reads a file of the type `service_account`.
    pub fn parse(text: &str) -> Result<Self, String> {
        match GoogleFile::parse(text)? {
            GoogleFile::Key(key) => Ok(key),
            GoogleFile::Federation(_) => Err("it configures a federation: use a service account's key".into()),
        }
    }
}

impl fmt::Debug for GoogleKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("GoogleKey").finish_non_exhaustive()
    }
}

fn key(file: &Tree) -> Result<GoogleKey, String> {
    let between_labels = field(file, "private_key")?.split("-----").nth(2).unwrap_or_default();
    let der = BASE64_STANDARD.decode(between_labels.replace(char::is_whitespace, "")).unwrap_or_default();
    let pair =
        RsaKeyPair::from_pkcs8(&der).map_err(|_| "its private_key is no RSA key in PKCS #8: create a new key")?;
    Ok(GoogleKey {
        email: field(file, "client_email")?.to_owned(),
        id: field(file, "private_key_id")?.to_owned(),
        pair: Arc::new(pair),
    })
}

fn federation(file: &Tree) -> Result<Federation, String> {
    const IMPERSONATION: &str = "service_account_impersonation_url";

    let url = |name: &str| http_url(field(file, name)?).ok_or_else(|| format!("its {name} is no URL"));
    // The other sources run a program, or ask a metadata service.
    let token_file = field(file, "credential_source/file")
        .map_err(|_| "its credential_source is no file: create it with --credential-source-file")?;
    Ok(Federation {
        token_url: url("token_url")?,
        audience: field(file, "audience")?.to_owned(),
        token_type: field(file, "subject_token_type")?.to_owned(),
        token_file: token_file.into(),
        token_field: field(file, "credential_source/format/subject_token_field_name").ok().map(str::to_owned),
        impersonation_url: field(file, IMPERSONATION).is_ok().then(|| url(IMPERSONATION)).transpose()?,
    })
}

fn field<'a>(file: &'a Tree, path: &str) -> Result<&'a str, String> {
    let text = file.pointer(&format!("/{path}")).and_then(|value| value.as_str()).map(str::trim);
    text.filter(|text| !text.is_empty())
        .ok_or_else(|| format!("it has no {path}: use the JSON file that Google has made"))
}
