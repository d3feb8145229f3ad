use super::Decision::{AnswerNow, WaitUntil};
use super::*;

const MIN_BYTES: usize = 10;
const MAX_WAIT: Duration = Duration::from_millis(300);

fn ms(count: u64) -> Duration {
    Duration::from_millis(count)
}

fn consumer() -> Terms {
    Terms { is_follower: false, min_bytes: MIN_BYTES, max_wait: MAX_WAIT, arrived_at: Instant::now() }
}

fn follower() -> Terms {
    Terms { is_follower: true, ..consumer() }
}

fn bytes(bytes: usize) -> Findings {
    Findings { bytes, ..Findings::default() }
}

fn news(news: News) -> Findings {
    Findings { news, ..Findings::default() }
}

fn awaiting_bucket(bytes: usize) -> Findings {
    Findings { bytes, awaits_bucket: true, ..Findings::default() }
}

fn first(findings: &Findings) -> FirstRead<'_> {
    FirstRead { findings, has_partitions: true, waits_for_presence: false, rest_ends: None }
}

/// Decides about a first read that has no reason to look up the wait for the bucket.
fn decide(terms: Terms, read: FirstRead<'_>) -> Decision {
    terms.on_first_read(read, || panic!("the wait for the bucket was looked up"))
}

/// A wait, and its start.
fn waiting() -> (Wait, Instant) {
    let start = Instant::now();
    (Wait::new(MIN_BYTES, start + MAX_WAIT), start)
}

#[test]
fn a_request_waits_until_it_has_min_bytes() {
    let terms = consumer();
    assert_eq!(decide(terms, first(&bytes(MIN_BYTES - 1))), WaitUntil(terms.arrived_at + MAX_WAIT));
    assert_eq!(decide(terms, first(&bytes(MIN_BYTES))), AnswerNow);

    let (mut wait, start) = waiting();
    assert_eq!(wait.on_read(start, &bytes(MIN_BYTES - 1)), WaitUntil(start + MAX_WAIT));
    assert_eq!(wait.on_read(start, &bytes(MIN_BYTES)), AnswerNow);
}

#[test]
fn an_urgent_read_is_sent_without_records() {
    for urgency in [Urgency::MoreRecords, Urgency::NotRead, Urgency::OverLimit, Urgency::RollCall] {
        let findings = Findings { urgency: Some(urgency), ..awaiting_bucket(0) };
        let (mut wait, start) = waiting();
        assert_eq!(decide(consumer(), first(&findings)), AnswerNow, "{urgency:?}");
        assert_eq!(wait.on_read(start, &findings), AnswerNow, "{urgency:?}");
    }
}

#[test]
fn a_request_without_time_or_without_partitions_does_not_wait() {
    assert_eq!(decide(Terms { max_wait: Duration::ZERO, ..consumer() }, first(&bytes(0))), AnswerNow);
    assert_eq!(decide(consumer(), FirstRead { has_partitions: false, ..first(&bytes(0)) }), AnswerNow);
}

#[test]
fn errors_for_lack_of_presence_are_sent_only_if_the_request_may_not_wait() {
    let terms = consumer();
    let errors = Findings { urgency: Some(Urgency::NotRead), ..Findings::default() };
    let read = FirstRead { waits_for_presence: true, ..first(&errors) };
    assert_eq!(decide(terms, read), WaitUntil(terms.arrived_at + MAX_WAIT));
    assert_eq!(decide(Terms { max_wait: Duration::ZERO, ..terms }, read), AnswerNow);
}

#[test]
fn a_request_that_awaits_the_bucket_needs_a_record() {
    assert!(bytes(0).is_enough(0));
    assert!(!awaiting_bucket(0).is_enough(0));
    assert!(awaiting_bucket(1).is_enough(0));
}

#[test]
fn the_bucket_lengthens_the_wait_only_of_a_request_without_records() {
    let terms = consumer();
    let deadline =
        |max_wait, bucket_wait| Terms { max_wait, ..terms }.on_first_read(first(&awaiting_bucket(0)), || bucket_wait);
    assert_eq!(deadline(Duration::ZERO, Some(ms(200))), WaitUntil(terms.arrived_at + ms(200)));
    assert_eq!(deadline(MAX_WAIT, Some(ms(200))), WaitUntil(terms.arrived_at + MAX_WAIT));
    assert_eq!(deadline(Duration::ZERO, None), AnswerNow);
    assert_eq!(decide(terms, first(&awaiting_bucket(1))), WaitUntil(terms.arrived_at + MAX_WAIT));
}

