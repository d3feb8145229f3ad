//! The registry as deliveries see it. A delivery gets the schemas that its owner's own consumer would get.
//!
//! A missing right holds the delivery up only under a subject that a serializer could choose for its topic. Any bytes may
//! look like the id of another topic's schema, and no producer may stop a delivery with them.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use hyper::StatusCode;
use weir_admin::records::payload::Part;
use weir_delivery::job::{Found, SchemaError, Schemas, Subjects, Tie};
use weir_protocol::acl::Operation;
use weir_schema::Schema;
use weir_schema::frame::SchemaId;

use crate::host::Caller;
use crate::registry::{Registry, Rights};
use crate::web::Refusal;

/// The number of schemas from which no further subject of a topic is read.
const MAX_TOPIC_SCHEMAS: usize = 400;

type Lookup<'a, T> = BoxFuture<'a, Result<T, SchemaError>>;

pub(crate) struct DeliverySchemas(pub(crate) Arc<Registry>);

impl DeliverySchemas {
    /// [`Subjects::own`], with the first in the topic's context. Keys and values have the same context.
    fn own(&self, subjects: &Subjects) -> Vec<String> {
        let mut own = subjects.own.clone();
        own[0] = self.0.naming(&subjects.topic, Part::Value).in_context(own[0].clone());
        own
    }
}

impl Schemas for DeliverySchemas {
    fn find<'a>(
        &'a self,
        owner: &'a dyn Caller,
        id: SchemaId,
        subjects: &'a Subjects,
        needs_versions: bool,
    ) -> Lookup<'a, Found> {
        Box::pin(async move {
            let (schema, holders) = self.0.holders(id, &self.own(subjects)).await.map_err(error_of)?;
            let ties = holders.iter().map(|it| {
                (if it.is_own { Tie::Own } else { subjects.tie(it.name(), &schema, it.is_referenced) }, &it.subject)
            });
            let (tie, subject) = ties.max().expect("an id has a subject");
            // A GUID means the same in every topic and registry.
            let tie = if matches!(id, SchemaId::Guid(_)) { tie.max(Tie::Accepted) } else { tie };
            let is_of_other_topics = holders.iter().all(|it| {
                !it.is_own && !it.is_referenced && ["-key", "-value"].iter().any(|suffix| it.subject.ends_with(suffix))
            });
            let denial = match self.0.by_id(owner, id, subject).await.map_err(error_of) {
                Ok(_) => None,
                Err(SchemaError::Denied(cause)) if owner.is_logged_in() && is_of_other_topics => {
                    return Err(SchemaError::Unknown(cause));
                }
                Err(SchemaError::Denied(cause)) => Some(cause),
                Err(error) => return Err(error),
            };
            let needs_versions = needs_versions && tie != Tie::Foreign;
            let versions = if needs_versions { self.0.versions(subject).await.map_err(error_of)? } else { Vec::new() };
            Ok(Found { schema, tie, versions, denial })
        })
    }

    fn of_topic<'a>(&'a self, owner: &'a dyn Caller, subjects: &'a Subjects) -> Lookup<'a, Vec<Arc<Schema>>> {
        Box::pin(async move {
            let own = self.own(subjects);
            let found = self.0.subjects_like(&own, |name| subjects.record_in(name).is_some()).await;
            let mut found = found.map_err(error_of)?;
            found.retain(|it| Rights(owner).may(Operation::Read, &it.subject));
            found.sort_by_key(|it| !it.is_own);
            let mut schemas = Vec::new();
            for holder in &found {
                let name = subjects.record_in(holder.name()).filter(|_| !holder.is_own);
                if schemas.len() >= MAX_TOPIC_SCHEMAS || name.is_some() && schemas.is_empty() {
                    break;
                }
                let versions = self.0.versions(&holder.subject).await.map_err(error_of)?;
                schemas
                    .extend(versions.into_iter().filter(|it| name.is_none_or(|name| it.message_named(name).is_some())));
            }
            Ok(schemas)
        })
    }

    fn latest<'a>(&'a self, owner: &'a dyn Caller, topic: &'a str) -> Lookup<'a, Arc<Schema>> {
        let subject = self.0.naming(topic, Part::Value).subject(topic, None);
        Box::pin(async move { Ok(self.0.by_version(owner, &subject, None).await.map_err(error_of)?.schema) })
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
