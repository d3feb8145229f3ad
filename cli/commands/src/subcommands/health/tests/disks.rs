//! Tests of `weir_admin::health::checks::disks`.

use std::time::Duration;

use weir_admin::finding::Outcome;
use weir_admin::health::checks::disks::*;
use weir_admin::health::{Contact, NoAnswer, Survey};
use weir_client::LogDir;
use weir_protocol::ids::BrokerId;

use super::found;
use super::samples::*;

const GIB: u64 = 1 << 30;

fn with(dir: LogDir) -> Survey {
    let mut survey = well();
    survey.contacts.insert(BrokerId(2), Contact::Reached(Ok(vec![dir])));
    survey
}

#[test]
fn a_disk_is_nearly_full_below_a_tenth_unless_that_is_much() {
    let is_full = |disk, free| space(&with(directory("/data/2", Some((disk * GIB, free * GIB))))) != Outcome::Well;
    assert_eq!([is_full(100, 9), is_full(100, 11), is_full(10_000, 11)], [true, false, false]);
    let finding = found(space(&with(directory("/data/2", Some((100 * GIB, 9 * GIB))))));
    assert_eq!(finding.headline(), "1 disk nearly full: /data/2 on broker 2 (9.0 GiB of 100 GiB free)");
}

#[test]
fn a_disk_that_will_soon_be_full_is_told_however_much_is_free() {
    let told = |full_in| {
        let dir = LogDir { full_in: Some(full_in), ..directory("/data/2", Some((1_000 * GIB, 500 * GIB))) };
        found(space(&with(dir))).headline()
    };
    let outlooks = [Duration::ZERO, Duration::from_secs(5 * 3_600 + 60)].map(told);
    let expected = ["writes are rejected", "full in 5h 1m at the present rate"];
    assert_eq!(
        outlooks,
        expected.map(|it| format!("1 disk nearly full: /data/2 on broker 2 (500 GiB of 1000 GiB free, {it})"))
    );
}

#[test]
fn a_failed_directory_is_told_with_its_broker() {
    let survey = with(directory("/data/2", None));
    assert_eq!(found(online(&survey)).headline(), "1 disk offline: /data/2 on broker 2");
    assert_eq!(space(&survey), Outcome::Well, "its room is not known");
}

#[test]
fn a_broker_that_does_not_tell_its_directories_leaves_the_checks_open() {
    let mut survey = well();
    survey.contacts.insert(BrokerId(2), Contact::Reached(Err(NoAnswer::NotOffered("denied".into()))));
    assert_eq!([online(&survey), space(&survey)], [(); 2].map(|()| Outcome::Unanswered("broker 2: denied".into())));
}
