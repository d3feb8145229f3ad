//! Publishers are called for every change, in order, before the request for it is answered.

use std::sync::{Arc, Barrier};

use futures_util::FutureExt;
use parking_lot::Mutex;
use weir_controller::image::{MetadataDelta, MetadataImage};
use weir_quorum::MetadataPublisher;

use crate::cluster::{Cluster, create};

/// Records the topics of each delta, and whether the image that came with it has them.
#[derive(Clone, Default)]
struct Notes(Arc<Mutex<Vec<Vec<String>>>>);

impl MetadataPublisher for Notes {
    fn on_delta(&self, delta: &MetadataDelta, image: &Arc<MetadataImage>) {
        let mut names = delta.topics.values().map(|topic| topic.name.to_string()).collect::<Vec<_>>();
        names.sort();
        for name in &names {
            assert!(image.topic_by_name(name).is_some());
        }
        self.0.lock().push(names);
    }
}

#[test]
fn a_submission_is_answered_after_every_publisher_heard() {
    let cluster = Cluster::new();
    let notes = [Notes::default(), Notes::default()];
    for publisher in &notes {
        cluster.controller.subscribe(Box::new(publisher.clone()));
    }
    for topic in ["a", "b", "c"] {
        cluster.create(topic);
        for publisher in &notes {
            assert_eq!(publisher.0.lock().last(), Some(&vec![topic.to_string()]));
        }
    }
}

/// Meets the test twice in each delta that has topics.
struct Slow(Arc<Barrier>);

impl MetadataPublisher for Slow {
    fn on_delta(&self, delta: &MetadataDelta, _: &Arc<MetadataImage>) {
        if !delta.topics.is_empty() {
            self.0.wait();
            self.0.wait();
        }
    }
}

#[test]
fn a_change_counts_as_applied_only_after_every_publisher_heard() {
    let (cluster, meeting) = (Cluster::new(), Arc::new(Barrier::new(2)));
    cluster.controller.subscribe(Box::new(Slow(meeting.clone())));
    std::thread::scope(|scope| {
        scope.spawn(|| cluster.create("slow"));
        meeting.wait();
        let mut applied = cluster.controller.until_applied(cluster.controller.image().applied().unwrap().offset);
        let too_early = (&mut applied).now_or_never();
        meeting.wait();
        assert!(too_early.is_none());
        cluster.runtime.block_on(applied).unwrap();
    });
}

#[test]
fn a_late_subscriber_is_told_the_image_as_it_is_and_then_every_change_once() {
    let cluster = Cluster::new();
    cluster.create("early");
    let notes = Notes::default();
    cluster.runtime.block_on(async {
        let pending =
            (0..100).map(|topic| tokio::spawn(cluster.controller.submit(create(&format!("t-{topic}"), 1).into())));
        let pending = pending.collect::<Vec<_>>();
        tokio::task::yield_now().await;
        cluster.controller.subscribe(Box::new(notes.clone()));
        for answer in pending {
            answer.await.unwrap().unwrap();
        }
    });
    let heard = notes.0.lock();
    assert!(heard[0].contains(&"early".to_string()));
    let mut all = heard.iter().flatten().collect::<Vec<_>>();
    all.sort();
    let count = all.len();
    all.dedup();
    assert_eq!((all.len(), count), (101, 101));
}
