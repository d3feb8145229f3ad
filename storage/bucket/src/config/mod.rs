//! Where the bucket is, and how a node proves its right to it. Nothing here reads a setting or a variable.
//!
//! | file | owns |
//! |---|---|
//! | `address` | the URLs of Azure and Google |
//! | `cloud` | a bucket at either, and the sources of its credentials |
//! | `azure_key`, `google_file` | their keys, as users supply them |

mod address;
mod azure_key;
mod cloud;
mod google_file;

use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use weir_client::http::{Proxies, Url};

pub use address::{CloudBucket, MalformedUrl, Provider};
pub use azure_key::AzureKey;
pub use cloud::{AzureSource, CloudConfig, CloudSource, Federation, GoogleSource};
pub use google_file::{GoogleFile, GoogleKey};

/// The place of the bucket.
#[derive(Clone, Debug)]
pub enum BucketConfig {
    /// A directory, which is made at the first put.
    Directory(PathBuf),
    /// A store with S3's API.
    S3(Box<S3Config>),
    /// Azure Blob Storage or Google Cloud Storage.
    Cloud(Box<CloudConfig>),
    /// A bucket that is only read. New objects go to a directory, which is read first, and nothing is deleted from the bucket.
    ReadOnly {
        /// The bucket.
        bucket: Box<BucketConfig>,
        /// The directory.
        overlay: PathBuf,
    },
}

impl BucketConfig {
    /// A bucket in a directory.
    pub fn directory(path: PathBuf) -> Self {
        Self::Directory(path)
    }

    /// The same bucket, with all writes going to the directory `overlay`.
    pub fn read_only(self, overlay: PathBuf) -> Self {
        Self::ReadOnly { bucket: Box::new(self), overlay }
    }

    /// The bucket as `bucket.url` names it, in one spelling.
    pub fn url(&self) -> String {
        match self {
            Self::Directory(path) => {
                let whole: PathBuf = std::path::absolute(path).as_ref().unwrap_or(path).components().collect();
                format!("file://{}", whole.display())
            }
            Self::S3(config) => config.url(),
            Self::Cloud(config) => config.url(),
            Self::ReadOnly { bucket, .. } => bucket.url(),
        }
    }
}

/// A bucket in a store with S3's API.
#[derive(Clone, Debug)]
pub struct S3Config {
    /// The bucket's name.
    pub bucket: String,
    /// The folder of all objects, without a slash at either end; may be empty.
    pub prefix: String,
    /// The store's address, without the bucket's name.
    pub endpoint: Url,
    /// The region for which requests are signed.
    pub region: String,
    /// Whether the bucket's name begins the path of a request, and not its host name.
    pub is_path_style: bool,
    /// The source of credentials.
    pub credentials: CredentialSource,
    /// The PEM file of the trusted authorities, if not those of the system.
    pub ca_file: Option<PathBuf>,
    /// The node's proxies.
    pub proxies: Proxies,
    /// How the store can tell that an upload has arrived unchanged.
    pub payload_check: PayloadCheck,
    /// The encryption that each upload asks of the store; `None` leaves it to the bucket's default.
    pub server_encryption: Option<ServerEncryption>,
    /// The longest silence of the store within a request.
    pub timeout: Duration,
}

impl S3Config {
    pub(crate) fn url(&self) -> String {
        let Self { bucket, prefix, .. } = self;
        if prefix.is_empty() { format!("s3://{bucket}") } else { format!("s3://{bucket}/{prefix}") }
    }
}

/// Encryption by the store. It is independent of the node's master key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServerEncryption {
    /// The value of the header `x-amz-server-side-encryption`: `AES256`, `aws:kms` or `aws:kms:dsse`.
    pub algorithm: String,
    /// The key in KMS, if not the account's default.
    pub kms_key_id: Option<String>,
}

/// How the store can tell that an upload has arrived unchanged. A store that demands a checksum header, as with Object
/// Lock, gets one with each of these.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PayloadCheck {
    /// By nothing but the connection, which is enough with TLS.
    None,
    /// By a CRC-64/NVME in a header. Older stores ignore it.
    Crc64Nvme,
    /// By a SHA-256 in the signature. Every store knows it, but it takes more CPU than the rest of an upload.
    Sha256,
}

/// The one source that a node asks for credentials. No source falls back to another.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CredentialSource {
    /// Fixed keys.
    Keys(Keys),
    /// Keys that another program may replace, as in a file.
    Lookup(KeyLookup),
    /// A token in a file, which STS exchanges for keys.
    WebIdentity {
        /// The address of STS.
        sts: Url,
        /// The token's file, which is read for each exchange.
        token_file: PathBuf,
        /// The role to assume.
        role_arn: String,
        /// The name of the session in the provider's audit log.
        session_name: String,
    },
    /// The agent of ECS, or that of EKS Pod Identity.
    Container {
        /// The whole URL of the credentials.
        url: Url,
        /// The token that the agent asks for.
        authorization: Option<Authorization>,
    },
    /// The instance metadata service, version 2.
    InstanceRole {
        /// The service's address.
        endpoint: Url,
    },
}

impl CredentialSource {
    /// The source's name, as in `bucket.credentials`.
    pub fn name(&self) -> &'static str {
        match self {
            Self::Keys(_) | Self::Lookup(_) => "keys",
            Self::WebIdentity { .. } => "web-identity",
            Self::Container { .. } => "container",
            Self::InstanceRole { .. } => "instance-role",
        }
    }
}

/// The keys that sign requests. `Debug` shows none of them.
#[derive(Clone, PartialEq, Eq)]
pub struct Keys {
    /// The access key id.
    pub id: String,
    /// The secret access key.
    pub secret: String,
    /// The session token of temporary keys.
    pub token: Option<String>,
}

impl fmt::Debug for Keys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Keys").finish_non_exhaustive()
    }
}

/// Reads the present keys. An error is a cause in words, and holds no key. Only clones are equal.
#[derive(Clone)]
pub struct KeyLookup<K = Keys>(pub Arc<dyn Fn() -> Result<K, String> + Send + Sync>);

impl<K: Clone + Send + Sync + 'static> KeyLookup<K> {
    /// A lookup that always finds `key`.
    pub fn fixed(key: K) -> Self {
        Self(Arc::new(move || Ok(key.clone())))
    }
}

impl PartialEq for KeyLookup {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl Eq for KeyLookup {}

impl<K> fmt::Debug for KeyLookup<K> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("KeyLookup").finish_non_exhaustive()
    }
}

/// The token for a container's agent or an identity provider. `Debug` does not show it.
#[derive(Clone, PartialEq, Eq)]
pub enum Authorization {
    /// The token itself.
    Token(String),
    /// The token's file, which is read for each request.
    File(PathBuf),
}

impl fmt::Debug for Authorization {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Authorization").finish_non_exhaustive()
    }
}
