//! The first unfinished record of a group in each of its queues at this broker, for the console.

use weir_controller::image::MetadataImage;
use weir_coordinator::share;
use weir_private::groups::{Blocker, Wait};

use super::Queues;

impl Queues {
    /// Loads no queue: one that is not in memory has no members, and so no locks.
    pub fn blockers(&self, image: &MetadataImage, group: &str) -> Vec<Blocker> {
        let members = self.sessions.members_of(group);
        let blockers = self.table.of_group(group).into_iter().filter_map(|queue| {
            let found = queue.with_core(|core, now| core.blocker(now)).ok()???;
            let (topic, index) = queue.partition.key();
            let wait = match found.wait {
                share::Wait::Fetch => Wait::Fetch,
                share::Wait::Verdict(holder, left_ms) => {
                    Wait::Verdict { member: members.get(&holder).cloned(), left_ms }
                }
                share::Wait::Delay(left_ms) => Wait::Delay { left_ms },
                share::Wait::DeadLetter => Wait::DeadLetter,
            };
            let topic = image.topic(topic)?.name.to_string();
            Some(Blocker {
                topic,
                partition: index.get(),
                offset: found.offset.get(),
                deliveries: found.deliveries,
                wait,
            })
        });
        blockers.collect()
    }
}
