//! The errors of a bucket. Each message names the cause and the remedy, and none holds a secret.

use crate::config::Provider;

/// The reason why an operation on the bucket has failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BucketError {
    /// The store says that it has no such object.
    #[error(
        "the object {name} is missing from the bucket; restore it from an earlier version or a copy, and let no \
         lifecycle rule expire objects under bucket.url"
    )]
    Missing {
        /// The object.
        name: String,
    },
    /// The object is not as it was written.
    #[error("the object {name} is damaged: {reason}; restore it from an earlier version or a copy of the bucket")]
    Damaged {
        /// The object.
        name: String,
        /// The damage that was found.
        reason: String,
    },
    /// A later release has written the object.
    #[error("the object {name} has version {version} of its format, from a newer release; upgrade this node")]
    Newer {
        /// The object.
        name: String,
        /// The version of its format.
        version: u16,
    },
    /// The object is encrypted, and the node has no master key.
    #[error(
        "the object {name} is encrypted, and this node has no master key; give it the cluster's key, as in \
         encryption.key.file"
    )]
    NoKey {
        /// The object.
        name: String,
    },
    /// No master key of the node opens the ring key that is needed.
    #[error(
        "the bucket's keys are wrapped by the master key {needed}, and this node has {present}; give it that key too, \
         or give each cluster a prefix of its own in bucket.url"
    )]
    WrongKey {
        /// The ids of the master keys of which one is needed.
        needed: String,
        /// The ids of the node's master keys.
        present: String,
    },
    /// The configuration or an argument cannot be used.
    #[error("{0}")]
    Invalid(String),
    /// The store, or the way to it, has failed.
    #[error("{url}: {cause}; {}", fault.remedy(url))]
    Store {
        /// The bucket.
        url: String,
        /// The kind of failure.
        fault: Fault,
        /// The store's answer, or the error of the connection.
        cause: String,
    },
}

impl BucketError {
    /// Whether the same call may succeed later without an operator's help.
    pub fn is_transient(&self) -> bool {
        matches!(self, Self::Store { fault, .. } if fault.is_transient())
    }

    pub(crate) fn damaged(name: &str, reason: impl Into<String>) -> Self {
        Self::Damaged { name: name.to_owned(), reason: reason.into() }
    }
}

/// The ways in which a store fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// It cannot be reached, or does not answer.
    Away,
    /// It answers 503, or with another error of its own.
    Busy,
    /// A body broke off, stalled or was changed on its way.
    CutBody,
    /// The source of credentials gives none.
    NoCredentials,
    /// The store does not know the keys, or they have expired.
    WrongCredentials,
    /// The keys lack a right.
    Denied,
    /// The bucket is in another region.
    WrongRegion,
    /// The node's clock differs too much from the store's.
    Clock,
    /// The bucket does not exist.
    NoBucket,
    /// The TLS handshake fails.
    Tls,
    /// The object is in a storage class that cannot be read at once.
    Archived,
    /// The store accepts no upload without a checksum header, as with Object Lock.
    NeedsChecksum,
    /// The answer is not one that the store should give.
    Unexpected,
    /// A read or a listing does not show an earlier write or deletion.
    Stale,
    /// The ring key of an object is not in the bucket.
    LostKey,
    /// The directory cannot be read or written.
    Directory,
}

impl Fault {
    pub(crate) fn is_transient(self) -> bool {
        matches!(self, Self::Away | Self::Busy | Self::CutBody)
    }

    /// The advice to the operator of the bucket at `url`.
    pub fn remedy(self, url: &str) -> &'static str {
        match (Provider::of(url), self) {
            (Some(Provider::Azure), Self::WrongCredentials) => {
                "check the account in bucket.url, and bucket.azure.key or the source in bucket.credentials; a SAS expires"
            }
            (Some(Provider::Azure), Self::Denied) => {
                "grant the role Storage Blob Data Contributor, or use a SAS with the permissions rwdl; check the account's \
                 firewall, that it allows the key, and that the container has no immutability policy"
            }
            (Some(Provider::Azure), Self::NoBucket) => "create the container, or correct bucket.url",
            (Some(Provider::Google), Self::WrongCredentials) => {
                "check that the service account and its key are enabled, or the source in bucket.credentials"
            }
            (Some(Provider::Google), Self::Denied) => {
                "grant roles/storage.objectUser on the bucket; check the machine's access scopes, and that the bucket has \
                 no retention policy"
            }
            (Some(Provider::Azure | Provider::Google), Self::Unexpected | Self::WrongRegion | Self::NeedsChecksum) => {
                "check the proxies, and that bucket.endpoint is unset or the address of this cloud's store"
            }
            _ => self.usual_remedy(),
        }
    }

    fn usual_remedy(self) -> &'static str {
        match self {
            Self::Away => "check that the store runs, and bucket.endpoint, the network and the proxies",
            Self::Busy => "wait for the store to recover; if this lasts, check its health and its limits on requests",
            Self::CutBody => "if this lasts, check the network and the proxies between this node and the store",
            Self::NoCredentials => "fix that source, or choose another in bucket.credentials",
            Self::WrongCredentials => {
                "check bucket.access.key.id, bucket.secret.access.key and bucket.session.token, or the source in \
                 bucket.credentials"
            }
            Self::Denied => {
                "allow s3:ListBucket, s3:GetObject, s3:PutObject and s3:DeleteObject under the prefix. If the bucket's \
                 policy demands encryption, set bucket.server.side.encryption"
            }
            Self::NeedsChecksum => "try bucket.payload.check=crc64nvme, or sha256 for an older store",
            Self::WrongRegion => "set bucket.region to the bucket's region",
            Self::Clock => "set the clocks of this machine and of the store, as by NTP",
            Self::NoBucket => "create the bucket, or correct bucket.url",
            Self::Tls => "name the store's CA in bucket.ca.location, or correct scheme and host in bucket.endpoint",
            Self::Archived => "restore the object, and let no lifecycle rule move objects to an archive class",
            Self::Unexpected => {
                "check that bucket.endpoint is the address of the store's S3 API, and bucket.path.style and \
                 bucket.payload.check"
            }
            Self::Stale => "use a store whose reads and listings follow every write, without a cache before it",
            Self::LostKey => "restore the folder keys/ from an earlier version or a copy of the bucket",
            Self::Directory => "check that the directory is mounted, has room, and belongs to the node's user",
        }
    }
}

/// A failure of a store, before the bucket's and the object's names are added.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum StoreError {
    #[error("there is no such object")]
    Missing,
    #[error("the object ends before the range")]
    BeyondEnd,
    #[error("{1}")]
    Failed(Fault, String),
}
