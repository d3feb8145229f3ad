//! An entry of `links`. Its keys are options of `weir link create`.

use weir_protocol::link::{Extra, LinkSettingsChange};

use super::declaration::Declaration;
use super::mistake::Mistake;
use super::node::{Content, Node};
use crate::admin::links::{parse_throttle, split_patterns};
use crate::connection::SourceOptions;
use crate::declarative::item::{Item, Wanted};
use crate::declarative::links::WantedLink;

pub(super) fn add(declaration: &mut Declaration, entry: &Node) -> Result<(), Mistake> {
    let (name, from) = (entry.require("name")?, entry.require("from")?);
    let invalid = |_| from.place.mistake("invalid address", "write host:port, with commas between several");
    let source = SourceOptions {
        from_context: None,
        from: Some(from.text()?.parse().map_err(invalid)?),
        command_config: entry.get("commandConfig").map(Node::path).transpose()?,
        iam_as_brokers: entry
            .get("iamAsBrokers")
            .map_or(Ok(false), |it| it.choice(&[("true", true), ("false", false)]))?,
    };
    let patterns = |key| {
        let lists = list(entry, key, |node| node.name().map(split_patterns));
        lists.map(|lists: Option<Vec<_>>| lists.map(|lists| lists.concat()))
    };
    let throttle =
        |node: &Node| parse_throttle(node.text()?).map_err(|cause| node.place.mistake("invalid rate", &cause));
    let settings = LinkSettingsChange {
        topics: patterns("topics")?,
        exclude_topics: patterns("excludeTopics")?,
        exclude_groups: patterns("excludeGroups")?,
        without: list(entry, "without", |kind| kind.choice(&Extra::ALL.map(|it| (it.name(), it))))?,
        throttle: entry.get("throttle").map(throttle).transpose()?,
        ..LinkSettingsChange::default()
    };
    declaration.add(Item::Link(name.name()?.to_owned()), Wanted::Link(Box::new(WantedLink { source, settings })), name)
}

/// Only `[]` is an empty list. A key without a value is an error, because an empty list copies everything.
fn list<T, List: FromIterator<T>>(
    entry: &Node,
    key: &str,
    read: impl Fn(&Node) -> Result<T, Mistake>,
) -> Result<Option<List>, Mistake> {
    let Some(node) = entry.get(key) else { return Ok(None) };
    let elements = if let Content::List(elements) = &node.content { elements } else { node.one_or_many() };
    elements.iter().map(read).collect::<Result<_, _>>().map(Some)
}
