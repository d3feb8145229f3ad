//! `/schemas`: schemas by id and by GUID, and the list of all.

use std::sync::Arc;

use hyper::StatusCode;
use serde_json::json;
use uuid::Uuid;
use weir_protocol::acl::Operation;
use weir_protocol::ordered::Ordered;
use weir_schema::frame::SchemaId;

use super::call::{Call, Outcome};
use super::view::View;
use crate::registry::errors;
use crate::registry::state::{Entry, State, to_json};
use crate::threads::compute;
use crate::web::Refusal;

/// The most versions in one answer of `GET /schemas`.
const MAX_LISTED_SCHEMAS: usize = 1000;

impl Call<'_> {
    pub(super) async fn schema_by_id(&self, id: &str) -> Outcome {
        let entry = self.registry.entry_by_id(self.rights(), number(id)?, &self.hint()).await?;
        let mut view = View { id: None, ..self.view(&entry).await? };
        if self.request.flag("fetchMaxId") {
            view.max_id = Some(Box::pin(self.store().read(|state| Ok(state.highest_id(entry.context())))).await?);
        }
        self.show(&view)
    }

    pub(super) async fn text_by_id(&self, id: &str) -> Outcome {
        self.show_text(&self.registry.entry_by_id(self.rights(), number(id)?, &self.hint()).await?).await
    }

    pub(super) async fn schema_by_guid(&self, guid: &str) -> Outcome {
        let entry = self.registry.entry_by_id(self.rights(), hash(guid)?, &self.hint()).await?;
        self.show(&View { id: None, ..self.view(&entry).await? })
    }

    pub(super) async fn subjects_of_id(&self, id: &str) -> Outcome {
        let (mut holders, shown) = (self.holders(number(id)?).await?, self.shown());
        holders.retain(|entry| shown.includes(entry));
        holders.dedup_by(|one, other| one.subject == other.subject);
        self.json(&self.page(holders.iter().map(|entry| &entry.subject))?)
    }

    pub(super) async fn versions_of_id(&self, id: &str) -> Outcome {
        let (holders, shown) = (self.holders(number(id)?).await?, self.shown());
        let holders = holders.iter().filter(|entry| shown.includes(entry));
        self.json(&self.page(holders.map(|entry| json!({"subject": entry.subject, "version": entry.version})))?)
    }

    pub(super) async fn ids_of_guid(&self, guid: &str) -> Outcome {
        let holders = self.holders(hash(guid)?).await?;
        let ids = holders.iter().map(|entry| (entry.context(), entry.id)).into_set();
        self.json(&self.page(ids.iter().map(|(context, id)| json!({"context": context, "id": id})))?)
    }

    /// The versions with `id` that the caller may know of, in order.
    async fn holders(&self, id: SchemaId) -> Result<Vec<Arc<Entry>>, Refusal> {
        let hint = self.hint();
        let question = |state: &State| {
            let hint = state.unalias(&hint);
            self.rights().schema(state, id, &hint)?;
            Ok(state.find(id, &hint).cloned().collect())
        };
        let mut holders: Vec<_> = self.store().read(question).await?;
        holders.retain(|entry| self.rights().may(Operation::Describe, &entry.subject));
        holders.sort_by(|one, other| (&one.subject, one.version).cmp(&(&other.subject, other.version)));
        Ok(holders)
    }

    pub(super) async fn list_schemas(&self) -> Outcome {
        let (prefix, shown, only_latest) = (self.prefix(), self.shown(), self.request.flag("latestOnly"));
        let question = |state: &State| {
            let mut entries = Vec::new();
            for versions in state.subjects(&prefix) {
                let mut versions = versions.iter().filter(|entry| shown.includes(entry)).cloned();
                if only_latest { entries.extend(versions.next_back()) } else { entries.extend(versions) }
            }
            Ok(entries)
        };
        let entries = self.store().read(question).await?;
        let mut page = self.page(entries.into_iter().filter(|it| self.rights().may(Operation::Read, &it.subject)))?;
        page.truncate(MAX_LISTED_SCHEMAS);
        let charge = self.memory.charge(page.iter().map(|entry| entry.content.size_bytes()).sum());
        let charge =
            charge.map_err(|full| Refusal { message: format!("{}, or lower the limit", full.message), ..full })?;
        let body = compute(move || to_json(&page.iter().map(|entry| View::of(entry)).collect::<Vec<_>>())).await;
        drop(charge);
        self.send(body)
    }
}

fn number(segment: &str) -> Result<SchemaId, Refusal> {
    segment.parse().map(SchemaId::Number).map_err(|_| super::plain(StatusCode::NOT_FOUND))
}

fn hash(segment: &str) -> Result<SchemaId, Refusal> {
    Uuid::try_parse(segment).map(SchemaId::Guid).map_err(|_| errors::no_id(segment))
}
