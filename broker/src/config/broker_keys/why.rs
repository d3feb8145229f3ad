//! The reasons why keys have no effect, shared by all keys with the same reason.

pub(in crate::config) const CLEANER: &str = "the cleaner sizes its buffers and tables itself";
pub(in crate::config) const COORDINATOR: &str = "the coordinator appends each operation at once, on the calling thread";
pub(in crate::config) const DEADLINES: &str = "each kind of request between nodes has a fixed timeout";
pub(in crate::config) const JVM: &str = "Java classes cannot be loaded";
pub(in crate::config) const KERBEROS: &str = "Kerberos is not supported";
pub(in crate::config) const LZ4: &str = "the broker always uses the fast level of LZ4";
pub(in crate::config) const METRICS: &str = "metrics are served over HTTP, at http.listener";
pub(in crate::config) const NEW_REPLICA: &str = "a new replica always starts after the last uploaded offset";
pub(in crate::config) const ONE_ASSIGNOR: &str = "there is one assignor";
pub(in crate::config) const OWN_TOKEN: &str = "a node reads its own token from a file, and contacts no token provider";
pub(in crate::config) const PURGATORY: &str = "finished requests are removed at once";
pub(in crate::config) const RAFT: &str = "the values for the metadata log are fixed";
pub(in crate::config) const SAMPLES: &str = "bytes are counted exactly, not in samples";
pub(in crate::config) const SHARE_STATE: &str = "the state of share groups is stored in __consumer_offsets";
pub(in crate::config) const SOCKETS: &str = "the operating system sizes these buffers";
pub(in crate::config) const TIERED: &str = "tiered storage is built in, and sized by the bucket.* keys";
pub(in crate::config) const ZONES: &str = "a consumer that names its zone is always sent to a replica in that zone";