#[test]
fn unconfirmed_partitions_of_a_follower_rest_no_longer_than_it_waits() {
    assert_eq!(follower().max_rest(0), MAX_WAIT);
    assert_eq!(Terms { max_wait: MAX_REST * 2, ..follower() }.max_rest(0), MAX_REST);
    assert_eq!(consumer().max_rest(0), MAX_REST);
}

#[test]
fn a_confirmed_session_rests_by_its_size_and_is_still_answered_after_each_wait() {
    let (terms, nothing) = (follower(), bytes(0));
    assert_eq!([1, 1_000, usize::MAX].map(|count| terms.max_rest(count)), [MAX_WAIT, ms(10_000), ms(30_000)]);
    let read = FirstRead { rest_ends: Some(terms.arrived_at + ms(10_000)), ..first(&nothing) };
    assert_eq!(decide(terms, read), WaitUntil(terms.arrived_at + MAX_WAIT));
}

#[test]
fn the_end_of_the_rest_is_the_deadline_only_of_a_follower() {
    let terms = consumer();
    let rest_ends = terms.arrived_at + ms(20);
    let nothing = bytes(0);
    let read = FirstRead { rest_ends: Some(rest_ends), ..first(&nothing) };
    assert_eq!(decide(follower(), read), WaitUntil(rest_ends));
    assert_eq!(decide(terms, read), WaitUntil(terms.arrived_at + MAX_WAIT));
}

#[test]
fn news_is_sent_after_a_delay_that_further_reads_do_not_lengthen() {
    let terms = follower();
    assert_eq!(decide(terms, first(&news(News::Ready))), WaitUntil(terms.arrived_at + MAX_WAIT));

    let (mut wait, start) = waiting();
    assert_eq!(wait.on_read(start, &news(News::Ready)), WaitUntil(start + NEWS_DELAY));
    assert_eq!(wait.on_read(start + ms(1), &news(News::Ready)), WaitUntil(start + NEWS_DELAY));
    assert_eq!(wait.on_read(start + NEWS_DELAY, &news(News::Ready)), AnswerNow);
}

#[test]
fn expected_news_is_polled_and_sent_without_a_further_delay() {
    let (mut wait, start) = waiting();
    assert_eq!(wait.on_read(start, &news(News::Expected)), WaitUntil(start + NEWS_DELAY));
    assert_eq!(wait.on_read(start + NEWS_DELAY, &news(News::Expected)), WaitUntil(start + NEWS_DELAY * 2));
    assert_eq!(wait.on_read(start + NEWS_DELAY * 2, &news(News::Ready)), AnswerNow);
}

#[test]
fn a_read_without_news_ends_the_delay() {
    let (mut wait, start) = waiting();
    assert_eq!(wait.on_read(start, &news(News::Expected)), WaitUntil(start + NEWS_DELAY));
    assert_eq!(wait.on_read(start + ms(1), &news(News::None)), WaitUntil(start + MAX_WAIT));
    assert_eq!(wait.on_read(start + NEWS_DELAY, &news(News::Ready)), WaitUntil(start + NEWS_DELAY * 2));
}

#[test]
fn the_next_read_is_at_the_earliest_of_throttle_bucket_and_deadline() {
    let (mut wait, start) = waiting();
    let held_back = |delay, findings: Findings| Findings { held_back_until: Some(start + delay), ..findings };
    assert_eq!(wait.on_read(start, &held_back(ms(50), bytes(0))), WaitUntil(start + ms(50)));
    assert_eq!(wait.on_read(start, &held_back(ms(50), awaiting_bucket(0))), WaitUntil(start + ms(50)));
    assert_eq!(wait.on_read(start, &held_back(ms(200), awaiting_bucket(0))), WaitUntil(start + BUCKET_RECHECK));
    assert_eq!(wait.on_read(start, &held_back(MAX_WAIT * 2, bytes(0))), WaitUntil(start + MAX_WAIT));
}

#[test]
fn only_the_deadline_ends_a_wait() {
    let (wait, start) = waiting();
    assert!(!wait.is_over(start + MAX_WAIT - ms(1)));
    assert!(wait.is_over(start + MAX_WAIT));
}
