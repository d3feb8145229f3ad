//! Chooses the one source of credentials for Google. The metadata service is asked only if `bucket.credentials` names it,
//! and the files of `gcloud` are never read.

use std::fs::File;
use std::io::{self, Read};
use std::sync::Arc;

use weir_bucket::{Federation, GoogleFile, GoogleKey, GoogleSource, KeyLookup};

use super::credentials::{SOURCE, incomplete, metadata_service, private, secret_lookup};
use super::{Given, Sources};
use crate::{ConfigError, key};

pub(super) fn choose(sources: Sources<'_>) -> Result<GoogleSource, ConfigError> {
    let wanted = sources.settings.text(SOURCE);
    if wanted == "instance-role" {
        return Ok(GoogleSource::Machine { endpoint: metadata_service(sources, &[])? });
    }
    let needs = match (wanted, supplied(sources)?) {
        ("container", _) => "It applies only to S3. Choose keys, web-identity or instance-role",
        ("keys", Some(GoogleSource::Federation(_))) => "Google's file configures a federation: choose web-identity",
        ("web-identity", Some(GoogleSource::Key(_))) => "Google's file holds a key: choose keys",
        (_, Some(source)) => return Ok(source),
        (_, None) => {
            "The bucket has no credentials: set bucket.google.key.file; on GKE and Compute Engine, set \
             bucket.credentials=instance-role"
        }
    };
    Err(incomplete(sources, needs))
}

/// The source in Google's credential file, which a setting holds or names.
fn supplied(sources: Sources<'_>) -> Result<Option<GoogleSource>, ConfigError> {
    if let Some(content) = sources.get(key!("bucket.google.key"), &[]) {
        if content.value.starts_with('/') || content.value.ends_with(".json") {
            return Err(content.unusable("it is a path instead of JSON: give the path in bucket.google.key.file"));
        }
        return Ok(Some(match GoogleFile::parse(&content.value).map_err(|cause| content.unusable(&cause))? {
            GoogleFile::Key(_) => GoogleSource::Key(secret_lookup(sources, &content, GoogleKey::parse)?),
            GoogleFile::Federation(federation) => federated(&content, federation)?,
        }));
    }
    let Some(path) = sources.get(key!("bucket.google.key.file"), &["GOOGLE_APPLICATION_CREDENTIALS"]) else {
        return Ok(None);
    };
    if path.value.starts_with('{') {
        return Err(path.unusable("it is JSON instead of a path: give the file's content in bucket.google.key"));
    }
    let file = read(&path.value).and_then(|text| GoogleFile::parse(&text)).map_err(|cause| path.unusable(&cause))?;
    Ok(Some(match file {
        GoogleFile::Key(_) => GoogleSource::Key(KeyLookup(Arc::new(move || GoogleKey::parse(&read(&path.value)?)))),
        GoogleFile::Federation(federation) => federated(&path, federation)?,
    }))
}

fn federated(given: &Given, federation: Box<Federation>) -> Result<GoogleSource, ConfigError> {
    for url in federation.impersonation_url.iter().chain([&federation.token_url]) {
        private(given, url.clone())
            .map_err(|_| given.unusable("its URLs would carry tokens in the clear: use https"))?;
    }
    Ok(GoogleSource::Federation(federation))
}

fn read(path: &str) -> Result<String, String> {
    let text = File::open(path).and_then(|file| io::read_to_string(file.take(GoogleFile::MAX_BYTES as u64 + 1)));
    text.map_err(|error| {
        format!("its file cannot be read ({error}): check the path, the owner, and that it is in UTF-8")
    })
}
