//! A group changes between the classic and the streams protocol while it is empty.

use weir_protocol::error_code::ErrorCode;

use super::client::*;
use crate::harness::*;

#[test]
fn an_empty_group_changes_its_protocol_both_ways_and_keeps_its_offsets_through_compaction() {
    let mut bench = bench(1, 0);
    bench.commit_simple(GROUP, SOURCE, 0, 1);
    for _ in 0..2 {
        let classic = bench.stable_group(GROUP, 1).remove(0);
        assert_eq!(Client::new("a").send(&mut bench).unwrap_err().message, "Group g is not a streams group.");
        bench.check_compacted();
        bench.leave(GROUP, &[(&classic, None)]);

        let client = Client::new("a").joined(&mut bench);
        assert_eq!(bench.join_error(join(GROUP, "")), ErrorCode::InconsistentGroupProtocol);
        assert_eq!(bench.listed(), ["streams streams Stable"]);
        bench.check_compacted();
        client.leave(&mut bench, -1);
    }
    assert!(bench.durable().offsets().of_group(GROUP).is_some());
}

#[test]
fn a_change_that_the_log_refuses_leaves_the_classic_group() {
    let mut bench = bench(1, 0);
    bench.commit_simple(GROUP, SOURCE, 0, 1);
    bench.refuses = true;
    Client::new("a").send(&mut bench).unwrap();
    bench.refuses = false;
    bench.advance(60_000);
    assert_eq!((bench.state(GROUP), bench.log.len()), ("Empty".to_owned(), 1));
}
