//! All fetch sessions of a broker, within a fixed number of slots.

use std::sync::Arc;

use ahash::AHashSet;
use parking_lot::Mutex;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{PartitionIndex, TopicId};

use super::session::{FetchPartition, FetchSession, next_epoch};
use super::slots::Slots;
use super::{FINAL_EPOCH, INITIAL_EPOCH, NO_SESSION};
use crate::partition::PartitionKey;
use crate::security::Principal;

/// The part of a Fetch request that concerns its session.
#[derive(Debug)]
pub struct SessionRequest {
    /// The client. A session of another principal is as one that does not exist: it holds the names of topics.
    pub(crate) owner: Principal,
    /// The id of the request's session, or [`NO_SESSION`].
    pub session_id: i32,
    /// The epoch of the request within its session.
    pub epoch: i32,
    /// Whether topics are named by id (version 13 and later).
    pub uses_topic_ids: bool,
    /// The requested partitions: all of them, or within a session the changed ones.
    pub partitions: Vec<FetchPartition>,
    /// The partitions to remove from the session.
    pub forgotten: Vec<(Arc<str>, TopicId, PartitionIndex)>,
    /// The partitions whose rest ends; `None` for all.
    pub woken: Option<AHashSet<PartitionKey>>,
}

/// The partitions to fetch, and the session of the response.
#[derive(Debug)]
pub struct FetchPlan {
    /// The session id for the response.
    pub session_id: i32,
    /// The session that knows which data the fetcher has already, so that the response can leave it out; `None` for a
    /// full response.
    pub incremental: Option<Arc<Mutex<FetchSession>>>,
    /// The session that begins with this response.
    pub started: Option<Arc<Mutex<FetchSession>>>,
    /// The partitions to fetch, in order: all but those that rest.
    pub partitions: Vec<FetchPartition>,
}

/// The sessions of one broker.
#[derive(Debug)]
pub struct FetchSessionCache {
    max_sessions: usize,
    sessions: Mutex<Slots>,
}

impl FetchSessionCache {
    /// A cache of at most `slots` sessions.
    pub fn new(slots: usize) -> Self {
        Self { max_sessions: slots, sessions: Mutex::default() }
    }

    /// Number of sessions.
    pub fn len(&self) -> usize {
        self.sessions.lock().len()
    }

    /// Whether there is no session.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Finds, creates or ends the session of a request. `fresh_id` returns random ids for a new one.
    pub fn begin(
        &self,
        request: SessionRequest,
        now_ms: i64,
        fresh_id: impl FnMut() -> i32,
    ) -> Result<FetchPlan, ErrorCode> {
        let mut sessions = self.sessions.lock();
        match request.epoch {
            FINAL_EPOCH | INITIAL_EPOCH => {
                if Self::find(&sessions, &request).is_some() {
                    sessions.remove(request.session_id);
                }
                let wants_session = request.epoch == INITIAL_EPOCH;
                let started = wants_session.then(|| self.start(&mut sessions, &request, now_ms, fresh_id)).flatten();
                let session_id = started.as_ref().map_or(NO_SESSION, |(id, _)| *id);
                let started = started.map(|(_, session)| session);
                Ok(FetchPlan { session_id, incremental: None, started, partitions: request.partitions })
            }
            _ => Self::resume(&mut sessions, request, now_ms),
        }
    }

    /// Ends a session.
    pub fn end(&self, session_id: i32) {
        self.sessions.lock().remove(session_id);
    }

    fn start(
        &self,
        sessions: &mut Slots,
        request: &SessionRequest,
        now_ms: i64,
        mut fresh_id: impl FnMut() -> i32,
    ) -> Option<(i32, Arc<Mutex<FetchSession>>)> {
        if request.partitions.is_empty() || self.max_sessions == 0 {
            return None;
        }
        if sessions.len() >= self.max_sessions && !sessions.make_way(request.partitions.len(), now_ms) {
            return None;
        }
        let id = std::iter::repeat_with(|| fresh_id() & i32::MAX)
            .find(|id| *id != NO_SESSION && !sessions.contains(*id))
            .expect("ids do not run out before slots");
        let session =
            FetchSession::new(request.owner.clone(), request.uses_topic_ids, request.partitions.clone(), now_ms);
        let session = Arc::new(Mutex::new(session));
        sessions.insert(id, session.clone(), now_ms);
        Some((id, session))
    }

