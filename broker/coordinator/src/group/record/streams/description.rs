//! The description of a topology for people (KIP-1331). It is kept as bytes, because only StreamsGroupDescribe reads it.
//!
//! ```text
//! topology_epoch i32  graph bytes  tags
//! graph: subtopologies [id string  [node]]  global_stores [source node  processor node]
//! node:  name string  type i8  source_topics [string]  sink_topic string?  stores [string]  successors [string]
//! ```

use bytes::Bytes;
use weir_protocol::codec::{ReadError, Reader, Writer};
use weir_protocol::messages::streams_group_describe_response::{
    TopologyDescription, TopologyDescriptionGlobalStore, TopologyDescriptionNode, TopologyDescriptionSubtopology,
};
use weir_protocol::messages::{TopicName, streams_group_topology_description_update_request as told};

use super::{put_topics, read_strings, read_topics};
use crate::group::record::epochs::{Value, put_names};

/// The processors of a topology and their connections.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Description {
    pub(crate) topology_epoch: i32,
    graph: Bytes,
}

impl Description {
    /// A copy of a request's description; `None` if it has more than `max_bytes`.
    pub(crate) fn new(topology_epoch: i32, told: &told::TopologyDescription, max_bytes: usize) -> Option<Self> {
        let mut out = Writer::flexible(Vec::new());
        out.array(&told.subtopologies, |out, subtopology| {
            out.string(&subtopology.subtopology_id);
            out.array(&subtopology.nodes, put_node);
        });
        out.array(&told.global_stores, |out, store| {
            put_node(out, &store.source);
            put_node(out, &store.processor);
        });
        (out.written().len() <= max_bytes).then(|| Self { topology_epoch, graph: out.freeze() })
    }

    /// The description for StreamsGroupDescribe.
    pub(crate) fn described(&self) -> Result<TopologyDescription, ReadError> {
        let mut reader = Reader::flexible(&self.graph);
        let subtopologies = reader.array_or_empty(|reader| {
            let (id, nodes) = (reader.str_bytes("subtopologyId")?, reader.array_or_empty(read_node)?);
            Ok(TopologyDescriptionSubtopology::default().with_subtopology_id(id).with_nodes(nodes))
        })?;
        let global_stores = reader.array_or_empty(|reader| {
            let (source, processor) = (read_node(reader)?, read_node(reader)?);
            Ok(TopologyDescriptionGlobalStore::default().with_source(source).with_processor(processor))
        })?;
        Ok(TopologyDescription::default().with_subtopologies(subtopologies).with_global_stores(global_stores))
    }
}

impl Value for Description {
    const NAME: &'static str = "StreamsGroupDescriptionValue";

    fn put(&self, out: &mut Writer) {
        out.i32(self.topology_epoch);
        out.bytes(&self.graph);
        out.no_tags();
    }

    fn read(reader: &mut Reader<'_>) -> Result<Self, ReadError> {
        let value = Self { topology_epoch: reader.i32()?, graph: Bytes::copy_from_slice(reader.bytes("graph")?) };
        reader.skip_tags().map(|()| value)
    }
}

fn put_node(out: &mut Writer, node: &told::TopologyDescriptionNode) {
    out.string(&node.name);
    out.i8(node.node_type);
    put_topics(out, &node.source_topics);
    out.nullable_string(node.sink_topic.as_ref().map(|name| name.as_str()));
    put_names(out, &node.stores);
    put_names(out, &node.successors);
}

fn read_node(reader: &mut Reader<'_>) -> Result<TopologyDescriptionNode, ReadError> {
    Ok(TopologyDescriptionNode::default()
        .with_name(reader.str_bytes("Node.name")?)
        .with_node_type(reader.i8()?)
        .with_source_topics(read_topics(reader)?)
        .with_sink_topic(reader.nullable_str_bytes("Node.sinkTopic")?.map(TopicName))
        .with_stores(read_strings(reader)?)
        .with_successors(read_strings(reader)?))
}
