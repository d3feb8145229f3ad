//! A bucket in Azure Blob Storage or Google Cloud Storage, and the sources of its credentials.

use std::path::PathBuf;
use std::time::Duration;

use weir_client::http::{Proxies, Url};

use super::{Authorization, AzureKey, CloudBucket, GoogleKey, KeyLookup};

/// A bucket in Azure Blob Storage or Google Cloud Storage.
#[derive(Clone, Debug)]
pub struct CloudConfig {
    /// The container or the bucket.
    pub bucket: CloudBucket,
    /// The folder of all objects, without a slash at either end; may be empty.
    pub prefix: String,
    /// The store's address, without the bucket's name.
    pub endpoint: Url,
    /// The source of credentials, of the bucket's cloud.
    pub credentials: CloudSource,
    /// The PEM file of the trusted authorities, if not those of the system.
    pub ca_file: Option<PathBuf>,
    /// The node's proxies.
    pub proxies: Proxies,
    /// The longest silence of the store within a request.
    pub timeout: Duration,
}

impl CloudConfig {
    pub(crate) fn url(&self) -> String {
        let Self { bucket, prefix, .. } = self;
        if prefix.is_empty() { bucket.to_string() } else { format!("{bucket}/{prefix}") }
    }
}

/// The one source that a node asks for credentials. No source falls back to another, and none has a default address.
#[derive(Clone, Debug)]
pub enum CloudSource {
    /// A source of Azure.
    Azure(AzureSource),
    /// A source of Google.
    Google(GoogleSource),
}

impl CloudSource {
    /// The source's name, as in `bucket.credentials`.
    pub fn name(&self) -> &'static str {
        match self {
            Self::Azure(source) => source.name(),
            Self::Google(source) => source.name(),
        }
    }
}

/// A source of credentials for Azure.
#[derive(Clone, Debug)]
pub enum AzureSource {
    /// An account key or a shared access signature.
    Key(KeyLookup<AzureKey>),
    /// An application that signs in to Microsoft Entra ID.
    Application {
        /// The token endpoint of its tenant.
        token_url: Url,
        /// Its id.
        client_id: String,
        /// Its client secret, or the file with its federated token.
        proof: Authorization,
    },
    /// The machine's managed identity.
    Machine {
        /// The address of the metadata service.
        endpoint: Url,
        /// Selects one of several identities.
        client_id: Option<String>,
    },
}

impl AzureSource {
    pub(crate) fn name(&self) -> &'static str {
        match self {
            Self::Key(_) | Self::Application { proof: Authorization::Token(_), .. } => "keys",
            Self::Application { .. } => "web-identity",
            Self::Machine { .. } => "instance-role",
        }
    }
}

/// A source of credentials for Google.
#[derive(Clone, Debug)]
pub enum GoogleSource {
    /// The key of a service account.
    Key(KeyLookup<GoogleKey>),
    /// Workload identity federation.
    Federation(Box<Federation>),
    /// The service account of the machine, or of a pod in GKE.
    Machine {
        /// The address of the metadata service.
        endpoint: Url,
    },
}

impl GoogleSource {
    pub(crate) fn name(&self) -> &'static str {
        match self {
            Self::Key(_) => "keys",
            Self::Federation(_) => "web-identity",
            Self::Machine { .. } => "instance-role",
        }
    }
}

/// A token in a file, which Google's STS exchanges for an access token (RFC 8693).
#[derive(Clone, Debug)]
pub struct Federation {
    /// The token endpoint of STS.
    pub token_url: Url,
    /// The provider in the workload identity pool.
    pub audience: String,
    /// The URN of the token's type.
    pub token_type: String,
    /// The token's file, which is read for each exchange.
    pub token_file: PathBuf,
    /// The field that has the token, if the file is JSON.
    pub token_field: Option<String>,
    /// The URL that exchanges the access token for that of a service account.
    pub impersonation_url: Option<Url>,
}
