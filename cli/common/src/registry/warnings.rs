//! The warnings of `register` and `check`, for which a registry's API has no place.

use weir_schema::Format;

use crate::output::remark;
use crate::registry::{Definition, Registry, Version};

/// Remarks on what the registry's verdict will not say about `schema`, as the successor of `version`. It ignores errors:
/// the request that follows reports those.
pub async fn warn(registry: &Registry, subject: &str, schema: &Definition, version: Version) {
    // Protobuf has no warnings, so its references need not be fetched.
    if Format::from_name(schema.type_name()) == Some(Format::Protobuf) {
        return;
    }
    let Ok(new) = registry.parsed(subject, schema).await else { return };
    let mut old = None;
    if new.format() == Format::Avro
        && let Ok(stored) = registry.version(subject, version).await
    {
        old = registry.parsed(subject, &stored.definition).await.ok();
    }
    show(&new.warnings(old.as_ref()));
}

pub fn show(warnings: &[String]) {
    warnings.iter().for_each(|warning| remark(&format!("warning: {warning}")));
}
