//! The schema registry as deliveries see it.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use weir_client::host::Caller;
use weir_schema::Schema;
use weir_schema::frame::SchemaId;

/// The registry of the node. It answers by the rights of a delivery's owner.
pub trait Schemas: Send + Sync + 'static {
    /// The schema with `id`, in the context of `subject`.
    fn get<'a>(
        &'a self,
        owner: &'a dyn Caller,
        id: SchemaId,
        subject: &'a str,
    ) -> BoxFuture<'a, Result<Arc<Schema>, SchemaError>>;

    /// The latest version of `subject`.
    fn latest<'a>(&'a self, owner: &'a dyn Caller, subject: &'a str)
    -> BoxFuture<'a, Result<Arc<Schema>, SchemaError>>;
}

/// The reason why there is no schema.
pub enum SchemaError {
    /// The registry is current, and has no such schema. The record is bad.
    Unknown(String),
    /// The owner may not read it. The delivery waits.
    Denied(String),
    /// The registry cannot tell now. The delivery waits.
    Away(String),
}
