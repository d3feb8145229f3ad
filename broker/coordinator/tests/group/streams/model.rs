//! Seeded runs in which members come, go and miss answers, the log refuses records, and the coordinator changes.
//!
//! After each step, no two clients run one task, and no process has a task twice. At the end, the group settles.

use std::collections::BTreeSet;

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use weir_coordinator::group::Role;

use super::client::*;
use crate::harness::Bench;

const IDS: [&str; 6] = ["a1", "a2", "b1", "b2", "c1", "d1"];
const PARTITIONS: usize = 7;

/// Sends a heartbeat. A client that is refused drops its tasks, and joins again later.
fn beat(bench: &mut Bench, client: &mut Client, hears: bool) {
    match client.send(bench) {
        Ok(answer) if hears && !bench.has_refused => client.hear(&answer.response),
        Ok(_) => {}
        Err(_) => *client = Client::new(&client.request.member_id),
    }
}

fn check_exclusive(clients: &[Client]) {
    let (mut active, mut in_process) = (BTreeSet::new(), BTreeSet::new());
    for (client, task) in clients.iter().flat_map(|client| client.owned.iter().map(move |task| (client, task))) {
        assert!(task.role != Role::Active || active.insert(task.partition), "{clients:#?}");
        assert!(in_process.insert((&client.request.process_id, task.partition)), "{clients:#?}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 64, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn no_task_runs_twice_and_the_group_settles(
        standbys in 0..3_usize,
        steps in prop::collection::vec((0..IDS.len(), 0..20), 1..200),
    ) {
        let (mut bench, mut clients) = (bench(PARTITIONS as i32, standbys), IDS.map(Client::new));
        for (place, action) in steps {
            let client = &mut clients[place];
            bench.refuses = action == 0;
            match action {
                1 => bench.fail_over(),
                2 | 3 => {
                    client.request.member_epoch = -1;
                    beat(&mut bench, client, false);
                    *client = Client::new(IDS[place]);
                }
                _ => beat(&mut bench, client, action > 5),
            }
            check_exclusive(&clients);
        }
        bench.refuses = false;
        clients.iter_mut().for_each(|client| beat(&mut bench, client, true));
        settle(&mut bench, &mut clients);
        check_exclusive(&clients);
        let active = clients.each_ref().map(|client| client.partitions(Role::Active).len());
        prop_assert!(active.iter().all(|count| (1..=2).contains(count)) && active.iter().sum::<usize>() == PARTITIONS);
        prop_assert_eq!(clients.iter().map(|client| client.owned.len()).sum::<usize>(), PARTITIONS * (standbys + 1));
        bench.check_compacted();
    }
}
