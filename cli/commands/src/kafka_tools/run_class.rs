//! `kafka-run-class CLASS`: the classes behind the other scripts. Before Kafka 3.0, `kafka.tools.GetOffsetShell` had no
//! script of its own.

use weir_services::NewConsole;

use super::{
    Tool, ToolError, Words, acls, broker_api_versions, cluster, configs, console_consumer, console_producer,
    consumer_groups, features, get_offsets, metadata_quorum, server_start, storage, topics, transactions,
};
use crate::error::CommandError;
use crate::output;

/// Classes by their names without the package, which has changed from release to release.
const CLASSES: [(&str, Tool); 14] = [
    ("AclCommand", Tool::Plain(acls::main)),
    ("BrokerApiVersionsCommand", Tool::Plain(broker_api_versions::main)),
    ("ClusterTool", Tool::Plain(cluster::main)),
    ("ConfigCommand", Tool::Plain(configs::main)),
    ("ConsoleConsumer", Tool::Plain(console_consumer::main)),
    ("ConsoleProducer", Tool::Plain(console_producer::main)),
    ("ConsumerGroupCommand", Tool::Plain(consumer_groups::main)),
    ("FeatureCommand", Tool::Plain(features::main)),
    ("GetOffsetShell", Tool::Plain(get_offsets::main)),
    ("Kafka", Tool::Serving(server_start::main)),
    ("MetadataQuorumCommand", Tool::Plain(metadata_quorum::main)),
    ("StorageTool", Tool::Plain(storage::main)),
    ("TopicCommand", Tool::Plain(topics::main)),
    ("TransactionsCommand", Tool::Plain(transactions::main)),
];

pub(super) fn main(mut words: Words, new_console: NewConsole) -> Result<(), CommandError> {
    // The class stands for the name of its script.
    words.remove(0);
    let class = words.first().map(|word| word.to_string_lossy().into_owned()).unwrap_or_default();
    let name = class.rsplit('.').next().unwrap_or_default();
    match CLASSES.iter().find(|(known, _)| *known == name) {
        Some((_, tool)) => tool.run(words, new_console),
        None => {
            let known = CLASSES.map(|(known, _)| known).join(", ");
            let sentence = format!("kafka-run-class CLASS understands {known}, with or without their packages");
            if class == "--help" { output::print(&sentence) } else { Err(ToolError(sentence).into()) }
        }
    }
}
