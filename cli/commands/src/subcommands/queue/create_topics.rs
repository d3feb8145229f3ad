//! The two topics of `weir queue create`. One that exists keeps its records, and gets the configs that are given.

use std::time::Duration;

use clap::Args;
use weir_admin::finding::counted;
use weir_admin::moves::Copies;
use weir_admin::text::quantity;
use weir_admin::text::shell::quoted;
use weir_client::{Admin, NewTopic};

use crate::admin::{queue_start, topic_lookup};
use crate::error::CommandError;
use crate::output;

#[derive(Debug, Args)]
pub(super) struct TopicOptions {
    /// How many partitions; by default the broker's num.partitions. One is enough for many consumers.
    #[arg(long, short, value_name = "N", value_parser = clap::value_parser!(i32).range(1..))]
    partitions: Option<i32>,
    /// How many replicas of each; by default the broker's default.replication.factor.
    #[arg(long, short, value_name = "N", alias = "replicas", value_parser = clap::value_parser!(i16).range(1..))]
    replication_factor: Option<i16>,
    /// How long the topic keeps finished records; by default as the broker says, usually 7d.
    #[arg(long, value_name = "DURATION", value_parser = quantity::duration)]
    retention: Option<Duration>,
    /// How long settled dead letters are kept; by default as the broker says.
    #[arg(long, value_name = "TIME", value_parser = quantity::duration, conflicts_with = "no_dead_letters")]
    dead_letter_retention: Option<Duration>,
}

impl TopicOptions {
    /// The topics to create.
    pub(super) async fn plan(
        &self,
        admin: &Admin,
        topic: &str,
        of_letters: Option<&str>,
    ) -> Result<Vec<NewTopic>, CommandError> {
        let new = |name: &str, partitions, retention: Option<Duration>| NewTopic {
            name: name.to_owned(),
            partitions,
            replication_factor: self.replication_factor,
            configs: Vec::from_iter(retention.map(|it| ("retention.ms".to_owned(), it.as_millis().to_string()))),
            assignments: Vec::new(),
        };
        let mut topics = vec![new(topic, self.partitions, self.retention)];
        if let Some(name) = of_letters {
            let mut letters = new(name, Some(1), self.dead_letter_retention);
            letters.configs.extend(queue_start::letter_configs(admin, topic, name).await);
            topics.push(letters);
        } else if self.dead_letter_retention.is_some() {
            let usage = "--dead-letter-retention needs dead letters: give --dead-letter-topic";
            return Err(CommandError::Usage(usage.to_owned()));
        }
        Ok(topics)
    }

    /// Tells of the options that had no effect, because the topic existed. Returns the number of its partitions.
    pub(super) async fn compare(&self, admin: &Admin, topic: &str) -> Result<usize, CommandError> {
        let found = topic_lookup::find(admin, topic).await?;
        let replicas = Copies::of(admin, &[&found]).await.replication_factor(topic, &found);
        let partitions = found.partitions;
        if let Some(wanted) = self.replication_factor.filter(|wanted| *wanted as usize != replicas) {
            output::remark(&format!("the topic keeps its {}, not {wanted}", counted(replicas, "replica")));
        }
        if let Some(wanted) = self.partitions.filter(|wanted| *wanted as usize != partitions.len()) {
            let kept = counted(partitions.len(), "partition");
            output::remark(&format!(
                "the topic keeps its {kept}, not {wanted}; `weir topic alter {} --partitions N` adds more",
                quoted(topic)
            ));
        }
        Ok(partitions.len())
    }
}
