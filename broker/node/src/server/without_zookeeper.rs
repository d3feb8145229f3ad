//! The start of a broker whose settings name ZooKeeper and no controllers: it is a cluster by itself.
//!
//! A container that is one of several brokers is refused at its first start, before clients write to separate clusters.
//! A node that has data starts, so that its records stay within reach. So does one outside a container: people try a
//! file of their cluster on one machine. Each says that it is alone, in its log and to `weir health`.

use weir_broker::process::troubles::Troubles;
use weir_config::BrokerConfig;
use weir_private::troubles::{Facts, Severity, Trouble};

use super::StartError;
use super::data_dirs::holds_data;

/// Refuses the start, or notes that the node is alone.
pub(crate) fn check(config: &BrokerConfig, troubles: &Troubles) -> Result<(), StartError> {
    let Some(settings) = config.settings.zookeeper() else { return Ok(()) };
    let (named_by, signs) = (&settings.named_by, settings.signs_of_others.join(", "));
    let is_new = !config.directories().iter().any(|dir| holds_data(dir));
    if settings.is_in_container && is_new && !signs.is_empty() {
        return Err(StartError::OneOfSeveralBrokers { named_by: named_by.clone(), signs });
    }
    let hint =
        if signs.is_empty() { String::new() } else { format!(" These settings suggest that there are some: {signs}.") };
    let trouble = Trouble {
        facts: Facts::default(),
        severity: Severity::Note,
        what: format!("this node is a cluster by itself: Weir has no ZooKeeper, and {named_by} has no effect"),
        effect: format!(
            "Other brokers that name the same ZooKeeper are other clusters, with topics of their own.{hint}"
        ),
        next: format!("remove {named_by} if this is the only broker; several brokers need controller.quorum.voters"),
    };
    troubles.raise("zookeeper", trouble);
    Ok(())
}