    fn find(sessions: &Slots, request: &SessionRequest) -> Option<Arc<Mutex<FetchSession>>> {
        sessions.get(request.session_id).filter(|session| session.lock().owner == request.owner).cloned()
    }

    fn resume(sessions: &mut Slots, request: SessionRequest, now_ms: i64) -> Result<FetchPlan, ErrorCode> {
        let session = Self::find(sessions, &request).ok_or(ErrorCode::FetchSessionIdNotFound)?;
        let (partitions, size) = {
            let mut held = session.lock();
            if held.epoch != request.epoch {
                return Err(ErrorCode::InvalidFetchSessionEpoch);
            }
            if held.uses_topic_ids != request.uses_topic_ids {
                return Err(ErrorCode::FetchSessionTopicIdError);
            }
            held.epoch = next_epoch(held.epoch);
            held.last_used_ms = now_ms;
            held.update(request.partitions);
            for (topic, topic_id, partition) in &request.forgotten {
                held.forget(topic, *topic_id, *partition);
            }
            match &request.woken {
                Some(keys) => drop(held.wake(keys)),
                None => held.wake_all(),
            }
            (held.wanted(), held.len())
        };
        if size == 0 {
            sessions.remove(request.session_id);
            return Ok(FetchPlan { session_id: NO_SESSION, incremental: None, started: None, partitions });
        }
        sessions.on_use(request.session_id, size, now_ms);
        Ok(FetchPlan { session_id: request.session_id, incremental: Some(session), started: None, partitions })
    }
}

#[cfg(test)]
mod tests {
    use weir_protocol::ids::{LeaderEpoch, Offset};

    use super::super::{EVICTION_MS, PartitionAnswer};
    use super::*;

    fn partition(index: i32, offset: i64) -> FetchPartition {
        FetchPartition {
            topic: "t".into(),
            topic_id: TopicId::nil(),
            partition: PartitionIndex(index),
            current_leader_epoch: LeaderEpoch::NONE,
            fetch_offset: Offset(offset),
            last_fetched_epoch: LeaderEpoch::NONE,
            log_start_offset: Offset::NONE,
            max_bytes: 1,
        }
    }

    fn request(session_id: i32, epoch: i32, partitions: Vec<FetchPartition>) -> SessionRequest {
        SessionRequest {
            owner: Principal::user("alice"),
            session_id,
            epoch,
            uses_topic_ids: false,
            partitions,
            forgotten: vec![],
            woken: None,
        }
    }

    fn answer(high_watermark: i64, records_bytes: usize) -> PartitionAnswer {
        PartitionAnswer {
            error: ErrorCode::None,
            records_bytes,
            high_watermark: Offset(high_watermark),
            log_start_offset: Offset(0),
            has_news: false,
        }
    }

    #[test]
    fn a_resting_partition_is_left_out_until_it_is_woken_or_named() {
        let by_id = |index| FetchPartition { topic: Arc::default(), ..partition(index, 0) };
        let cache = FetchSessionCache::new(1);
        let next = |id, epoch, named: &[i32], woken: Option<&[i32]>| {
            let woken = woken.map(|all| all.iter().map(|index| (TopicId::nil(), PartitionIndex(*index))).collect());
            let named = named.iter().copied().map(by_id).collect();
            let plan =
                cache.begin(SessionRequest { uses_topic_ids: true, woken, ..request(id, epoch, named) }, 0, || 7);
            let plan = plan.unwrap();
            let session = plan.incremental.as_ref().or(plan.started.as_ref()).unwrap();
            plan.partitions.iter().for_each(|asked| session.lock().rest(asked));
            indexes(&plan)
        };
        assert_eq!(next(0, 0, &[0, 1, 2, 3], None), [0, 1, 2, 3]);
        assert_eq!(next(7, 1, &[], Some(&[])), [0; 0]);
        assert_eq!(next(7, 2, &[3], Some(&[1, 9])), [1, 3]);
        assert_eq!(next(7, 3, &[], None), [0, 1, 2, 3]);
    }

