//! A version in an answer. It borrows from the state's entry, so its text is copied only into the body.

use std::borrow::Cow;
use std::sync::Arc;

use serde::Serialize;
use uuid::Uuid;

use super::call::{Call, Outcome};
use crate::registry::state::{Entry, Extras};
use crate::threads::compute;
use crate::web::Refusal;

/// Room in a body for the fields beside the text.
const FIELD_BYTES: usize = 256;

/// The fields of a version. Each route leaves out some.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct View<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) subject: Option<&'a str>,
    pub(super) version: i32,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) id: Option<i32>,
    pub(super) guid: Uuid,
    pub(super) schema_type: &'static str,
    #[serde(flatten)]
    pub(super) extras: &'a Extras,
    pub(super) schema: Cow<'a, str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) ts: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) deleted: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) max_id: Option<i32>,
}

impl<'a> View<'a> {
    pub(super) fn of(entry: &'a Entry) -> Self {
        Self {
            subject: Some(&entry.subject),
            version: entry.version,
            id: Some(entry.id),
            guid: entry.content.guid,
            schema_type: entry.content.format.name(),
            extras: entry.content.extras(),
            schema: Cow::Borrowed(&entry.content.text),
            ts: Some(entry.timestamp_ms),
            deleted: Some(entry.is_deleted),
            max_id: None,
        }
    }
}

impl Call<'_> {
    /// All fields of `entry`, with the text that the parameter `format` asks for.
    pub(super) async fn view<'e>(&self, entry: &'e Arc<Entry>) -> Result<View<'e>, Refusal> {
        self.view_or(entry, None).await
    }

    /// The same, with a format for a request that names none.
    pub(super) async fn view_or<'e>(&self, entry: &'e Arc<Entry>, default: Option<&str>) -> Result<View<'e>, Refusal> {
        let mut view = View::of(entry);
        let format = self.request.parameter("format").filter(|format| !format.is_empty());
        if let Some(format) = format.or(default.map(Cow::Borrowed)) {
            let (schema, format) = (self.registry.parser.schema(entry).await?, format.into_owned());
            view.schema = compute(move || schema.formatted(&format)).await.map_or(view.schema, Cow::Owned);
        }
        Ok(view)
    }

    pub(super) fn show(&self, view: &View<'_>) -> Outcome {
        let mut body = Vec::with_capacity(view.schema.len() * 3 / 2 + FIELD_BYTES);
        serde_json::to_writer(&mut body, view).expect("a view has only strings as keys");
        self.send(body)
    }

    /// Answers with the bare text.
    pub(super) async fn show_text(&self, entry: &Arc<Entry>) -> Outcome {
        self.send(self.view(entry).await?.schema.into_owned().into_bytes())
    }
}
