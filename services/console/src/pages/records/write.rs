//! The forms that write a new record, and that send a stored one again.

use maud::{Html, html};
use weir_admin::records::line;
use weir_admin::records::payload::Part;
use weir_client::host::Resource;
use weir_client::{Delivery, NewRecord};
use weir_protocol::acl::Operation;
use weir_protocol::ids::PartitionIndex;
use weir_protocol::records::Header;
use weir_services::pool::Purpose;
use weir_services::rest;
use weir_services::threads::compute;

use super::draft::{Draft, MAX_EDITED_BYTES, typed};
use super::headers;
use super::placement::Placement;
use super::reading::Address;
use super::schemas::Schemas;
use super::selection::{self, topic_page};
use crate::link::Link;
use crate::pages::queues::letter;
use crate::pages::topics;
use crate::problem::Problem;
use crate::ui::{Command, Field, Form, Page, Plan, Reply, Tone, figures, parts, text};
use crate::visit::Visit;

/// The largest key or value that is sent again.
const MAX_RESENT_BYTES: u32 = 4 << 20;

pub(crate) async fn new(visit: &Visit) -> Result<Reply, Problem> {
    topics::find(visit).await?;
    let topic = visit.name("topic");
    let schemas = Schemas::new(visit, topic);
    let key = visit.optional("schemas", schemas.latest(Part::Key).await);
    let value = if key.is_some() { visit.optional("schemas", schemas.latest(Part::Value).await) } else { None };
    let editor =
        Editor::new(Draft::empty(Part::Key, key.flatten()), Draft::empty(Part::Value, value.flatten()), Vec::new());
    let fields = html! {
        @if visit.field("written").is_some() { (parts::notice(Tone::Good, "The record was written.", "")) }
        (editor.fields(visit))
        (Field::new(visit, "partition", "Partition").example("where its key is; for a new key, by Java's hash").text())
    };
    let form = Form { page: page(visit, "Write a record"), fields, back: visit.link("topics").join(topic) };
    form.run(visit, editor.plan(visit, topic, None).await, |records| send(visit, topic, records)).await
}

pub(crate) async fn again(visit: &Visit) -> Result<Reply, Problem> {
    let source = Address::of(visit)?;
    let topic = visit.field("to").map_or(source.topic, str::trim);
    let _charge = visit.memory.charge(3 * MAX_RESENT_BYTES as usize)?;
    let found = source.read(visit, MAX_RESENT_BYTES).await?;
    if found.is_cut {
        let command = produce(topic, home(source, topic)).flag("records").piped_from(&source.command());
        let problem = Problem::input("This record is too large for the console. A command sends it again.");
        return Err(Problem { command: Some(command.to_string()), ..problem });
    }
    if letter::is_retry(visit, &found.record) {
        return Box::pin(letter::retry(visit)).await;
    }
    let (record, mut schemas) = (found.record, Schemas::new(visit, source.topic));
    schemas.load(vec![&record]).await?;
    let editor = compute(move || {
        let [key, value] = Part::BOTH.map(|part| Draft::of(&record, part, &schemas));
        Editor::new(key, value, record.headers)
    });
    let editor = editor.await;
    let fields = html! {
        div.row {
            (Field::new(visit, "to", "To the topic").or(source.topic).required().text())
            (Field::new(visit, "partition", "Partition").example("the same; for another topic or key, where the key is").text())
        }
        (editor.fields(visit))
    };
    let back = visit.record_link(source.topic, source.partition, source.offset);
    let page = page(visit, "Send again").below(&format!("Offset {}", source.offset), back.clone());
    let plan = editor.plan(visit, topic, Some(source)).await;
    Form { page, fields, back }.run(visit, plan, |records| send(visit, topic, records)).await
}

fn page(visit: &Visit, title: &str) -> Page {
    Page::new(title).below("Topics", visit.link("topics")).below(visit.name("topic"), topic_page(visit, "records"))
}

/// A record stays in the partition of its key, whichever hash its producer has used.
fn home(source: Address<'_>, topic: &str) -> Option<PartitionIndex> {
    (source.topic == topic).then_some(PartitionIndex(source.partition))
}

fn produce(topic: &str, partition: Option<PartitionIndex>) -> Command {
    Command::new("produce").word(topic).options("partition", partition)
}

/// The record of a form.
struct Editor {
    key: Draft,
    value: Draft,
    headers: Vec<Header>,
    /// The field of the headers; `None` if they are too large for one.
    header_text: Option<String>,
}

impl Editor {
    fn new(key: Draft, value: Draft, headers: Vec<Header>) -> Self {
        let header_text = Some(headers::text(&headers)).filter(|text| text.len() <= MAX_EDITED_BYTES);
        Self { key, value, headers, header_text }
    }

    fn fields(&self, visit: &Visit) -> Html {
        let hint =
            "A line NAME=VALUE for each, or the list of JSON that an export has. A line without = has a null value.";
        html! {
            (self.key.fields(visit))
            (self.value.fields(visit))
            @match &self.header_text {
                Some(text) => (Field::new(visit, "headers", "Headers").or(text).hint(hint).area(3)),
                None => p.muted { "The headers are too large to be edited. They stay as they are." },
            }
        }
    }

