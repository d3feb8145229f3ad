//! One change of a plan, and its text.

use std::fmt;

use weir_admin::access::quotas;
use weir_admin::text::quantity::readable_value_of_setting;
use weir_delivery::settings::Options;

use crate::declarative::item::{Actual, Item, Shape, Wanted, WantedDelivery};
use crate::declarative::links::WantedLink;

#[derive(Debug)]
pub(crate) struct Change {
    pub(crate) item: Item,
    pub(crate) action: Action,
    pub(crate) before: Option<Actual>,
    /// Sentences about the records that the change deletes or exposes.
    pub(crate) losses: Vec<String>,
    /// Whether the item is a new delivery that repeats the work of an undeclared one.
    pub(crate) is_repetition: bool,
    /// Whether the brokers keep what it takes away, for `weir undo`.
    pub(crate) is_undoable: bool,
}

#[derive(Debug, PartialEq)]
pub(crate) enum Action {
    Create(Wanted),
    /// For a topic, a subject or a link, it holds only the parts that change.
    Update(Wanted),
    Delete,
}

impl Change {
    pub(super) fn new(item: &Item, action: Action, before: Option<&Actual>) -> Self {
        let is_kept = matches!(item, Item::Topic(_) | Item::Credential(..) | Item::Acl(_) | Item::Quota(..));
        let is_undoable = is_kept && action == Action::Delete;
        Self {
            item: item.clone(),
            action,
            before: before.cloned(),
            losses: Vec::new(),
            is_repetition: false,
            is_undoable,
        }
    }

    pub(crate) fn verb(&self) -> &'static str {
        match self.action {
            Action::Create(_) => "create",
            Action::Update(_) => "update",
            Action::Delete => "delete",
        }
    }

    pub(crate) fn wanted(&self) -> Option<&Wanted> {
        match &self.action {
            Action::Create(wanted) | Action::Update(wanted) => Some(wanted),
            Action::Delete => None,
        }
    }

    /// Whether its losses, if it has some, are deleted records or rows, or the end of their protection.
    pub(crate) fn may_delete_data(&self) -> bool {
        match self.wanted() {
            Some(Wanted::Delivery(delivery)) => delivery.options.row_loss(&self.former_options()).is_some(),
            _ => matches!(self.item, Item::Setting(..)),
        }
    }

    /// The key and the new value, if the item is a setting.
    pub(crate) fn setting(&self) -> Option<(String, Option<String>)> {
        match (&self.item, self.wanted()) {
            (Item::Setting(_, key), Some(Wanted::Setting(value))) => Some((key.clone(), Some(value.clone()))),
            (Item::Setting(_, key), _) => Some((key.clone(), None)),
            _ => None,
        }
    }

    /// The former and the new values in words; empty if there are none to show.
    pub(crate) fn detail(&self) -> String {
        let key = match &self.item {
            Item::Setting(_, key) | Item::Quota(_, key) => key.as_str(),
            _ => "",
        };
        let before = match &self.before {
            Some(Actual::Setting(Some(value))) => Some(readable_value_of_setting(key, value)),
            Some(Actual::Quota(value)) => Some(quotas::readable(key, *value)),
            _ => None,
        };
        let after = match self.wanted() {
            Some(Wanted::Delivery(delivery)) => Some(self.options_in_words(delivery)),
            Some(Wanted::Schema(subject)) => {
                let version = subject.definition.as_ref().map(|it| format!("new {} version", it.type_name()));
                let level = subject.level.as_ref().map(|level| format!("compatibility {level}"));
                Some(Vec::from_iter(level.into_iter().chain(version)).join(", "))
            }
            Some(Wanted::Link(link)) => Some(self.link_in_words(link)),
            Some(Wanted::Topic(shape)) => Some(self.shape_in_words(*shape)),
            Some(Wanted::Setting(value)) => Some(readable_value_of_setting(key, value)),
            Some(Wanted::Quota(value)) => Some(quotas::readable(key, *value)),
            _ => None,
        };
        Vec::from_iter(before.into_iter().chain(after)).join(" -> ")
    }

    /// The options of a delivery before the change.
    pub(crate) fn former_options(&self) -> Options {
        match &self.before {
            Some(Actual::Delivery(delivery)) => delivery.options.clone(),
            _ => Options::default(),
        }
    }

    fn options_in_words(&self, delivery: &WantedDelivery) -> String {
        let shown = delivery.options.shown();
        let former = self.former_options();
        let line = |options: &Options, name: &str| {
            options.0.get(name).map(|values| values.join(" ")).filter(|it| !it.is_empty() && !it.contains('\n'))
        };
        let in_words = |name: &str| match (line(&former, name), line(&shown, name)) {
            (Some(old), Some(new)) => format!("{name} {old} -> {new}"),
            (None, Some(new)) => format!("{name} {new}"),
            _ if !shown.has(name) && !delivery.secrets.contains_key(name) => format!("no {name}"),
            _ => name.to_owned(),
        };
        Vec::from_iter(delivery.differences(&former).into_iter().map(in_words)).join(", ")
    }

    fn link_in_words(&self, link: &WantedLink) -> String {
        let parts = |link: &WantedLink| {
            Vec::from_iter(link.values().chain(link.lists().map(|(key, list)| (key, format!("[{}]", list.join(", "))))))
        };
        let former = match &self.before {
            Some(Actual::Link(present)) => parts(&WantedLink::of(present)),
            _ => Vec::new(),
        };
        // The cluster does not know the name of the former file.
        let in_words = |(key, new): (&str, String)| match former.iter().find(|it| it.0 == key && key != "commandConfig")
        {
            Some((_, old)) if *old != new => format!("{key} {old} -> {new}"),
            _ => format!("{key} {new}"),
        };
        Vec::from_iter(parts(link).into_iter().map(in_words)).join(", ")
    }

    fn shape_in_words(&self, shape: Shape) -> String {
        let partitions = shape.partitions.map(|count| match &self.before {
            Some(Actual::Topic(topic)) => format!("partitions {} -> {count}", topic.partitions),
            _ => format!("partitions {count}"),
        });
        let factor = shape.replication_factor.map(|factor| match &self.before {
            Some(Actual::Topic(topic)) if topic.is_changing => format!("finish replication factor {factor}"),
            Some(Actual::Topic(topic)) => format!("replication factor {} -> {factor}", topic.replication_factor),
            _ => format!("replication factor {factor}"),
        });
        Vec::from_iter(partitions.into_iter().chain(factor)).join(", ")
    }
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let detail = self.detail();
        write!(f, "{} {}{}{detail}", self.verb(), self.item, if detail.is_empty() { "" } else { ": " })?;
        self.losses.iter().try_for_each(|loss| write!(f, "\n  {loss}"))
    }
}
