//! The topology of a streams group.
//!
//! ```text
//! epoch i32  [subtopology]  tags
//! subtopology: id string  sources [string]  regex [string]  changelogs [topic]  repartition_sinks [string]
//!              repartition_sources [topic]  copartition_groups [sources [i16]  regex [i16]  repartition_sources [i16]  tags]  tags
//! topic:       name string  partitions i32  replication_factor i16  configs pairs  tags
//! ```

use std::collections::BTreeMap;
use std::sync::Arc;

use weir_protocol::codec::{ReadError, Reader, Writer};
use weir_protocol::messages::streams_group_heartbeat_request::{
    CopartitionGroup, KeyValue, Subtopology, TopicInfo, Topology as WireTopology,
};
use weir_protocol::messages::{StrBytes, TopicName};
use weir_protocol::ordered::Ordered;

use super::{put_pairs, put_topics, read_pairs, read_strings, read_topics};
use crate::group::record::epochs::{Value, put_names};

/// The subtopologies of an application, and their topics.
#[derive(Debug)]
pub struct Topology {
    told: WireTopology,
    /// Every named topic, with the id of the subtopology that reads it.
    topics: BTreeMap<StrBytes, Option<StrBytes>>,
}

/// The source, repartition and changelog topics of a subtopology.
pub fn named_topics(subtopology: &Subtopology) -> impl Iterator<Item = &StrBytes> {
    let internal = subtopology.repartition_source_topics.iter().chain(&subtopology.state_changelog_topics);
    let plain = subtopology.source_topics.iter().chain(&subtopology.repartition_sink_topics);
    plain.chain(internal.map(|topic| &topic.name)).map(|name| &name.0)
}

impl Topology {
    /// A copy of a request's topology, in which the order of the subtopologies does not count. `None` if its record would have
    /// more than `max_bytes`.
    pub(crate) fn new(told: &WireTopology, max_bytes: usize) -> Option<Self> {
        let mut out = Writer::flexible(Vec::new());
        put_topology(&mut out, told);
        let bytes = Some(out.written()).filter(|bytes| bytes.len() <= max_bytes)?;
        Self::decode(&mut Reader::flexible(bytes)).ok()
    }

    fn decode(reader: &mut Reader<'_>) -> Result<Self, ReadError> {
        let mut told = WireTopology::default()
            .with_epoch(reader.i32()?)
            .with_subtopologies(reader.array_or_empty(read_subtopology)?);
        reader.skip_tags()?;
        told.subtopologies.sort_by(|a, b| a.subtopology_id.cmp(&b.subtopology_id));
        let mut topics = told.subtopologies.iter().flat_map(named_topics).map(|it| (it.clone(), None)).into_map();
        for subtopology in &told.subtopologies {
            topics.extend(inputs(subtopology).map(|name| (name.clone(), Some(subtopology.subtopology_id.clone()))));
        }
        Ok(Self { told, topics })
    }

    pub(crate) fn epoch(&self) -> i32 {
        self.told.epoch
    }

    /// The subtopologies, by id.
    pub(crate) fn subtopologies(&self) -> &[Subtopology] {
        &self.told.subtopologies
    }

    pub(crate) fn subtopology(&self, id: &StrBytes) -> Option<&Subtopology> {
        let place = self.subtopologies().binary_search_by(|it| it.subtopology_id.cmp(id)).ok()?;
        self.subtopologies().get(place)
    }

    pub(crate) fn topics(&self) -> impl Iterator<Item = &StrBytes> {
        self.topics.keys()
    }

    /// The topics that a subtopology reads.
    pub(crate) fn inputs_of(&self, id: &StrBytes) -> impl Iterator<Item = &StrBytes> + use<'_> {
        self.subtopology(id).into_iter().flat_map(inputs)
    }

    /// The id of the subtopology that reads a topic.
    pub(crate) fn reader_of(&self, topic: &str) -> Option<&StrBytes> {
        self.topics.get(topic.as_bytes())?.as_ref()
    }
}

fn inputs(subtopology: &Subtopology) -> impl Iterator<Item = &StrBytes> {
    let repartitions = subtopology.repartition_source_topics.iter().map(|topic| &topic.name);
    subtopology.source_topics.iter().chain(repartitions).map(|name| &name.0)
}

impl PartialEq for Topology {
    fn eq(&self, other: &Self) -> bool {
        self.told == other.told
    }
}

impl Eq for Topology {}

impl Value for Arc<Topology> {
    const NAME: &'static str = "StreamsGroupTopologyValue";

    fn put(&self, out: &mut Writer) {
        put_topology(out, &self.told);
    }

    fn read(reader: &mut Reader<'_>) -> Result<Self, ReadError> {
        Topology::decode(reader).map(Arc::new)
    }
}

fn put_topology(out: &mut Writer, topology: &WireTopology) {
    out.i32(topology.epoch);
    out.array(&topology.subtopologies, |out, subtopology| {
        out.string(&subtopology.subtopology_id);
        put_topics(out, &subtopology.source_topics);
        put_names(out, &subtopology.source_topic_regex);
        out.array(&subtopology.state_changelog_topics, put_topic);
        put_topics(out, &subtopology.repartition_sink_topics);
        out.array(&subtopology.repartition_source_topics, put_topic);
        out.array(&subtopology.copartition_groups, |out, group| {
            for places in [&group.source_topics, &group.source_topic_regex, &group.repartition_source_topics] {
                out.array(places.iter().copied(), Writer::i16);
            }
            out.no_tags();
        });
        out.no_tags();
    });
    out.no_tags();
}

fn put_topic(out: &mut Writer, topic: &TopicInfo) {
    out.string(&topic.name);
    out.i32(topic.partitions);
    out.i16(topic.replication_factor);
    put_pairs(out, topic.topic_configs.iter().map(|config| (&config.key, &config.value)));
    out.no_tags();
}

fn read_subtopology(reader: &mut Reader<'_>) -> Result<Subtopology, ReadError> {
    let subtopology = Subtopology::default()
        .with_subtopology_id(reader.str_bytes("Subtopology.subtopologyId")?)
        .with_source_topics(read_topics(reader)?)
        .with_source_topic_regex(read_strings(reader)?)
        .with_state_changelog_topics(reader.array_or_empty(read_topic)?)
        .with_repartition_sink_topics(read_topics(reader)?)
        .with_repartition_source_topics(reader.array_or_empty(read_topic)?)
        .with_copartition_groups(reader.array_or_empty(read_copartition_group)?);
    reader.skip_tags().map(|()| subtopology)
}

fn read_topic(reader: &mut Reader<'_>) -> Result<TopicInfo, ReadError> {
    let config = |(key, value)| KeyValue::default().with_key(key).with_value(value);
    let topic = TopicInfo::default()
        .with_name(TopicName(reader.str_bytes("TopicInfo.name")?))
        .with_partitions(reader.i32()?)
        .with_replication_factor(reader.i16()?)
        .with_topic_configs(read_pairs(reader)?.into_iter().map(config).collect());
    reader.skip_tags().map(|()| topic)
}

fn read_copartition_group(reader: &mut Reader<'_>) -> Result<CopartitionGroup, ReadError> {
    let group = CopartitionGroup::default()
        .with_source_topics(reader.array_or_empty(Reader::i16)?)
        .with_source_topic_regex(reader.array_or_empty(Reader::i16)?)
        .with_repartition_source_topics(reader.array_or_empty(Reader::i16)?);
    reader.skip_tags().map(|()| group)
}
