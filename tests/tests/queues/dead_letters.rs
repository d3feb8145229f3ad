//! Dead letters whose topic takes none, and those that are too many or too large for one batch.

use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use weir_protocol::clock::now_ms;
use weir_protocol::compression::Codec;
use weir_protocol::records::Record;
use weir_protocol::share::AcknowledgeType::{Reject, Release};
use weir_protocol::share::dead_letter;

use super::JOBS;
use super::member::{Member, counts};
use super::site::Site;

pub(super) const CONSENT: &str = "errors.deadletterqueue.group.enable=true";
pub(super) const TOPIC_KEY: &str = "errors.deadletterqueue.topic.name";

fn header<'a>(letter: &'a Record, name: &str) -> Option<&'a str> {
    let (_, value) = letter.headers.iter().find(|(key, _)| key == name)?;
    str::from_utf8(value.as_ref()?).ok()
}

/// The offsets of the records that these letters stand for.
pub(super) fn offsets(letters: &[Record]) -> Vec<i64> {
    letters.iter().filter_map(|letter| header(letter, dead_letter::OFFSET)?.parse().ok()).collect()
}

#[test]
fn records_wait_while_their_topic_takes_no_letters_and_health_tells_why() {
    let site = Site::start(1, &[]);
    let source = "dlq.source";
    site.weir(&format!("topic create {source} -c {CONSENT}"));
    site.weir(&format!("topic create plain -c {CONSENT}"));
    site.weir(&format!("topic create dlq.full -c {CONSENT} -c max.message.bytes=100"));
    site.weir("topic create dlq.closed");
    site.produce(source, 0, Codec::None, [("", Vec::new()), ("", Vec::new())]);
    // The group, its topic, the words of `weir health`, the command that mends it, and the topic after that.
    let redirect = |group| format!("config set group {group} {TOPIC_KEY}=dlq.missing");
    let cases = [
        ("a", "dlq.missing", "there is no topic", format!("topic create dlq.missing -c {CONSENT}"), "dlq.missing"),
        ("b", "dlq.full", "MESSAGE_TOO_LARGE", "config unset topic dlq.full max.message.bytes".into(), "dlq.full"),
        ("c", "dlq.closed", "lacks", format!("config set topic dlq.closed {CONSENT}"), "dlq.closed"),
        ("d", source, "itself reads", redirect("d"), "dlq.missing"),
        ("e", "plain", "must begin with", redirect("e"), "dlq.missing"),
    ];
    for (group, topic, ..) in &cases {
        site.weir(&format!("config set group {group} {TOPIC_KEY}={topic}"));
        site.start_at(group, source, &[0]);
        let mut member = Member::of(&site, group, source, "a");
        member.take(1);
        member.judge(0..1, Reject);
        assert_eq!(member.take(1), [(1, 1)], "other records are delivered");
    }
    site.until_metric("weir_queue_dying_records", 5.0);
    for (group, _, words, mend, topic) in &cases {
        let is_told = |line: &str| line.contains(&format!("share group {group:?}")) && line.contains(words);
        site.until(words, || Ok(site.run("health").0.lines().any(is_told)));
        site.weir(mend);
        let is_letter = |it: &Record| header(it, dead_letter::GROUP) == Some(group);
        site.until("a letter", || Ok(site.records(topic)?.iter().any(is_letter)));
    }
    site.until_metric("weir_queue_dying_records", 0.0);
    assert!(!site.run("health").0.contains("dead letters"));
    assert_eq!([source, "plain"].map(|topic| site.records(topic).unwrap().len()), [2, 0]);
}

#[test]
fn a_new_leader_writes_the_letters_that_were_left_although_no_member_comes() {
    let site = Site::start(3, &[]);
    site.weir(&format!("config set group jobs {TOPIC_KEY}=dlq.jobs"));
    site.create_jobs(1, "");
    let coordinator = site.wait_for("a coordinator", || {
        Ok(site.cluster.watch().partitions("__consumer_offsets")?.first().map(|it| it.leader).filter(|id| *id > 0))
    });
    site.lead_at(coordinator);
    site.fill(0, 1);
    let mut member = Member::new(&site, "a");
    member.take(1);
    member.judge(0..1, Reject);
    site.lead_at(coordinator % 3 + 1);
    site.weir(&format!("topic create dlq.jobs -c {CONSENT}"));
    assert_eq!(header(&site.await_records("dlq.jobs", 1)[0], dead_letter::OFFSET), Some("0"));
}

/// KAFKA-20771, KAFKA-20723.
#[test]
fn letters_are_split_into_batches_that_fit_and_a_record_that_fits_none_even_if_compressed_is_omitted() {
    const LIMIT_BYTES: usize = 500_000;
    let site = Site::start(1, &[]);
    site.weir(&format!("topic create dlq.jobs -c {CONSENT} -c max.message.bytes={LIMIT_BYTES}"));
    site.weir(&format!("config set group jobs {TOPIC_KEY}=dlq.jobs errors.deadletterqueue.copy.record.enable=true"));
    site.create_jobs(1, "");
    // One batch, which unpacks to 30 times the limit.
    let mut values = vec![vec![7; 150_000]; 100];
    values[20] = vec![7; 3 * LIMIT_BYTES];
    values[50] = vec![0; LIMIT_BYTES];
    StdRng::seed_from_u64(1).fill_bytes(&mut values[50]);
    let sizes: Vec<_> = values.iter().map(Vec::len).collect();
    site.produce(JOBS, 0, Codec::Zstd, values.into_iter().map(|value| ("key", value)));
    let mut member = Member::new(&site, "a");
    member.take(100);
    member.judge(0..100, Reject);
    site.until_metric("weir_group_lag_records", 0.0);
    let letters = site.await_records("dlq.jobs", 100);
    assert_eq!(offsets(&letters), Vec::from_iter(0..100));
    for (letter, size) in letters.iter().zip(sizes) {
        let found = (letter.value.as_ref().map(|value| value.len()), header(letter, "trace"));
        let is_omitted = header(letter, dead_letter::OMITTED).is_some();
        assert_eq!(
            (found, is_omitted),
            if size == LIMIT_BYTES { ((None, None), true) } else { ((Some(size), Some("17")), false) }
        );
    }
}

#[test]
fn leaders_hand_out_the_last_deliveries_of_suspects_in_turns() {
    let site = Site::start(2, &[]);
    site.weir("config set group jobs share.delivery.count.limit=3");
    site.create_jobs(2, "-r 1");
    site.fill(0, 1);
    let mut member = Member::new(&site, "a");
    for _ in 0..2 {
        member.take(1);
        member.judge(0..1, Release);
    }
    // A round of two leaders takes 4 s, and each has one second of it. This is the second of neither.
    let asked_ms = site.wait_for("a gap", || Ok(Some(now_ms()).filter(|ms| (1_000..1_500).contains(&(ms % 2_000)))));
    let turn_ms = asked_ms / 2_000 * 2_000 + 2_000;
    assert_eq!(counts(&member.call(|it| it.request(9).with_share_acquire_mode(0))), [(0, 3)]);
    assert!(now_ms() >= turn_ms);
}
