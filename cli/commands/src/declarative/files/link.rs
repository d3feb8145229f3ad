//! An entry of `links`. Its keys are options of `weir link create`.

use regex::bytes::RegexBuilder;
use weir_protocol::link::{Extra, LinkSettingsChange};

use super::declaration::Declaration;
use super::mistake::Mistake;
use super::node::{Content, Node};
use crate::admin::links::{NONE, parse_throttle, split_patterns};
use crate::connection::SourceOptions;
use crate::declarative::item::{Item, Wanted};
use crate::declarative::links::WantedLink;

pub(super) fn add(declaration: &mut Declaration, entry: &Node) -> Result<(), Mistake> {
    let (name, from) = (entry.require("name")?, entry.require("from")?);
    let invalid = |_| from.place.mistake("invalid address", "write host:port, with commas between several");
    let source = SourceOptions {
        from_context: None,
        from: Some(from.joined()?.parse().map_err(invalid)?),
        command_config: entry.get("commandConfig").map(Node::path).transpose()?,
        iam_as_brokers: entry.flag_at("iamAsBrokers")?,
    };
    let kinds = Vec::from_iter(Extra::ALL.map(|it| (it.name(), Some(it))).into_iter().chain([(NONE, None)]));
    let throttle =
        |node: &Node| parse_throttle(node.text()?).map_err(|cause| node.place.mistake("invalid rate", &cause));
    let settings = LinkSettingsChange {
        topics: list(entry, "topics", patterns)?,
        exclude_topics: list(entry, "excludeTopics", patterns)?,
        exclude_groups: list(entry, "excludeGroups", patterns)?,
        without: list(entry, "without", |kind| kind.choice(&kinds))?,
        throttle: entry.get("throttle").map(throttle).transpose()?,
        ..LinkSettingsChange::default()
    };
    declaration.add(Item::Link(name.name()?.to_owned()), Wanted::Link(Box::new(WantedLink { source, settings })), name)
}

/// A cluster cannot validate the change of a link, so the syntax is checked here.
fn patterns(node: &Node) -> Result<Vec<String>, Mistake> {
    let patterns = split_patterns(node.name()?);
    if let Some(invalid) = patterns.iter().find(|it| RegexBuilder::new(it).unicode(false).build().is_err()) {
        return Err(node
            .place
            .mistake(&format!("{invalid} is not a regular expression"), ".* stands for any characters"));
    }
    Ok(patterns)
}

/// Only `[]` is an empty list. A key without a value is an error, because an empty list copies everything.
fn list<T: IntoIterator, List: FromIterator<T::Item>>(
    entry: &Node,
    key: &str,
    read: impl Fn(&Node) -> Result<T, Mistake>,
) -> Result<Option<List>, Mistake> {
    let Some(node) = entry.get(key) else { return Ok(None) };
    let elements = if let Content::List(elements) = &node.content { elements } else { node.one_or_many() };
    let values: Vec<T> = elements.iter().map(read).collect::<Result<_, _>>()?;
    Ok(Some(values.into_iter().flatten().collect()))
}
