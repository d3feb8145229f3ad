//! Decides whether a delivery may feed its table, makes the table, and enters the delivery's round in the ledger.

use std::sync::Arc;

use weir_schema::Format;
use weir_table::iceberg::metadata::{Metadata, NewTable};
use weir_table::iceberg::snapshot::Change;
use weir_table::iceberg::update::Commit;
use weir_table::mirror::with_stamps;
use weir_table::types::Schema;

use super::attempts::Attempts;
use super::buffer::new_rows;
use super::layout;
use super::ledger::Ledger;
use super::register::{Identity, OTHER_NAME, OTHER_TOPIC, Registered, catalog_of, key_of, refusal, table_of, taken};
use super::table::{Outcome, Table, dropped};
use crate::halt::Halt;
use crate::job::{DEFINITIONS, Definition, Job, KeyForms, Node};
use crate::place::{self, Access};
use crate::settings::{Columns, Settings, Target, Version};

/// Finds the reasons why [`claim`] would fail, and changes nothing.
pub(super) async fn check(node: &Arc<Node>, definition: &Definition, settings: &Settings) -> Result<(), Halt> {
    let (table, living) = (table_of(settings), Definition::all(&node.state)?);
    let key = key_of(table);
    // A delivery that has not run yet is not in the register.
    for other in living.iter().filter(|other| other.id != definition.id) {
        if let Ok(Settings { target: Target::Table(theirs), .. }) = other.settings(&*node.host) {
            if key_of(&theirs) == key {
                return Err(taken(table, other));
            }
            if table.to.is_some() && (&theirs.to, &theirs.aws.endpoint) == (&table.to, &table.aws.endpoint) {
                return Err(refusal(
                    table,
                    &format!("would share its folder with that of {}", other.name),
                    "give another --to",
                ));
            }
        }
    }
    let entry = Registered::after(node.state.get(&key)?, definition, table, &living)?;
    let catalog = catalog_of(node, settings)?;
    if catalog.is_own() || table.to.is_some() {
        let access = Access { aws: &table.aws, ca_pem: settings.ca_pem.as_deref() };
        place::try_out(&place::open(node, table.to.as_deref(), access, weir_bucket::TABLES_FOLDER)?).await?;
    }
    let loaded = catalog.load().await?;
    let found = loaded.as_ref().map(|it| &*it.metadata);
    if let Some((ledger, loaded)) = admit(&entry, settings, found, &living)?.zip(loaded.as_ref())
        && ledger.is_vacant()
        && !place::is_in_s3_tables(&loaded.metadata.location)
    {
        place::try_out(&Identity::of(loaded).store(node, settings)?.folder).await?;
    }
    if let Some(found) = found {
        check_keys(node, found, Version { options: &definition.options, settings }, definition)?;
    }
    layout::check(found, settings)
}

/// Refuses to continue the table of a deleted delivery with keys in another form.
fn check_keys(node: &Node, found: &Metadata, new: Version<'_>, definition: &Definition) -> Result<(), Halt> {
    let is_predecessor = |entry: &Registered| {
        entry.definition.id != definition.id && entry.identity.as_ref().is_some_and(|it| it.uuid == found.table_uuid)
    };
    let predecessors = Registered::entries(&node.state)?.into_iter().filter(is_predecessor);
    let Some(last) = predecessors.map(|entry| entry.definition).max_by_key(|it| it.created_ms) else { return Ok(()) };
    // Options whose secrets are lost cannot be compared.
    let Ok(settings) = last.settings(&*node.host) else { return Ok(()) };
    let has_decoded = KeyForms::load(&node.state, Some(&KeyForms::key_of_table(found.table_uuid)))?.has_decoded;
    let old = Version { options: &last.options, settings: &settings };
    let Some(change) = old.key_change(new, has_decoded) else { return Ok(()) };
    let cause = format!("was written with {change} and would get each key in a second form");
    Err(refusal(table_of(new.settings), &cause, &format!("give the options of its last delivery, or {OTHER_NAME}")))
}

/// Opens the job's table. `None` if another node has changed the ledger meanwhile.
pub(super) async fn claim(job: &Arc<Job>) -> Result<Option<Table>, Halt> {
    let (definition, catalog) = (&job.definition, catalog_of(&job.node, &job.settings)?);
    let (entry, mut loaded) = (register(job, None).await?, catalog.load().await?);
    if loaded.is_none() && entry.identity.is_none() {
        loaded = Some(catalog.create(new_table(job)).await?);
        job.step("table-created");
    }
    // The definition is confirmed after the ledger was read. So a frozen node cannot take the table from its successor.
    job.node.state.catch_up().await?;
    let (metadata, living) = (loaded.as_ref().map(|it| &*it.metadata), Definition::all(&job.node.state)?);
    let Some((seen, loaded)) = admit(&entry, &job.settings, metadata, &living)?.zip(loaded) else {
        return Ok(None);
    };
    register(job, Some(Identity::of(&loaded))).await?;
    catalog.repair().await?;

    let table = Table::new(job, catalog, loaded)?;
    let take_over = |ledger: &mut Ledger| {
        let is_as_seen = (ledger.delivery, ledger.round) == (seen.delivery, seen.round);
        ledger.hand_to(definition, job.settings.from);
        is_as_seen
    };
    let is_ours = seen.is_of(definition)
        || table.commit_unclaimed(&table.last_seen(), Change::default(), &take_over).await? == Outcome::Landed;
    // A node that still has an earlier definition must not change the types back.
    if is_ours && living.iter().any(|it| it.id == definition.id && it.options == definition.options) {
        retype(&table).await?;
    }
    if is_ours && seen.sequence == 0 {
        declare(&table).await?;
    }
    if is_ours && !seen.knows_glue {
        keep_glue_keys(job, &KeyForms::key_of_table(table.last_seen().table_uuid)).await?;
    }
    Ok(is_ours.then_some(table))
}

