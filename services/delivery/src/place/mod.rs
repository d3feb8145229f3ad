//! The folders that a delivery may write. The same rules hold for `--to` and for a location that a catalog names.
//!
//! | file | owns |
//! |---|---|
//! | `location` | the address of a folder, and the rules for it |
//! | `partial` | the partial files that a killed node leaves in a directory |
//! | `s3`, `cloud` | the store and the credentials for a place in S3, and at Azure or Google |

mod cloud;
mod location;
mod partial;
mod s3;

use std::path::Path;
use std::time::Duration;

use uuid::Uuid;
use weir_bucket::{BucketConfig, BucketError, CloudBucket, Fault, Provider};
use weir_client::http::Limits;

pub(crate) use self::location::is_in_s3_tables;
use self::location::{Location, resolved, within_own};
pub(crate) use self::partial::remove_partial_uploads;
use crate::Folder;
use crate::halt::Halt;
use crate::job::Node;
use crate::outbound;
use crate::settings::Aws;

/// The time for the trial of a place, for which a command waits.
const TRIAL_TIMEOUT: Duration = Duration::from_secs(15);
/// The longest silence of a store within a request, unless the node has `bucket.request.timeout.ms` for its own.
const STORE_TIMEOUT: Duration = Duration::from_secs(30);

/// A delivery's own means to reach a store.
#[derive(Clone, Copy)]
pub(crate) struct Access<'a> {
    pub(crate) aws: &'a Aws,
    pub(crate) ca_pem: Option<&'a str>,
}

/// Opens `to`, or else the folder `default` in the node's own place. Asks no store.
pub(crate) fn open(node: &Node, to: Option<&str>, access: Access<'_>, default: &str) -> Result<Folder, Halt> {
    if let Some(to) = to {
        return at(node, to, access);
    }
    let own = own_places(node).next().ok_or_else(|| {
        Halt::wait(
            "the cluster has no bucket, and its nodes share no disk",
            "set bucket.url, or name a location with --to",
        )
    })?;
    Ok(open_own(node, &own)?.below(default)?)
}

/// Opens the folder at `url`, if the rules allow it. Asks no store.
pub(crate) fn at(node: &Node, url: &str, access: Access<'_>) -> Result<Folder, Halt> {
    match Location::parse(url)? {
        Location::Directory(path) => directory(node, path),
        Location::S3 { bucket, prefix } => {
            // Another endpoint may be another name of the same store.
            if let Some(own) = node.s3_bucket() {
                within_own(&Path::new(&own.bucket).join(&own.prefix), &Path::new(bucket).join(prefix))?;
            }
            s3::open(node, bucket, prefix, access)
        }
        Location::Cloud { bucket, prefix } => {
            if let Some(own) = node.cloud_bucket().filter(|own| own.bucket == bucket) {
                within_own(Path::new(&own.prefix), Path::new(prefix))?;
            }
            cloud::open(node, bucket, prefix, access)
        }
    }
}

/// The endpoint and the region of the store of a delivery's folder, as far as it has them.
pub(crate) fn address(node: &Node, folder: &Folder, aws: &Aws) -> (Option<String>, Option<String>) {
    if let Ok(Some((bucket, _))) = CloudBucket::split(folder.url()) {
        return (Some(cloud::endpoint(node, &bucket, aws)), None);
    }
    (Provider::of(folder.url()) == Some(Provider::S3)).then(|| s3::address(node.s3_bucket(), aws)).unzip()
}

/// Writes, reads, lists and deletes one object, so that a missing right shows at once and not after a failure.
pub(crate) async fn try_out(folder: &Folder) -> Result<(), Halt> {
    let name = format!("_trial/{}", Uuid::new_v4().simple());
    let trial = async {
        folder.put(&name, "\n".into()).await?;
        let read = folder.get(&name, 1).await.and(folder.list("_trial").await);
        read.and(folder.delete(&[name]).await)
    };
    let late =
        |_| Halt::wait(format!("{}: the store does not answer", folder.url()), remedy(Fault::Away, folder.url()));
    Ok(tokio::time::timeout(TRIAL_TIMEOUT, trial).await.map_err(late)??)
}

/// An endpoint that a user has named is dialled under the rules for outbound requests.
fn connect(node: &Node, timeout: Duration, config: &BucketConfig, access: Access<'_>) -> Result<Folder, Halt> {
    if access.aws.endpoint.is_none() {
        return Ok(Folder::open(config)?);
    }
    // The folder bounds each answer itself.
    let limits = Limits { max_body_bytes: usize::MAX, timeout };
    Ok(Folder::open_over(config, outbound::client(node, access.ca_pem, limits)?)?)
}

/// The bucket, and then a single node's folder, which keeps its tables after the node has got a bucket.
fn own_places(node: &Node) -> impl Iterator<Item = BucketConfig> {
    node.bucket.clone().into_iter().chain(node.host.default_folder().map(BucketConfig::Directory))
}

fn open_own(node: &Node, own: &BucketConfig) -> Result<Folder, BucketError> {
    if node.bucket.as_ref().is_none_or(|bucket| bucket.url() != own.url()) {
        return Folder::open(own);
    }
    let folder = node.open_bucket.get().cloned().map_or_else(|| Folder::open(own), Ok)?;
    Ok(node.open_bucket.get_or_init(|| folder).clone())
}

fn directory(node: &Node, path: &Path) -> Result<Folder, Halt> {
    let real = resolved(path);
    for own in own_places(node) {
        if let BucketConfig::Directory(top) = &own
            && let Some(way) = within_own(&resolved(top), &real)?
        {
            return Ok(open_own(node, &own)?.below(way)?);
        }
    }
    if !node.host.settings().directories.iter().any(|allowed| real.starts_with(resolved(allowed))) {
        let next = "add it, or a folder above it, to delivery.directories on every node";
        return Err(Halt::wait(format!("deliveries may not write in {}", path.display()), next));
    }
    Ok(Folder::open(&BucketConfig::directory(path.to_owned()))?)
}

impl From<BucketError> for Halt {
    fn from(error: BucketError) -> Self {
        let restore = "restore it from a copy, and let no other program change or expire it";
        match error {
            BucketError::Store { url, fault, cause } => Self::wait(format!("{url}: {cause}"), remedy(fault, &url)),
            BucketError::Missing { name } => Self::wait(format!("the object {name} is missing"), restore),
            BucketError::Damaged { name, reason } => Self::wait(format!("{name} is damaged: {reason}"), restore),
            other => Self::wait(other, "correct --to or the node's bucket"),
        }
    }
}

/// The bucket's own advice names only settings of the node.
fn remedy(fault: Fault, url: &str) -> &'static str {
    match fault {
        Fault::Away => "check that the store runs, and --endpoint or bucket.endpoint, the network and the proxies",
        Fault::WrongCredentials => "check --access-key-id and --secret-key-file, or else the node's credentials",
        Fault::WrongRegion => "name the bucket's region in --region or bucket.region",
        Fault::NoBucket => "create the bucket, or correct --to or bucket.url",
        Fault::Tls => "name the store's CA in --ca-file or bucket.ca.location, or correct the endpoint",
        Fault::Unexpected => "check that --endpoint or bucket.endpoint is the address of the store's API",
        other => other.remedy(url),
    }
}