    fn started(slots: usize) -> FetchSessionCache {
        let cache = FetchSessionCache::new(slots);
        let plan = cache.begin(request(0, 0, vec![partition(0, 0), partition(1, 0)]), 0, || 7).unwrap();
        assert_eq!((plan.session_id, plan.partitions.len()), (7, 2));
        cache
    }

    fn indexes(plan: &FetchPlan) -> Vec<i32> {
        plan.partitions.iter().map(|p| p.partition.get()).collect()
    }

    #[test]
    fn a_session_remembers_what_is_not_repeated() {
        let cache = started(1);
        let plan = cache.begin(request(7, 1, vec![partition(1, 5)]), 0, || 0).unwrap();
        assert_eq!(plan.partitions, [partition(0, 0), partition(1, 5)]);
    }

    #[test]
    fn an_epoch_is_used_once() {
        let cache = started(1);
        cache.begin(request(7, 1, vec![]), 0, || 0).unwrap();
        let again = cache.begin(request(7, 1, vec![]), 0, || 0);
        assert_eq!(again.unwrap_err(), ErrorCode::InvalidFetchSessionEpoch);
    }

    #[test]
    fn a_session_that_is_gone_is_named_so() {
        let unknown = FetchSessionCache::new(1).begin(request(9, 1, vec![]), 0, || 0);
        assert_eq!(unknown.unwrap_err(), ErrorCode::FetchSessionIdNotFound);
    }

    #[test]
    fn a_session_does_not_change_from_names_to_ids() {
        let changed = SessionRequest { uses_topic_ids: true, ..request(7, 1, vec![]) };
        assert_eq!(started(1).begin(changed, 0, || 0).unwrap_err(), ErrorCode::FetchSessionTopicIdError);
    }

    #[test]
    fn another_principal_neither_resumes_nor_ends_a_session() {
        let (cache, of_bob) =
            (started(1), |epoch| SessionRequest { owner: Principal::user("bob"), ..request(7, epoch, vec![]) });
        assert_eq!(cache.begin(of_bob(1), 0, || 0).unwrap_err(), ErrorCode::FetchSessionIdNotFound);
        cache.begin(of_bob(FINAL_EPOCH), 0, || 0).unwrap();
        assert_eq!(cache.len(), 1);
    }

    #[test]
    fn forgotten_partitions_are_not_fetched() {
        let forget = SessionRequest {
            forgotten: vec![("t".into(), TopicId::nil(), PartitionIndex(0))],
            ..request(7, 1, vec![])
        };
        assert_eq!(indexes(&started(1).begin(forget, 0, || 0).unwrap()), [1]);
    }

    #[test]
    fn a_session_ends_with_its_last_partition() {
        let cache = started(1);
        let forgotten = [0, 1].map(|index| (Arc::<str>::from("t"), TopicId::nil(), PartitionIndex(index))).to_vec();
        let plan = cache.begin(SessionRequest { forgotten, ..request(7, 1, vec![]) }, 0, || 0).unwrap();
        assert_eq!((plan.session_id, plan.partitions.len(), cache.len()), (NO_SESSION, 0, 0));
    }

    #[test]
    fn a_final_epoch_ends_the_session_and_is_served() {
        let cache = started(1);
        let plan = cache.begin(request(7, FINAL_EPOCH, vec![partition(0, 0)]), 0, || 0).unwrap();
        assert_eq!((plan.session_id, plan.partitions.len(), cache.len()), (NO_SESSION, 1, 0));
    }

