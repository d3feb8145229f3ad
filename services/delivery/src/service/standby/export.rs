//! The deliveries of a link's source. The answer holds nothing that the same right could not read in their topic.

use weir_client::host::{DELIVERIES_TOPIC, Resource};
use weir_private::Refused;
use weir_private::standby::ExportedDelivery;
use weir_protocol::acl::Operation;
use weir_protocol::error_code::ErrorCode;

use super::{Body, TargetKeys, is_copy};
use crate::halt::Halt;
use crate::job::{DEFINITIONS, Definition, Erasure, KeyForms, Node, Progress};
use crate::service::commands::{Session, refused};
use crate::service::patterns::Pattern;
use crate::settings::{Kind, Target};
use crate::state::Transaction;
use crate::{files, tables};

impl Session {
    pub(in crate::service) async fn export(&self) -> Result<Vec<ExportedDelivery>, Refused> {
        if !self.caller.authorise(Operation::Read, Resource::Topic(DELIVERIES_TOPIC)) {
            let message = format!("{} needs ClusterAction to copy deliveries", self.caller.name());
            return Err(refused(ErrorCode::ClusterAuthorizationFailed, message));
        }
        let state = &self.node.state;
        state.catch_up().await?;
        let mut bodies = state.read(bodies_of_deliveries)?;
        bodies.extend(Pattern::all(state)?.into_iter().filter_map(|pattern| {
            let definition = pattern.living_definition()?.clone();
            Some(Body { pattern: Some(pattern), ..Body::new(definition, None) })
        }));
        let mut exported = Vec::new();
        for mut body in bodies {
            body.takes_any_subject = body.definition.takes_any_subject(state)?;
            if body.pattern.is_none() {
                body.keys = keys_of(&self.node, &body.definition)?;
            }
            let definition = &body.definition;
            let outputs = definition.options.get(Kind::Topic.name()).into_iter().chain([&*definition.dead_letters]);
            let json = || serde_json::to_string(&body).expect("the keys of its maps are texts or numbers");
            exported.push(ExportedDelivery {
                name: definition.name.clone(),
                topic: body.pattern.is_none().then(|| (definition.topic.clone(), definition.topic_id)),
                outputs: outputs.map(str::to_owned).collect(),
                body: (!is_copy(state, definition)?).then(json),
            });
        }
        Ok(exported)
    }
}

fn bodies_of_deliveries(state: &Transaction<'_>) -> Result<Vec<Body>, Halt> {
    let mut bodies = Vec::new();
    for (_, definition) in state.scan::<Definition>(DEFINITIONS)? {
        // Only this cluster would publish such files. Negative inputs belong to its redrives.
        let positions = if files::has_unpublished(state, &definition)? {
            None
        } else {
            Some(Progress::read(state, &definition)?.positions.split_off(&0))
        };
        let is_erasing = state.get::<Erasure>(&Erasure::key(&definition))?.is_some_and(|it| it.is_running());
        bodies.push(Body { is_erasing, ..Body::new(definition, positions) });
    }
    Ok(bodies)
}

/// `None` for a table in Weir's catalog too, which no other cluster continues.
fn keys_of(node: &Node, definition: &Definition) -> Result<Option<TargetKeys>, Halt> {
    let Ok(settings) = definition.settings(&*node.host) else { return Ok(None) };
    let table = match &settings.target {
        Target::Table(table) if table.catalog.is_some() => tables::uuid(&node.state, table)?,
        _ => None,
    };
    let Some(key) = KeyForms::key(definition, &settings, table) else { return Ok(None) };
    let mut forms = KeyForms::load(&node.state, Some(&key))?;
    // The copy starts without counts, so it could not tell.
    if forms.may_lack_glue(&node.state, definition)? {
        forms.keep_glue_as_bytes(&settings);
    }
    Ok((forms != KeyForms::default()).then_some(TargetKeys { table, forms }))
}
