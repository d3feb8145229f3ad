//! Parses stored schemas when they are needed, and keeps those that were used recently.

use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use weir_schema::{InvalidSchema, Origin, Schema};

use super::cache::Cache;
use super::decide::Parser;
use super::errors;
use super::state::{Content, Entry};
use super::store::Store;
use crate::threads::compute;
use crate::web::Refusal;

/// The largest sum of the texts of the kept schemas, with those that they refer to.
const MAX_PARSED_TEXT_BYTES: usize = 8 << 20;
/// The least that one schema counts for.
const MIN_TEXT_BYTES: usize = 1024;

pub(super) struct CachingParser {
    store: Arc<Store>,
    /// The key is the address of the content: an import can give a deleted id to another schema.
    cache: Mutex<Cache<usize, Parsed>>,
}

#[derive(Clone)]
struct Parsed {
    schema: Arc<Schema>,
    /// Keeps the address from being used again.
    _content: Weak<Content>,
}

impl CachingParser {
    pub(super) fn new(store: Arc<Store>) -> Arc<Self> {
        Arc::new(Self { store, cache: Mutex::new(Cache::new(MAX_PARSED_TEXT_BYTES)) })
    }

    /// [`Parser::parse`] for a thread that serves connections.
    pub(super) async fn schema(self: &Arc<Self>, entry: &Arc<Entry>) -> Result<Arc<Schema>, Refusal> {
        if let Some(schema) = self.cached(entry) {
            return Ok(schema);
        }
        let (parser, stored) = (self.clone(), entry.clone());
        compute(move || parser.parse(&stored)).await.map_err(|fault| {
            let invalid = || errors::invalid_schema(format_args!("the stored schema {}: {fault}", entry.id));
            self.store.state().err().unwrap_or_else(invalid)
        })
    }

    fn cached(&self, entry: &Entry) -> Option<Arc<Schema>> {
        self.cache.lock().get(&Arc::as_ptr(&entry.content).addr()).map(|parsed| parsed.schema)
    }
}

impl Parser for CachingParser {
    fn parse(&self, entry: &Entry) -> Result<Arc<Schema>, InvalidSchema> {
        if let Some(schema) = self.cached(entry) {
            return Ok(schema);
        }
        let content = &entry.content;
        let state = self.store.state().map_err(|refusal| InvalidSchema(refusal.message));
        let imports = state.and_then(|state| state.imports(entry.context(), &content.extras().references))?;
        let schema = Arc::new(imports.parse(content.format, &content.text, Origin::Stored)?);
        let parsed = Parsed { schema: schema.clone(), _content: Arc::downgrade(content) };
        let weight = MIN_TEXT_BYTES.max(content.text.len() + imports.text_bytes());
        self.cache.lock().insert(Arc::as_ptr(content).addr(), parsed, weight);
        Ok(schema)
    }
}
