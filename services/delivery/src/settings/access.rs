//! The options that several targets share: the place of tables and files, and credentials.

use std::time::Duration;

use weir_bucket::CloudBucket;

use super::Kind::{Files, Http, Lambda, Search, Table};
use super::values::{DAY_SECONDS, Values, seconds, word};
use super::{Address, Flag, Kind, Section, Takes};

const SIGNED: &[Kind] = &[Table, Files, Lambda, Search];

pub(super) const PLACE_SECTION: Section = Section {
    heading: "Tables and files",
    flags: &[
        Flag::new(
            "to",
            Takes::One("URL"),
            &[Table, Files],
            "s3://BUCKET/PATH, gs://…, abfss://…, or a folder of the nodes; by default in Weir's bucket",
        )
        .fixed(),
        Flag::new("interval", Takes::One("DURATION"), &[Table, Files], "Longest wait of a record for its commit")
            .or("60s"),
    ],
};

pub(super) const SECTION: Section = Section {
    heading: "Access to the target",
    flags: &[
        Flag::new(
            "ca-file",
            Takes::File,
            &[Table, Files, Http, Lambda, Search],
            "Trust the private CAs of this PEM file",
        )
        .steering(),
        Flag::new("bearer-token-file", Takes::Secret, &[Table, Http], "The token for the endpoint or the catalog"),
        Flag::new(
            "sigv4",
            Takes::One("SERVICE"),
            &[Table, Search],
            "Sign requests for this service of AWS: glue, s3tables, es, aoss",
        ),
        Flag::new(
            "endpoint",
            Takes::Address,
            &[Table, Files, Lambda],
            "The address of the store or Lambda, if not the cloud's",
        )
        .steering(),
        Flag::new("region", Takes::One("NAME"), SIGNED, "The region of AWS"),
        Flag::new(
            "access-key-id",
            Takes::One("ID"),
            SIGNED,
            "The id of the access key, or the account at Azure or Google",
        ),
        Flag::new("secret-key-file", Takes::Secret, SIGNED, "The secret of the access key"),
    ],
};

/// A token, a key or a password: one line of text. It can be neither displayed nor debugged.
#[derive(Clone)]
pub struct Secret(String);

impl Secret {
    /// Reads the content of a secret's file, without the white space and the byte order mark that editors leave.
    pub fn parse(text: &str) -> Result<Self, String> {
        let mut line = text.trim_start_matches('\u{feff}').trim().to_owned();
        // Google's key file is JSON on several lines.
        if line.starts_with('{') && line.contains("\"private_key\"") {
            line = line.replace(['\r', '\n', '\t'], " ");
        }
        if line.is_empty() || line.contains(char::is_control) {
            return Err("the file must hold one line of text".to_owned());
        }
        Ok(Self(line))
    }

    /// Returns the secret: for a request, never for a message.
    pub fn expose(&self) -> &str {
        &self.0
    }
}

/// The access to a store, or to Lambda or another service that takes SigV4.
#[derive(Clone, Default)]
pub struct Aws {
    /// The address, if not AWS's. It always comes with `keys`.
    pub endpoint: Option<Address>,
    /// The region: letters, digits and dashes.
    pub region: Option<String>,
    /// The delivery's own keys.
    pub keys: Option<AwsKeys>,
}

/// An access key.
#[derive(Clone)]
pub struct AwsKeys {
    /// Its id.
    pub access_key_id: String,
    /// Its secret.
    pub secret_key: Secret,
}

impl Aws {
    pub(super) fn read(values: &Values<'_>) -> Result<Self, String> {
        // The node's credentials never go to an endpoint that a user names.
        values.need(&["endpoint", "secret-key-file"], "access-key-id")?;
        values.need(&["access-key-id"], "secret-key-file")?;
        let keys = values.optional("access-key-id", word(256, "-_.:@+"))?.zip(values.secret("secret-key-file")?);
        Ok(Self {
            endpoint: values.optional("endpoint", Address::parse_base)?,
            region: values.optional("region", aws_name)?,
            keys: keys.map(|(access_key_id, secret_key)| AwsKeys { access_key_id, secret_key }),
        })
    }
}

/// Reads the name of a region or a service, which becomes a label of a host name.
pub(super) fn aws_name(text: &str) -> Result<String, String> {
    word(63, "-")(text)
}

pub(super) fn ca_pem(values: &Values<'_>) -> Result<Option<String>, String> {
    values.optional("ca-file", |text| {
        if !text.contains("-----BEGIN CERTIFICATE-----") || text.contains("PRIVATE KEY-----") {
            return Err("the file must hold certificates in PEM, and no private key".to_owned());
        }
        Ok(text.to_owned())
    })
}

pub(super) fn interval(values: &Values<'_>) -> Result<Duration, String> {
    values.get("interval", seconds(1..=DAY_SECONDS))
}

/// Reads `--to`. Whether a node may write there is judged by `place`.
pub(super) fn to(values: &Values<'_>) -> Result<Option<String>, String> {
    values.optional("to", |text| {
        let cloud = CloudBucket::split(text).map_err(|form| form.to_string())?;
        let is_bucket = cloud.is_some() || (text.starts_with("s3://") && !text.contains(['@', '?']));
        if !(is_bucket || text.starts_with('/') || text.starts_with("file:///")) || text.contains(char::is_control) {
            return Err(
                "write s3://BUCKET/PATH, gs://…, abfss://…, or the absolute path of a folder on the nodes".to_owned()
            );
        }
        // Two deliveries to one folder are found by comparing this text.
        Ok(cloud.map_or_else(|| text.to_owned(), |(bucket, path)| format!("{bucket}/{path}")))
    })
}
