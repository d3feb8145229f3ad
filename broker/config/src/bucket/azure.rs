//! Chooses the one source of credentials for Azure. The managed identity is used only if `bucket.credentials` names it.

use weir_bucket::{Authorization, AzureKey, AzureSource};

use super::credentials::{ENDPOINT, SOURCE, incomplete, metadata_service, private_address, secret_lookup};
use super::{Given, Sources, is_name};
use crate::{ConfigError, key};

const ENTRA_ID: &str = "https://login.microsoftonline.com";

/// A source, if its secret is set.
type Found = Result<Option<AzureSource>, ConfigError>;

pub(super) fn choose(sources: Sources<'_>) -> Result<AzureSource, ConfigError> {
    let (found, needs) = match sources.settings.text(SOURCE) {
        "keys" => (keys(sources)?, "Set bucket.azure.key, or AZURE_CLIENT_SECRET"),
        "web-identity" => (workload(sources)?, "Set AZURE_FEDERATED_TOKEN_FILE, AZURE_TENANT_ID and AZURE_CLIENT_ID"),
        "container" => (None, "It applies only to S3. Choose keys, web-identity or instance-role"),
        "instance-role" => {
            return Ok(AzureSource::Machine {
                endpoint: metadata_service(sources, &[])?,
                client_id: client_id(sources),
            });
        }
        _ => (
            keys(sources)?.map_or_else(|| workload(sources), |source| Ok(Some(source)))?,
            "The bucket has no credentials: set bucket.azure.key, or give the pod a workload identity; for the \
             machine's managed identity, set bucket.credentials=instance-role",
        ),
    };
    found.ok_or_else(|| incomplete(sources, needs))
}

fn keys(sources: Sources<'_>) -> Found {
    if let Some(given) = sources.get(key!("bucket.azure.key"), &["AZURE_STORAGE_KEY", "AZURE_STORAGE_SAS_TOKEN"]) {
        return Ok(Some(AzureSource::Key(secret_lookup(sources, &given, AzureKey::parse)?)));
    }
    let secret = sources.variable("AZURE_CLIENT_SECRET");
    secret.map(|secret| application(sources, Authorization::Token(secret.value))).transpose()
}

fn workload(sources: Sources<'_>) -> Found {
    let file = sources.variable("AZURE_FEDERATED_TOKEN_FILE");
    file.map(|file| application(sources, Authorization::File(file.value.into()))).transpose()
}

fn application(sources: Sources<'_>, proof: Authorization) -> Result<AzureSource, ConfigError> {
    let Some((tenant, client_id)) = sources.variable("AZURE_TENANT_ID").zip(client_id(sources)) else {
        return Err(incomplete(sources, "The identity is incomplete: set both AZURE_TENANT_ID and AZURE_CLIENT_ID"));
    };
    if !is_name(&tenant.value) {
        return Err(tenant.wrong("It must be the id or the domain of a tenant"));
    }
    let usual = || Given { name: ENDPOINT.name(), value: ENTRA_ID.to_owned() };
    let mut token_url = private_address(&sources.get(ENDPOINT, &["AZURE_AUTHORITY_HOST"]).unwrap_or_else(usual))?;
    token_url.set_path(&format!("/{}/oauth2/v2.0/token", tenant.value));
    Ok(AzureSource::Application { token_url, client_id, proof })
}

fn client_id(sources: Sources<'_>) -> Option<String> {
    sources.get(key!("bucket.azure.client.id"), &["AZURE_CLIENT_ID"]).map(|given| given.value)
}
