//! The part of the image that holds links, and the origins of the topics that they have copied.

use std::sync::Arc;

use imbl::OrdMap;
use weir_protocol::ids::TopicId;

use super::{MetadataImage, ReplayError, Topic};
use crate::record::{Link, LinkRecord, LinkStage, MetadataRecord, TopicLink, TopicLinkRecord};

/// The feature whose level 1 allows the records of links. The first link finalizes it.
pub const LINK_VERSION_FEATURE: &str = "weir.link.version";

/// The most names in [`Link::deleted_topics`].
const MAX_DELETED_TOPICS: usize = 100_000;

/// All links. A topic's entry ends only with the topic.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Links {
    links: OrdMap<Arc<str>, Arc<Link>>,
    pub(super) topics: OrdMap<TopicId, Arc<TopicLink>>,
}

impl Links {
    /// Whether there is neither a link nor a topic that one has copied.
    pub fn is_unused(&self) -> bool {
        self.links.is_empty() && self.topics.is_empty()
    }

    /// A link by its name.
    pub fn get(&self, name: &str) -> Option<&Arc<Link>> {
        self.links.get(name)
    }

    /// Every link, by name.
    pub fn iter(&self) -> impl Iterator<Item = (&Arc<str>, &Arc<Link>)> {
        self.links.iter()
    }

    /// The origin of a topic, if a link has copied it.
    pub fn of_topic(&self, topic: TopicId) -> Option<&Arc<TopicLink>> {
        self.topics.get(&topic)
    }

    pub(super) fn apply(&mut self, LinkRecord { name, link }: &LinkRecord) {
        match link {
            Some(link) => self.links.insert(name.clone(), link.clone()),
            None => self.links.remove(name),
        };
    }

    /// Ends the entry of a deleted topic. Its link keeps the name if the copy had ended.
    pub(super) fn remove_topic(&mut self, id: TopicId, name: &Arc<str>) {
        let Some(origin) = self.topics.remove(&id).filter(|origin| origin.stage != LinkStage::Copying) else { return };
        if let Some(link) = self.links.get_mut(&origin.link)
            && link.id == origin.link_id
            && link.deleted_topics.len() < MAX_DELETED_TOPICS
        {
            Arc::make_mut(link).deleted_topics.insert(name.clone());
        }
    }

    /// The topics whose entry differs in `earlier`.
    pub(super) fn topics_changed_since<'a>(&'a self, earlier: &'a Self) -> impl Iterator<Item = TopicId> + 'a {
        self.topics.iter().filter(|(id, link)| earlier.topics.get(*id) != Some(link)).map(|(id, _)| *id)
    }

    pub(super) fn to_records(&self) -> impl Iterator<Item = MetadataRecord> {
        let links = self.iter().map(|(name, link)| LinkRecord { name: name.clone(), link: Some(link.clone()) }.into());
        links.chain(self.topics.iter().map(|(id, link)| TopicLinkRecord { topic_id: *id, link: link.clone() }.into()))
    }
}

impl MetadataImage {
    /// The links.
    pub fn links(&self) -> &Links {
        &self.links
    }

    /// The origin of the topic with this name, if a link has copied it.
    pub fn topic_link(&self, topic: &str) -> Option<&Arc<TopicLink>> {
        self.links.of_topic(self.topic_id(topic)?)
    }

    /// The topics of a link, in all stages.
    pub fn topics_of<'a>(&'a self, link: &'a Link) -> impl Iterator<Item = (&'a Arc<Topic>, &'a Arc<TopicLink>)> {
        let own = self.links.topics.iter().filter(|(_, it)| it.link_id == link.id);
        own.filter_map(|(id, it)| Some((self.topic(*id)?, it)))
    }

    pub(super) fn put_topic_link(&mut self, record: &TopicLinkRecord) -> Result<(), ReplayError> {
        let topic_id = record.topic_id;
        self.topic(topic_id).ok_or(ReplayError::UnknownTopic { record: "TopicLinkRecord", topic_id })?;
        if !record.link.is_promoted() {
            // After a drill, the start follows the source's again.
            self.undo.forget_starts(topic_id);
        }
        self.links.topics.insert(topic_id, record.link.clone());
        Ok(())
    }
}