/// Stores that keys in AWS Glue's format stay bytes, as the table may have them in that form.
async fn keep_glue_keys(job: &Job, forms_key: &str) -> Result<(), Halt> {
    let mut forms = KeyForms::load(&job.node.state, Some(forms_key))?;
    if job.settings.has_keys() && forms.keep_glue_as_bytes(&job.settings) {
        forms.store(job, forms_key).await?;
    }
    Ok(())
}

/// Gives the table's columns the types of `--column`.
async fn retype(table: &Table) -> Result<(), Halt> {
    if table.settings().declared.is_empty() {
        return Ok(());
    }
    let mut attempts = Attempts::default();
    loop {
        let base = table.head().await?.metadata;
        let changed = layout::retyped(&base, table.settings())?;
        if changed == *base.schema() {
            return Ok(());
        }
        attempts.make(&table.catalog, &Commit::of_schema(&base, changed)).await?;
    }
}

/// Gives an empty table the columns of the topic's latest schema, so that queries work before the first record. If that
/// fails, the records bring their columns.
async fn declare(table: &Table) -> Result<(), Halt> {
    let (job, base) = (&table.job, table.last_seen());
    if matches!(table.settings().columns, Columns::Json | Columns::Bytes) {
        return Ok(());
    }
    let mut rows = new_rows(base.schema(), &job.settings);
    if let Ok(schema) = job.node.schemas.latest(&*job.caller, &job.definition.topic).await
        // Only a record tells which message of a Protobuf file the topic holds.
        && schema.format() != Format::Protobuf
        && rows.declare(&schema, &[]).is_ok()
        && let Ok(united) = layout::united(&base, &rows.schema())
        && united != *base.schema()
    {
        layout::due_spec(&base, &united, table.settings())?;
        let _ = table.catalog.commit(&Commit::of_schema(&base, united)).await?;
    }
    Ok(())
}

/// Returns the ledger of the table that the catalog has, if the delivery of `entry` may continue it.
fn admit(
    entry: &Registered,
    settings: &Settings,
    found: Option<&Metadata>,
    living: &[Definition],
) -> Result<Option<Ledger>, Halt> {
    let table = table_of(settings);
    if entry.identity.as_ref().is_some_and(|known| found.is_none_or(|found| found.table_uuid != known.uuid)) {
        return Err(dropped(table));
    }
    let Some(found) = found else { return Ok(None) };
    let ledger = Ledger::of(found).map_err(|cause| refusal(table, &cause.to_string(), OTHER_NAME))?;
    if ledger.is_vacant() {
        layout::check_adoption(found, &new_rows(&Schema::default(), settings).schema(), table)?;
        return Ok(Some(ledger));
    }
    if let Some(other) = living.iter().find(|other| other.id == ledger.delivery && other.id != entry.definition.id) {
        return Err(taken(table, other));
    }
    if ledger.topic_id != entry.definition.topic_id && !ledger.is_restarted_by(&entry.definition) {
        return Err(refusal(table, OTHER_TOPIC, OTHER_NAME));
    }
    if ledger.mirror.is_some() != table.is_mirror {
        let cause =
            if table.is_mirror { "appends, and cannot become a mirror" } else { "is a mirror, which needs --upsert" };
        return Err(refusal(table, cause, OTHER_NAME));
    }
    Ok(Some(ledger))
}

/// Enters the job's delivery in the register, if it is still in its round.
async fn register(job: &Job, identity: Option<Identity>) -> Result<Registered, Halt> {
    let table = table_of(&job.settings);
    let update = job.node.state.update(|state| {
        job.confirm(state)?;
        let living: Vec<Definition> = state.scan(DEFINITIONS)?.into_iter().map(|(_, definition)| definition).collect();
        // The job's own copy may have secrets that were replaced since.
        let definition = living.iter().find(|it| it.id == job.definition.id).unwrap_or(&job.definition);
        let earlier = state.get::<Registered>(&key_of(table))?;
        let mut entry = Registered::after(earlier.clone(), definition, table, &living)?;
        entry.identity = identity.clone().or(entry.identity);
        if earlier.as_ref() != Some(&entry) {
            state.put(&entry.key, &entry);
        }
        Ok(entry)
    });
    update.await
}

fn new_table(job: &Job) -> NewTable {
    let schema = new_rows(&Schema::default(), &job.settings).schema();
    let mut properties = Ledger::new(&job.definition).to_properties();
    properties.insert("weir.topic".to_owned(), job.definition.topic.clone());
    let schema = if job.definition.is_mirror() { with_stamps(&schema) } else { schema };
    NewTable { partition_spec: layout::first_spec(&schema, table_of(&job.settings)), schema, properties }
}
