//! The registry as deliveries see it. A delivery gets the schemas that its owner's own consumer would get.
//!
//! A missing right holds the delivery up only under a subject that a serializer could choose for its topic. Any bytes may
//! look like the id of another topic's schema, and no producer may stop a delivery with them.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use hyper::StatusCode;
use weir_delivery::job::{SchemaError, Schemas};
use weir_schema::Schema;
use weir_schema::frame::SchemaId;

use crate::host::Caller;
use crate::registry::Registry;
use crate::web::Refusal;

type Lookup<'a> = BoxFuture<'a, Result<Arc<Schema>, SchemaError>>;

pub(crate) struct DeliverySchemas(pub(crate) Arc<Registry>);

impl Schemas for DeliverySchemas {
    fn get<'a>(&'a self, owner: &'a dyn Caller, id: SchemaId, subject: &'a str) -> Lookup<'a> {
        Box::pin(async move {
            match self.0.by_id(owner, id, subject).await.map_err(error_of) {
                Err(SchemaError::Denied(cause)) if owner.is_logged_in() && self.0.is_of_other_topics(subject, id) => {
                    Err(SchemaError::Unknown(cause))
                }
                found => Ok(found?.schema),
            }
        })
    }

    fn latest<'a>(&'a self, owner: &'a dyn Caller, subject: &'a str) -> Lookup<'a> {
        Box::pin(async move { Ok(self.0.by_version(owner, subject, None).await.map_err(error_of)?.schema) })
    }
}

fn error_of(refusal: Refusal) -> SchemaError {
    match refusal.status() {
        // A stored schema that does not parse will not do so later.
        StatusCode::NOT_FOUND | StatusCode::UNPROCESSABLE_ENTITY => SchemaError::Unknown(refusal.message),
        StatusCode::FORBIDDEN => SchemaError::Denied(refusal.message),
        _ => SchemaError::Away(refusal.message),
    }
}
