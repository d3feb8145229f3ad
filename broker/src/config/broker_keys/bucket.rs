//! The bucket: `bucket.*`. All keys are Weir's own.

use super::super::definition::Definition;
use super::super::definition::Kind::{Boolean, Int, Long, OneOf, Password, String};
use super::super::definition::Update::{ClusterWide, ReadOnly};
use super::row::{MAX_INT, MAX_LONG, key};

#[rustfmt::skip]
pub(super) static KEYS: &[Definition] = &[
    key("bucket.access.key.id", Password, None, ReadOnly,
        "Access key id for the bucket; by default AWS_ACCESS_KEY_ID."),
    key("bucket.backup.all.topics", Boolean, Some("false"), ClusterWide,
        "Whether backups also copy the records of topics that are neither tiered nor compacted; a topic opts out with backup.enable=false."),
    key("bucket.backup.retention.ms", Long(0, MAX_LONG), Some("86400000"), ClusterWide,
        "Time for which backups and the objects that they need are kept, and for which deletions are held after a recovery, in milliseconds."),
    key("bucket.ca.location", String, None, ReadOnly,
        "CA certificates that verify the store's certificate, in PEM; by default AWS_CA_BUNDLE, or those of the \
         system."),
    key("bucket.cache.bytes", Long(0, MAX_LONG), Some("268435456"), ReadOnly,
        "Memory for records that were read from the bucket, in bytes."),
    key("bucket.credentials", OneOf(&["auto", "keys", "web-identity", "container", "instance-role"]), Some("auto"), ReadOnly,
        "Source of the bucket's credentials; auto uses the first of keys, web-identity and container that is set, and never the instance role."),
    key("bucket.credentials.endpoint", String, None, ReadOnly,
        "Address of STS, of the container's agent or of the instance metadata service, if it is not the usual one."),
    key("bucket.endpoint", String, None, ReadOnly,
        "Address of the store, as https://host:port; by default AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL, or Amazon S3."),
    key("bucket.kms.key.id", String, None, ReadOnly,
        "Key in KMS with which the store encrypts each upload; it implies bucket.server.side.encryption=aws:kms."),
    key("bucket.path.style", Boolean, None, ReadOnly,
        "Whether the bucket's name begins the path of a request instead of its host name; by default true for every store but Amazon S3."),
    key("bucket.payload.check", OneOf(&["auto", "none", "crc64nvme", "sha256"]), Some("auto"), ReadOnly,
        "Checksum by which the store verifies an upload; auto is none with https, and crc64nvme with http."),
    key("bucket.region", String, None, ReadOnly,
        "Region of the bucket; by default AWS_REGION, AWS_DEFAULT_REGION, or us-east-1."),
    key("bucket.request.timeout.ms", Int(1, MAX_INT), Some("10000"), ReadOnly,
        "Maximum time without data from the store during a request, in milliseconds. An upload gets a second more for \
         each 4 MiB."),
    key("bucket.rewrite.max.bytes.per.second", Long(0, MAX_LONG), Some("33554432"), ClusterWide,
        "Rate at which live records are copied out of mostly obsolete objects, and small parts are merged; 0 switches both off."),
    key("bucket.secret.access.key", Password, None, ReadOnly,
        "Secret access key for the bucket; by default AWS_SECRET_ACCESS_KEY."),
    key("bucket.server.side.encryption", OneOf(&["none", "AES256", "aws:kms", "aws:kms:dsse"]), None, ReadOnly,
        "Server-side encryption that each upload requests, for a bucket whose policy demands the header; by default none is requested."),
    key("bucket.session.token", Password, None, ReadOnly,
        "Session token of temporary keys; by default AWS_SESSION_TOKEN."),
    key("bucket.sweep.interval.ms", Int(1, MAX_INT), Some("600000"), ReadOnly,
        "Interval between searches for objects that are no longer needed, in milliseconds."),
    key("bucket.upload.interval.ms", Int(1, MAX_INT), Some("60000"), ReadOnly,
        "Maximum time until a record is in the bucket and in a backup, in milliseconds."),
    key("bucket.url", String, None, ReadOnly,
        "Bucket for tiered topics and backups: s3://name/prefix, or a directory as /path or ./path. It is the same on every broker."),
    key("restore", Boolean, Some("false"), ReadOnly,
        "Whether a node with empty disks restores the cluster from its bucket; later starts ignore it."),
    key("restore.at", String, None, ReadOnly,
        "Point in time to restore, as 2026-03-02T10:15:27Z: the restore uses the last backup up to then. By default the newest one."),
    key("restore.brokers", Int(1, MAX_INT), None, ReadOnly,
        "Brokers that a restore waits for; by default as many as before, or until no further broker joins for 5 s."),
    key("restore.read.only", Boolean, Some("false"), ReadOnly,
        "Whether the restored cluster writes nothing to the bucket, as for a drill beside the running cluster. Later starts need it too."),
    key("restore.take.over", Boolean, Some("false"), ReadOnly,
        "Whether a restore takes over the bucket from a cluster that is still making backups."),
];
