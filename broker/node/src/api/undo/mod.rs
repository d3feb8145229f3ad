//! Weir's own API for `weir undo`, and the one by which brokers tell each other what an undo would find.
//!
//! An operator, who has Alter on the cluster, sees and undoes every change. Another user sees only its own changes, and only
//! while it has the right to make them: ACLs go by name, and a name may have got another owner.

mod list;

use weir_broker::api::private_call::{PrivateCall, refuse_private};
use weir_broker::net::Dispatch;
use weir_broker::security::{Operation, Resource};
use weir_controller::decide::{ApiError, UndoRequest, Undoable};
use weir_controller::image::MetadataImage;
use weir_controller::record::{Loss, UndoableChange};
use weir_private::undo::{AskStored, Changes, Placement, UndoCommand, unknown};
use weir_private::{Outcome, Refused};
use weir_protocol::clock::now_ms;
use weir_protocol::error_code::ErrorCode;

pub(in crate::api) fn handle(call: PrivateCall) -> Dispatch {
    let Some(command) = call.question() else { return refuse_private(&call.connection) };
    Dispatch::Waiting(Box::pin(async move { call.answer::<UndoCommand>(answer(&call, command).await) }))
}

pub(in crate::api) fn stored(call: PrivateCall) -> Dispatch {
    let Some(asked) = call.question() else { return refuse_private(&call.connection) };
    let stored = call.authorise(Operation::ClusterAction).map(|()| weir_broker::undo::stored(&call.broker, &asked));
    Dispatch::Waiting(Box::pin(async move { call.answer::<AskStored>(stored.map_err(Refused::from)) }))
}

async fn answer(call: &PrivateCall, command: UndoCommand) -> Outcome<UndoCommand> {
    let image = call.node.image();
    let (id, request, done) = match command {
        UndoCommand::List { id, topic } => return Ok(list::changes(call, &image, id, topic.as_deref()).await),
        UndoCommand::Revert(id, placement) => (id, UndoRequest::Revert(id, placement), "undid"),
        UndoCommand::Purge(id) => (id, UndoRequest::Purge(id), "purged"),
        UndoCommand::PurgeRecords(topic) => return purge_records(call, &image, &topic).await,
    };
    let change = image.undo().change(id).filter(|change| may_undo(call, &image, change)).ok_or_else(|| unknown(id))?;
    if let UndoRequest::Revert(_, placement) = &request {
        check_revert(call, change, placement)?;
        // A replica reports that by itself only at its next check.
        let starts = list::given_up(call, &image, id).await;
        if !starts.is_empty() {
            submit(call, UndoRequest::GivenUp(starts)).await?;
        }
    }
    submit(call, request).await?;
    call.access().note_change(|| format!("{done} change {id}: {}", list::describe(&image, change)));
    Ok(Changes::default())
}

/// A user who may trim a topic could do the same with one more trim.
async fn purge_records(call: &PrivateCall, image: &MetadataImage, topic: &str) -> Outcome<UndoCommand> {
    call.authorise_on(Operation::Delete, Resource::Topic(topic))?;
    let topic_id = image.topic_id(topic).ok_or(ErrorCode::UnknownTopicOrPartition)?;
    if image.has_undo() {
        submit(call, UndoRequest::PurgeRecords(topic_id)).await?;
        call.access().note_change(|| format!("purged the deleted records of topic {topic}"));
    }
    Ok(Changes::default())
}

async fn submit(call: &PrivateCall, request: UndoRequest) -> Result<(), Refused> {
    let outcome = call.node.submit(Undoable(call.node.stamp(call.actor()), request)).await?;
    outcome.map_err(|ApiError { code, message }| message.map_or(code.into(), |message| Refused::new(code, message)))
}

fn may_undo(call: &PrivateCall, image: &MetadataImage, change: &UndoableChange) -> bool {
    let on_topic =
        |operation| list::topic_name(image, change).is_some_and(|name| call.allows(operation, Resource::Topic(name)));
    let has_right = || match &change.loss {
        Loss::Topic { .. } | Loss::Records { .. } => on_topic(Operation::Delete),
        Loss::Retention { .. } => on_topic(Operation::AlterConfigs),
        Loss::Offsets { group, .. } => call.allows(Operation::Read, Resource::Group(group)),
        Loss::Time { .. } | Loss::Access | Loss::Returned { .. } | Loss::Outcome { .. } => false,
    };
    change.is_listed()
        && (call.allows(Operation::Alter, Resource::Cluster) || (change.by.user == call.actor().user && has_right()))
}

fn check_revert(call: &PrivateCall, change: &UndoableChange, placement: &Placement) -> Result<(), Refused> {
    match (&change.loss, placement) {
        // Under another name, the records get other readers.
        (Loss::Topic { name, .. }, Placement::As(new_name)) if !call.allows(Operation::Alter, Resource::Cluster) => {
            call.authorise_on(Operation::Read, Resource::Topic(name))?;
            if !call.allows(Operation::Create, Resource::Cluster) {
                call.authorise_on(Operation::Create, Resource::Topic(new_name))?;
            }
        }
        (Loss::Time { .. }, _) if now_ms() >= change.at_ms => {
            let message = "the clock is still ahead, so the records would expire again; set it right first";
            return Err(Refused::new(ErrorCode::InvalidRequest, message));
        }
        _ => {}
    }
    Ok(())
}
