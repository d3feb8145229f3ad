//! The user's access to the store of a table, as the parameters of a secret of DuckDB.
//!
//! The parameters name the variables with the keys, not the keys. DuckDB's `credential_chain` is not used, because it ends
//! at the metadata service.

use weir_bucket::CloudBucket;
use weir_delivery::api::TableVersion;

use crate::syntax::text;

const KEY_ID: &str = "AWS_ACCESS_KEY_ID";
const SECRET_KEY: &str = "AWS_SECRET_ACCESS_KEY";
const AZURE_KEY: &str = "AZURE_STORAGE_KEY";
const AZURE_SAS: &str = "AZURE_STORAGE_SAS_TOKEN";
const GOOGLE_TOKEN: &str = "GOOGLE_OAUTH_ACCESS_TOKEN";

/// `endpoint` replaces the address that the nodes use. The error names the variables that are missing.
pub(crate) fn secret(table: &TableVersion, endpoint: Option<&str>) -> Result<String, String> {
    let url = &table.metadata_url;
    let endpoint = endpoint.or(table.endpoint.as_deref()).map(|endpoint| endpoint.trim_end_matches('/'));
    let cloud = CloudBucket::split(url).map_err(|form| format!("its location names no bucket: {form}"))?;
    let access = match cloud.as_ref().map(|(bucket, _)| bucket.account()) {
        Some(Some(account)) => azure(account, endpoint)?,
        Some(None) => google()? + &address(endpoint),
        None => s3(table.region.as_deref())? + &address(endpoint),
    };
    // The longest scope wins, so two stores may have buckets of the same name.
    let bucket: String = url.split_inclusive('/').take(3).collect();
    let folder = url.rfind("/metadata/").map_or(&*bucket, |end| &url[..=end]);
    Ok(format!("{access}, SCOPE [{}, {}]", text(&bucket), text(folder)))
}

fn s3(region: Option<&str>) -> Result<String, String> {
    if !is_set(KEY_ID) || !is_set(SECRET_KEY) {
        return Err(format!(
            "it is in S3: set {KEY_ID} and {SECRET_KEY} to your own keys, which \
             `aws configure export-credentials --format env` prints"
        ));
    }
    let region = region.map(|region| format!(", REGION {}", text(region))).unwrap_or_default();
    Ok(format!(
        "TYPE s3, KEY_ID getenv('{KEY_ID}'), SECRET getenv('{SECRET_KEY}'), SESSION_TOKEN getenv('AWS_SESSION_TOKEN'){region}"
    ))
}

fn azure(account: &str, endpoint: Option<&str>) -> Result<String, String> {
    let kinds = [("AccountKey", AZURE_KEY), ("SharedAccessSignature", AZURE_SAS)];
    let Some((field, variable)) = kinds.into_iter().find(|(_, variable)| is_set(variable)) else {
        return Err(format!(
            "it is in Azure: set {AZURE_KEY} to the account's key, or {AZURE_SAS} to a token that \
             `az storage container generate-sas` prints"
        ));
    };
    let endpoints = endpoint.map(|url| format!("BlobEndpoint={url};DfsEndpoint={url};")).unwrap_or_default();
    let start = text(&format!("AccountName={account};{endpoints}{field}="));
    Ok(format!("TYPE azure, CONNECTION_STRING concat({start}, getenv('{variable}'))"))
}

fn google() -> Result<String, String> {
    if !is_set(GOOGLE_TOKEN) {
        return Err(format!(
            "it is in Google Cloud Storage: set {GOOGLE_TOKEN} to the token that `gcloud auth print-access-token` prints"
        ));
    }
    Ok(format!("TYPE gcs, BEARER_TOKEN getenv('{GOOGLE_TOKEN}')"))
}

/// The parameters by which the extension `httpfs` finds a store, each after a comma.
fn address(endpoint: Option<&str>) -> String {
    let Some(endpoint) = endpoint else { return String::new() };
    let (scheme, host) = endpoint.split_once("://").unwrap_or(("https", endpoint));
    format!(", ENDPOINT {}, URL_STYLE 'path', USE_SSL {}", text(host), scheme != "http")
}

fn is_set(variable: &str) -> bool {
    std::env::var_os(variable).is_some_and(|value| !value.is_empty())
}