    #[test]
    fn a_full_cache_gives_up_only_idle_sessions() {
        let cache = started(1);
        let busy = cache.begin(request(0, 0, vec![partition(0, 0)]), EVICTION_MS - 1, || 8).unwrap();
        assert_eq!(busy.session_id, NO_SESSION);
        let idle = cache.begin(request(0, 0, vec![partition(0, 0)]), EVICTION_MS, || 8).unwrap();
        assert_eq!((idle.session_id, cache.len()), (8, 1));
    }

    #[test]
    fn a_larger_session_takes_the_slot_of_a_smaller_one_that_has_had_it_for_long() {
        let cache = started(2);
        cache.begin(request(0, 0, (0..3).map(|index| partition(index, 0)).collect()), 0, || 8).unwrap();
        let wants = |size: i32, now_ms| {
            let partitions = (0..size).map(|index| partition(index, 0)).collect();
            cache.begin(request(0, 0, partitions), now_ms, || 9).unwrap().session_id
        };
        let use_both = |epoch, now_ms| {
            [7, 8].map(|id| cache.begin(request(id, epoch, vec![]), now_ms, || 0).map(|plan| plan.session_id))
        };
        assert_eq!(use_both(1, EVICTION_MS - 1), [Ok(7), Ok(8)]);
        assert_eq!(wants(3, EVICTION_MS - 1), NO_SESSION, "too young to lose their slots");
        assert_eq!(use_both(2, EVICTION_MS), [Ok(7), Ok(8)]);
        assert_eq!(wants(2, EVICTION_MS), NO_SESSION, "not larger than the smallest");
        assert_eq!(wants(3, EVICTION_MS), 9);
        assert_eq!(use_both(3, EVICTION_MS), [Err(ErrorCode::FetchSessionIdNotFound), Ok(8)]);
    }

    #[test]
    fn the_one_that_was_used_last_stays_the_longest() {
        let cache = FetchSessionCache::new(3);
        for id in [1, 2, 3] {
            cache.begin(request(0, 0, vec![partition(0, 0)]), 0, || id).unwrap();
        }
        let resume = |id, epoch, now_ms| cache.begin(request(id, epoch, vec![]), now_ms, || 0).map(drop);
        for (id, now_ms) in [(2, 10), (1, 20), (3, 30)] {
            resume(id, 1, now_ms).unwrap();
        }
        for (expected, fresh) in [(2, 4), (1, 5), (3, 6)] {
            let started = cache.begin(request(0, 0, vec![partition(0, 0)]), 30 + EVICTION_MS, || fresh).unwrap();
            assert_eq!((started.session_id, cache.len()), (fresh, 3));
            assert_eq!(resume(expected, 2, 30 + EVICTION_MS), Err(ErrorCode::FetchSessionIdNotFound));
        }
    }

    #[test]
    fn only_news_is_answered() {
        let cache = started(1);
        let plan = cache.begin(request(7, 1, vec![]), 0, || 0).unwrap();
        let session = plan.incremental.unwrap();
        let mut session = session.lock();
        assert!(session.must_answer(&partition(0, 0), answer(3, 0)), "a first high watermark is news");
        assert!(!session.must_answer(&partition(0, 0), answer(3, 0)));
        assert!(session.must_answer(&partition(0, 0), answer(3, 9)));
        let failed = PartitionAnswer { error: ErrorCode::NotLeaderOrFollower, ..answer(3, 0) };
        assert!(session.must_answer(&partition(0, 0), failed));
        assert!(session.must_answer(&partition(0, 0), answer(3, 0)), "recovery from an error is news");
    }

    #[test]
    fn a_partition_that_was_given_data_waits_for_the_others() {
        let cache = started(1);
        let plan = cache.begin(request(7, 1, vec![]), 0, || 0).unwrap();
        plan.incremental.unwrap().lock().must_answer(&partition(0, 0), answer(3, 9));
        assert_eq!(indexes(&cache.begin(request(7, 2, vec![]), 0, || 0).unwrap()), [1, 0]);
    }
}
