//! Which records of a topic the backups copy.
//!
//! | topic | by default | with `backup.enable=false` |
//! |---|---|---|
//! | tiered | its pointer, and the records after it | only its pointer; also with `remote.log.copy.disable` |
//! | compacted, or a repartition topic of Kafka Streams | all records | none |
//! | any other | all records; with `bucket.backup.all.topics=false`, only if it has `backup.enable=true` | none |

use weir_broker::cluster::administration::Administration;
use weir_config::broker_keys::broker_key;
use weir_config::effective::ConfigSource;
use weir_config::in_metadata::{is_repartition, layers, topic_config};
use weir_controller::image::{MetadataImage, ResourceConfigs};
use weir_controller::record::ConfigResourceType;
use weir_coordinator::{TRANSACTION_STATE, is_internal};
use weir_private::troubles::{Facts, Severity, Trouble};

use super::steps::Kind;

/// The most topics that `weir health` names.
const MAX_NAMED_TOPICS: usize = 10;

/// The rule for one backup. The driver's setting counts, so that all brokers agree.
#[derive(Clone, Copy)]
pub(super) struct Coverage<'a> {
    pub(super) image: &'a MetadataImage,
    /// `bucket.backup.all.topics`.
    pub(super) all_topics: bool,
}

impl<'a> Coverage<'a> {
    /// The rule by this node's settings. The default waits until an upgrade is final: brokers of the previous release would copy
    /// all topics in a form that is not continued.
    pub(super) fn of(node: &Administration, image: &'a MetadataImage) -> Self {
        Self { image, all_topics: all_topics_as_set(node, image).unwrap_or_else(|| image.has_undo()) }
    }

    /// The kind of a topic's partitions. The transactions' own state is left out: a restore aborts those that are open.
    pub(super) fn kind(self, topic: &str, is_compacted: bool) -> Kind {
        if self.image.is_tiered(topic) {
            return Kind::Tiered;
        }
        // Without its repartition topics, a restored Streams application would lose the records that were between two steps.
        let by_default = is_compacted || is_repartition(topic) || (self.all_topics && !is_internal(topic));
        if topic != TRANSACTION_STATE.name && flag(self.image, topic, "backup.enable").unwrap_or(by_default) {
            Kind::Whole
        } else {
            Kind::Unsaved
        }
    }

    /// The same for a topic with this node's defaults.
    pub(super) fn kind_at(self, node: &Administration, topic: &str) -> Kind {
        self.kind(topic, topic_config(node.id(), &node.settings, self.image, topic).log.cleanup.compact)
    }

    /// The users' topics whose records a restore would lack, wholly or after their last upload.
    pub(super) fn topics_without_copy(self, node: &Administration) -> Vec<String> {
        let lacks_copy = |topic: &str| match self.kind_at(node, topic) {
            Kind::Tiered => withholds_tail(self.image, topic),
            Kind::Whole => false,
            Kind::Unsaved => true,
        };
        let names = self.image.topics().map(|topic| &*topic.name).filter(|name| !is_internal(name) && lacks_copy(name));
        let mut names: Vec<_> = names.map(str::to_owned).collect();
        names.sort_unstable();
        names
    }
}

/// `bucket.backup.all.topics`, unless it has its default.
fn all_topics_as_set(node: &Administration, image: &MetadataImage) -> Option<bool> {
    let effective = layers(node.id(), &node.settings, image).broker_value(broker_key("bucket.backup.all.topics")?);
    Some(effective.value.filter(|_| effective.source != ConfigSource::Default)?.eq_ignore_ascii_case("true"))
}

/// Whether a tiered topic keeps the records after its pointer out of the bucket.
pub(super) fn withholds_tail(image: &MetadataImage, topic: &str) -> bool {
    flag(image, topic, "backup.enable") == Some(false) || flag(image, topic, "remote.log.copy.disable") == Some(true)
}

fn flag(image: &MetadataImage, topic: &str, key: &str) -> Option<bool> {
    flag_in(image.topic_configs(topic)?, key)
}

fn flag_in(configs: &ResourceConfigs, key: &str) -> Option<bool> {
    Some(configs.get(key)?.trim().eq_ignore_ascii_case("true"))
}

/// The note that names topics without a copy.
pub(super) fn note(topics: &[String]) -> Option<Trouble> {
    let named = topics.get(..MAX_NAMED_TOPICS).unwrap_or(topics).join(", ");
    let more = match topics.len().saturating_sub(MAX_NAMED_TOPICS) {
        0 => String::new(),
        count => format!(" and {count} more"),
    };
    (!topics.is_empty()).then(|| Trouble {
        facts: Facts::default(),
        severity: Severity::Note,
        what: format!("The backups have no copy of these topics: {named}{more}"),
        effect: "A restore brings them back without their records, except for those that tiering has uploaded."
            .to_owned(),
        next: "if you need their records, set backup.enable=true on them".to_owned(),
    })
}

/// The trouble of a broker without a bucket, in a cluster that asks for backups or has made some.
pub fn without_bucket(node: &Administration) -> Option<Trouble> {
    let image = node.image();
    // The settings of a link's copy are those of its source.
    let is_own = |topic: &str| image.topic_by_name(topic).is_some() && image.topic_link(topic).is_none();
    let mut configured = image.configured(ConfigResourceType::Topic);
    let is_asked_for = all_topics_as_set(node, &image) == Some(true)
        || configured.any(|(topic, configs)| flag_in(configs, "backup.enable") == Some(true) && is_own(topic));
    let (severity, cause) = match (is_asked_for, image.bucket().state().generation) {
        (true, _) => (Severity::Problem, "bucket.backup.all.topics or a topic's backup.enable requires backups"),
        (false, 0) => return None,
        (false, _) => (Severity::Note, "the cluster has had a bucket"),
    };
    Some(Trouble {
        facts: Facts::default(),
        severity,
        what: format!("This broker has no bucket.url, although {cause}"),
        effect: "The cluster makes no backup.".to_owned(),
        next: "set bucket.url on every broker".to_owned(),
    })
}
