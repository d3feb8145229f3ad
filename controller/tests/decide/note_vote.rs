//! NoteVote.

use std::collections::BTreeSet;

use weir_controller::decide::{AlterConfigsRequest, NoteVoteRequest, ResourceConfigValues, removed_voters};
use weir_controller::image::ConfigResource;
use weir_protocol::ids::BrokerId;

use crate::decide::cluster::{Cluster, decided};

fn note(cluster: &mut Cluster, voter: i32, is_removed: bool) -> bool {
    decided!(cluster, NoteVote(NoteVoteRequest { voter: BrokerId(voter), is_removed })).1
}

#[test]
fn a_vote_that_was_taken_is_remembered_until_it_is_given_again() {
    let mut cluster = Cluster::of(&[1]);
    assert_eq!(
        [note(&mut cluster, 3, true), note(&mut cluster, 2, true), note(&mut cluster, 3, true)],
        [true, true, false]
    );
    assert_eq!(removed_voters(&cluster.image), BTreeSet::from([BrokerId(2), BrokerId(3)]));
    assert!(note(&mut cluster, 3, false));
    assert_eq!(removed_voters(&cluster.image), BTreeSet::from([BrokerId(2)]));
    assert_eq!([note(&mut cluster, 2, false), note(&mut cluster, 2, false)], [true, false]);
    assert!(removed_voters(&cluster.image).is_empty());
}

#[test]
fn a_client_that_replaces_all_configs_does_not_give_the_vote_back() {
    let mut cluster = Cluster::of(&[1]).with_config(ConfigResource::default_broker(), "retention.ms", "5");
    note(&mut cluster, 3, true);
    let resources = vec![ResourceConfigValues { resource: ConfigResource::default_broker(), configs: vec![] }];
    let (records, _) = decided!(cluster, AlterConfigs(AlterConfigsRequest { resources, validate_only: false }));
    assert_eq!((records.len(), removed_voters(&cluster.image)), (1, BTreeSet::from([BrokerId(3)])));
}