    /// Takes over the fields that the user has sent, and returns whether any differs from the original.
    fn edit(&mut self, visit: &Visit) -> Result<bool, Problem> {
        self.key.edit(visit)?;
        self.value.edit(visit)?;
        let edited = typed(visit, "headers").filter(|text| Some(text) != self.header_text.as_ref());
        if let Some(text) = &edited {
            let unreadable = |reason| Problem::input(format_args!("The headers cannot be read: {reason}."));
            self.headers = headers::parse(text).map_err(unreadable)?;
        }
        for stale in [&self.key, &self.value].into_iter().filter_map(Draft::stale_header) {
            self.headers.retain(|(name, _)| name != stale);
        }
        Ok(edited.is_some() || self.key.is_edited() || self.value.is_edited())
    }

    async fn plan(
        mut self,
        visit: &Visit,
        topic: &str,
        source: Option<Address<'_>>,
    ) -> Result<Plan<Vec<NewRecord>>, Problem> {
        let named = selection::partition(visit)?.map(PartitionIndex);
        let partition = named.or_else(|| home(source?, topic));
        // A mistyped name must not create a topic.
        rest::Topic::find(visit.client(), topic, partition).await?.partition(partition.unwrap_or(PartitionIndex(0)))?;
        let is_edited = self.edit(visit)?;
        self.key.check_id(visit, topic)?;
        self.value.check_id(visit, topic)?;
        let original = source.filter(|_| !is_edited).map(Address::command);
        let (record, editor) = compute(move || (self.encode(partition), self)).await;
        let mut record = record?;
        if original.is_none() && record.key.is_none() && record.value.is_none() {
            return Err(Problem::input("A tombstone needs the key that it deletes."));
        }
        let size = figures::bytes(record.key.iter().chain(&record.value).map(|it| it.len() as u64).sum());
        // The original's partition says nothing about another key, and a new tombstone may be needed in several.
        if editor.key.is_edited() || is_edited && record.value.is_none() {
            record.partition = named;
        }
        let Placement { targets, reason, deletion } = Box::pin(Placement::of(visit, topic, &record)).await?;
        // `--tombstone` searches for the key, but `--records` does not.
        let is_command_partial =
            targets.len() > 1 && (original.is_some() || editor.options(produce(topic, None)).is_none());
        let spells_null = record.value.is_some() && editor.value.text().trim().eq_ignore_ascii_case("null");
        let preview = html! {
            p.muted {
                @if original.is_some() { "Unedited: the same bytes and headers, with the present time." }
                @else { "Key and value take " (size) "." }
                @if let Some(reason) = &reason { " " (text::sentence(reason)) }
                @if spells_null { " The value “null” is no tombstone. To delete the key, empty the value and choose “Null (tombstone)”." }
                @if is_command_partial { " The command writes only one tombstone: run it with --partition for each partition." }
            }
        };
        let only = if let [only] = targets[..] { only } else { None };
        let records = targets.into_iter().map(|partition| NewRecord { partition, ..record.clone() }).collect();
        let plan = Plan::new(records, editor.command(&record, produce(topic, only), original)).preview(preview);
        let losses = [deletion, editor.key.loss(), editor.value.loss()];
        let loss = losses.into_iter().flatten().collect::<Vec<_>>().join(" ");
        Ok(if loss.is_empty() { plan } else { plan.destroys(loss) })
    }

    /// It may take long.
    fn encode(&self, partition: Option<PartitionIndex>) -> Result<NewRecord, Problem> {
        let key = self.key.bytes()?;
        let value = self.value.bytes()?;
        Ok(NewRecord { partition, timestamp: None, key, value, headers: self.headers.clone() })
    }

    /// `original` prints the record, if that is sent unedited.
    fn command(&self, record: &NewRecord, produce: Command, original: Option<Command>) -> Command {
        match original {
            Some(original) => produce.flag("records").piped_from(&original),
            None => {
                self.options(produce.clone()).unwrap_or_else(|| produce.flag("records").input(line::of_new(record)))
            }
        }
    }

    fn options(&self, produce: Command) -> Option<Command> {
        Some(self.value.options(self.key.options(produce)?)?.options("header", headers::words(&self.headers)?))
    }
}

/// Writes the records, and returns the page that shows the last.
async fn send(visit: &Visit, topic: &str, records: Vec<NewRecord>) -> Result<Link, Problem> {
    let lease = visit.node.pool.lease(&*visit.caller, Purpose::Brief).await?;
    let mut result = Ok(visit.link("topics").join(topic).join("write").with("written", 1));
    for outcome in rest::write(lease, topic, records).await? {
        let Delivery { partition, offset } = match outcome {
            Ok(delivery) => delivery,
            Err(refusal) => {
                result = Err(Problem::from(refusal));
                continue;
            }
        };
        let at = offset.map(|offset| format!(" at offset {offset}")).unwrap_or_default();
        visit.caller.note_change(&format!("wrote a record to partition {partition} of topic {topic}{at}"));
        if let Some(offset) = offset.filter(|_| visit.caller.may(Operation::Read, Resource::Topic(topic))) {
            result = result.map(|_| visit.record_link(topic, partition.get(), offset));
        }
    }
    result
}
