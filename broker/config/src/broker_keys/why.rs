//! The reasons why keys have no effect, shared by all keys with the same reason.

pub(crate) const CLEANER: &str = "the cleaner sizes its buffers and tables itself";
pub(crate) const COORDINATOR: &str = "the coordinator appends each operation at once, on the calling thread";
pub(crate) const DEADLINES: &str = "each kind of request between nodes has a fixed timeout";
pub(crate) const JVM: &str = "Java classes cannot be loaded";
pub(crate) const KERBEROS: &str = "Kerberos is not supported";
pub(crate) const LZ4: &str = "the broker always uses the fast level of LZ4";
pub(crate) const METRICS: &str = "metrics are served over HTTP, at http.listener";
pub(crate) const NEW_REPLICA: &str = "a new replica always starts after the last uploaded offset";
pub(crate) const ONE_ASSIGNOR: &str = "there is one assignor";
pub(crate) const OWN_TOKEN: &str = "a node reads its own token from a file, and contacts no token provider";
pub(crate) const PURGATORY: &str = "finished requests are removed at once";
pub(crate) const RAFT: &str = "the values for the metadata log are fixed";
pub(crate) const SAMPLES: &str = "bytes are counted exactly, not in samples";
pub(crate) const SHARE_STATE: &str = "the state of share groups is stored in __consumer_offsets";
pub(crate) const SOCKETS: &str = "the operating system sizes these buffers";
pub(crate) const TIERED: &str = "tiered storage is built in, and sized by the bucket.* keys";
pub(crate) const ZONES: &str = "a consumer that names its zone is always sent to a replica in that zone";
