//! Which records are left of a log without transactions.

use super::*;
use crate::access::Access;
use crate::config::CompressionType;
use crate::log::Shutdown;

#[test]
fn the_newest_record_of_each_key_stays_at_its_offset() {
    let mut log = Compacted::new();
    log.put(batch(&["a=1", "b=1", "a=2"]));
    log.put(batch(&["a=3", "c=1"]));
    log.roll();
    log.put(batch(&["b=2", "d=1", "=x"]));
    let cleaned = log.pass();
    assert_eq!(log.content(), ["3 a=3", "4 c=1", "5 b=2", "6 d=1", "7 =x"]);
    assert_eq!((cleaned.cleaned_to, cleaned.records_removed), (Offset(8), 3));
    assert_eq!(cleaned.bytes_after, log.log.size_bytes());
    assert!(cleaned.bytes_before > cleaned.bytes_after && cleaned.bytes_after == cleaned.bytes_written);
    // The next pass compares what it cleaned before with what is new.
    log.put(batch(&["c=2", "e=1"]));
    log.pass();
    assert_eq!(log.content(), ["3 a=3", "5 b=2", "6 d=1", "7 =x", "8 c=2", "9 e=1"]);
    for shutdown in [Shutdown::SameBoot, Shutdown::Unclean] {
        log.log.reopen(shutdown);
        assert_eq!(log.content(), ["3 a=3", "5 b=2", "6 d=1", "7 =x", "8 c=2", "9 e=1"]);
    }
}

#[test]
fn an_empty_key_is_a_key_and_headers_are_no_part_of_it() {
    let mut log = Compacted::new();
    for (key, value, header) in
        [(Some(""), "1", "x"), (None, "2", "x"), (Some("a"), "3", "x"), (Some("a"), "4", "y"), (Some(""), "5", "y")]
    {
        let mut builder = BatchBuilder::new(Codec::None);
        let headers = [(Bytes::from_static(b"h"), Some(Bytes::from_static(header.as_bytes())))];
        builder.append(NOW, key.map(str::as_bytes), Some(value.as_bytes()), &headers).unwrap();
        log.put(builder);
    }
    log.pass();
    assert_eq!(log.content(), ["1 =2", "3 a=4", "4 =5"]);
}

#[test]
fn every_codec_and_kind_of_time_survives() {
    for codec in Codec::ALL {
        for stamped_by_broker in [false, true] {
            let mut log = Compacted::new();
            let mut builder = BatchBuilder::new(codec);
            let headers = [(Bytes::from_static(b"h"), Some(Bytes::from_static(b"x")))];
            for (age_ms, key) in [(3, b"a"), (2, b"b"), (1, b"c")] {
                builder.append(NOW - age_ms, Some(key), Some(&[7; 500]), &headers).unwrap();
            }
            let mut bytes = builder.build().unwrap();
            if stamped_by_broker {
                patch::set_log_append_time(&mut bytes, NOW + 5);
            }
            log.put_bytes(&mut bytes);
            let read = |log: &Compacted| {
                let (header, batch) = log.batches().remove(0);
                (header, RecordIter::new(batch, MIB).unwrap().map(Result::unwrap).collect::<Vec<_>>())
            };
            let (before, mut records) = read(&log);
            log.put(packed(codec, &["b=2"]));
            log.pass();
            let (after, left) = read(&log);
            records.remove(1);
            assert_eq!(left, records, "{codec}");
            assert_eq!((after.compression(), after.timestamp_type()), (codec, before.timestamp_type()));
            assert_eq!((after.base_offset, after.last_offset()), (0, 2));
            assert_eq!(after.max_timestamp, if stamped_by_broker { NOW + 5 } else { NOW - 1 });
        }
    }
}

#[test]
fn a_topic_with_a_level_of_its_own_keeps_it() {
    let size_at = |compression_level| {
        let compression = CompressionType::Codec(Codec::Zstd);
        let mut log = Compacted::with(LogConfig { compression, compression_level, ..compacted() });
        let value: String = (0..20_000u32).map(|n| (n.wrapping_mul(n) >> 9).to_string()).collect();
        log.put(packed(Codec::Zstd, &[&format!("a={value}"), "b=1"]));
        log.put(batch(&["b=2"]));
        log.pass();
        log.batches()[0].0.size_bytes()
    };
    assert!(size_at(Some(19)) < size_at(None));
}

#[test]
fn a_tombstone_hides_its_key_for_the_retention_time_after_the_first_pass() {
    for codec in [Codec::None, Codec::Lz4] {
        let mut log = Compacted::new();
        log.put(packed(codec, &["a=1", "b=1"]));
        log.put(packed(codec, &["a", "b=2", "c"]));
        log.put(batch(&["d=1"]));
        let first = log.pass();
        assert_eq!(log.content(), ["2 a", "3 b=2", "4 c", "5 d=1"]);
        assert_eq!(first.next_horizon_ms, Some(NOW + RETENTION_MS));
        assert_eq!(log.batches()[0].0.delete_horizon(), Some(NOW + RETENTION_MS));
        log.now_ms += RETENTION_MS - 1;
        let early = log.pass();
        assert_eq!((log.content().len(), early.next_horizon_ms, early.bytes_written), (4, first.next_horizon_ms, 0));
        log.now_ms += 1;
        let last = log.pass();
        assert_eq!(log.content(), ["3 b=2", "5 d=1"]);
        assert_eq!((last.next_horizon_ms, last.records_removed), (None, 2));
    }
}

#[test]
fn a_tombstone_that_another_replica_still_needs_stays() {
    let mut log = Compacted::new();
    log.put(batch(&["a"]));
    log.put(batch(&["b"]));
    log.put(batch(&["c=1"]));
    log.pass();
    log.now_ms += RETENTION_MS;
    log.surroundings.cleaned_everywhere = Offset(1);
    let cleaned = log.pass();
    assert_eq!(log.content(), ["1 b", "2 c=1"]);
    assert_eq!((cleaned.waits_for_replicas, cleaned.next_horizon_ms), (true, None));
    log.surroundings.cleaned_everywhere = Offset(2);
    assert!(!log.pass().waits_for_replicas);
    assert_eq!(log.content(), ["2 c=1"]);
}

#[test]
fn a_horizon_that_a_leader_has_set_does_not_count_here() {
    let mut log = Compacted::new();
    log.put(batch(&["a=1"]));
    let mut tombstone = BatchBuilder::new(Codec::None).delete_horizon(NOW - 10);
    tombstone.append(NOW - 20, Some(b"a"), None, &[]).unwrap();
    log.put(tombstone);
    log.put(batch(&["b=1"]));
    log.pass();
    assert_eq!(log.content(), ["1 a", "2 b=1"], "a consumer that has read the value has to read the tombstone too");
    let tombstone = log.batches().remove(0);
    assert_eq!(tombstone.0.delete_horizon(), Some(NOW + RETENTION_MS));
    assert_eq!(RecordIter::new(tombstone.1, MIB).unwrap().next().unwrap().unwrap().timestamp, NOW - 20);
}

#[test]
fn what_does_not_change_is_not_written() {
    let mut log = Compacted::with(LogConfig { segment_bytes: 1, ..compacted() });
    for records in [["a=1", "b=1"], ["c=1", "d=1"], ["e=1", "f=1"]] {
        log.put(batch(&records));
        log.roll();
    }
    let content = log.content();
    assert_eq!((log.pass().bytes_written, log.content()), (0, content));
    // Only the segment with the replaced record is written.
    log.put(batch(&["d=2"]));
    let cleaned = log.pass();
    assert_eq!(log.content(), ["0 a=1", "1 b=1", "2 c=1", "4 e=1", "5 f=1", "6 d=2"]);
    assert_eq!(cleaned.bytes_written as usize, log.batches()[1].1.len());
}

#[test]
fn a_segment_is_copied_up_to_its_first_change() {
    let mut log = Compacted::new();
    for n in 0..3_000 {
        log.put(batch(&[&format!("{n}={}", "v".repeat(1_000))]));
    }
    log.pass();
    log.put(batch(&["2999=new"]));
    let (replaced, before) = (log.batches()[2_999].1.clone(), log.log.size_bytes());
    log.roll();
    log.keep_segments_apart();
    let cleaned = log.pass();
    assert_eq!(cleaned.bytes_after, before - replaced.len() as u64);
    let content = log.content();
    assert_eq!((content.len(), &content[2_999][..]), (3_000, "3000 2999=new"));
}

#[test]
fn small_segments_become_one() {
    let mut log = Compacted::new();
    for n in 0..5 {
        log.put(batch(&[&format!("{n}=1")]));
        log.roll();
    }
    log.pass();
    assert_eq!((log.log.segments_count(), log.content().len()), (2, 5), "the active one is left");
}

#[test]
fn a_million_versions_of_one_key_leave_the_last() {
    let mut log = Compacted::new();
    let mut versions = batch(&["k=v"; 10_000]).build().unwrap();
    (0..100).for_each(|_| log.put_bytes(&mut versions));
    let cleaned = log.pass();
    assert_eq!((log.content(), cleaned.records_removed), (vec!["999999 k=v".to_owned()], 999_999));
}

#[test]
fn keys_and_batches_may_be_larger_than_any_buffer() {
    let mut log = Compacted::new();
    let large = |name: &str| name.repeat(MIB + 7);
    log.put(batch(&[&format!("{}=1", large("a")), "s=1"]));
    log.put(packed(Codec::Zstd, &[&format!("{}=1", large("b")), &format!("{}=2", large("a")), "s=2"]));
    log.put(batch(&[&format!("{}=2", large("b"))]));
    log.pass();
    let expected = [format!("3 {}=2", large("a")), "4 s=2".to_owned(), format!("5 {}=2", large("b"))];
    assert!(log.content() == expected, "{} records", log.content().len());
}

#[test]
fn the_first_batch_of_each_leader_epoch_tells_a_follower_of_it() {
    let mut log = Compacted::new();
    for epoch in [1, 1, 2, 4, 4] {
        log.put(batch(&["a=1"]).partition_leader_epoch(epoch));
    }
    log.surroundings.cleaned_everywhere = Offset(0);
    log.pass();
    assert_eq!(log.content(), ["0..=0 empty", "2..=2 empty", "3..=3 empty", "4 a=1"]);
    let follower = new_log(compacted());
    for (_, batch) in log.batches() {
        follower.append_as_follower(&batch, LeaderEpoch(4), NOW).unwrap();
    }
    assert_eq!(follower.newest_epochs(9).unwrap(), log.log.newest_epochs(9).unwrap());
    log.surroundings.cleaned_everywhere = Offset(3);
    log.pass();
    assert_eq!(log.content(), ["3..=3 empty", "4 a=1"], "another replica may still differ from offset 3 on");
    log.surroundings.cleaned_everywhere = Offset(4);
    log.pass();
    assert_eq!(log.content(), ["4 a=1"]);
}

#[test]
fn only_a_producers_last_five_batches_leave_headers_and_repeats_are_recognised() {
    for restarts_before in [false, true] {
        let mut log = Compacted::new();
        let numbered = |sequence| batch(&["a=1", "a=2"]).producer(7, 0, sequence);
        for n in 0..7 {
            log.put(numbered(2 * n));
            log.put(batch(&["a=3"]));
        }
        log.settle();
        if restarts_before {
            log.log.reopen(Shutdown::SameBoot);
        }
        log.pass();
        let kept =
            ["6..=7 empty 7", "9..=10 empty 7", "12..=13 empty 7", "15..=16 empty 7", "18..=19 empty 7", "20 a=3"];
        assert_eq!(log.content(), kept, "after a restart: {restarts_before}");
        let assert_repeat = |log: &Log, n: i32| {
            let mut repeated = numbered(2 * n).build().unwrap();
            let origin = crate::log::AppendOrigin::Client;
            let info = log.append_as_leader(&mut repeated, LeaderEpoch(0), origin, NOW).unwrap();
            assert_eq!((info.duplicate, info.first_offset), (true, Offset(3 * i64::from(n))));
        };
        for n in [2, 6, 3] {
            assert_repeat(&log.log, n);
        }
        let follower = new_log(compacted());
        for (_, batch) in log.batches() {
            follower.append_as_follower(&batch, LeaderEpoch(0), NOW).unwrap();
        }
        (2..7).for_each(|n| assert_repeat(&follower, n));
        for shutdown in [Shutdown::SameBoot, Shutdown::Unclean] {
            log.log.reopen(shutdown);
            (2..7).for_each(|n| assert_repeat(&log.log, n));
        }
        // A producer that was forgotten leaves no trace.
        log.log.set_producer_id_expiration_ms(0);
        assert_eq!(log.log.remove_expired_producers(i64::MAX), 1);
        log.put(batch(&["b=1"]));
        log.pass();
        assert_eq!(log.content(), ["20 a=3", "21 b=1"]);
    }
}

#[test]
fn records_below_the_log_start_are_not_copied() {
    let mut log = Compacted::new();
    log.put(batch(&["a=1"]));
    log.put(batch(&["b=1", "c=1"]));
    log.put(batch(&["d=1"]));
    log.settle();
    log.log.advance_log_start_offset(Offset(2)).unwrap();
    log.put(batch(&["d=2"]));
    log.pass();
    assert_eq!(log.content(), ["1 b=1", "2 c=1", "4 d=2"], "a batch is read whole");
    assert_eq!(log.log.log_start_offset(), Offset(2));
}

#[test]
fn offsets_may_be_far_apart() {
    let mut log = Compacted::new();
    for base_offset in [0, 5, 3 << 31, 1 << 50] {
        let batch = batch(&["a=1", "b=1"]).base_offset(base_offset).build().unwrap();
        log.log.append_as_follower(&batch, LeaderEpoch(0), NOW).unwrap();
    }
    let cleaned = log.pass();
    let last = 1i64 << 50;
    let kept: Vec<_> = log.content().into_iter().filter(|record| !record.contains("empty")).collect();
    assert_eq!(kept, [format!("{last} a=1"), format!("{} b=1", last + 1)]);
    assert_eq!(cleaned.cleaned_to, Offset(last + 2));
}

#[test]
fn a_consumer_passes_over_batches_without_records() {
    let mut log = Compacted::new();
    log.keep_segments_apart();
    for producer in 0..20 {
        log.put(batch(&["a=1"]).producer(producer, 0, 0));
        log.roll();
    }
    log.put(batch(&["a=2"]));
    log.pass();
    assert_eq!(log.content().len(), 21, "each producer keeps its last batch");
    let read = |upper| {
        let read = log.log.read_records(Offset(0), 1, ReadUpperBound(Offset(upper)), true, Access::MayWait).unwrap();
        let header = BatchHeader::parse(&read.slice.unwrap().to_bytes().unwrap()).unwrap();
        (header.base_offset, header.records_count)
    };
    assert_eq!(read(21), (20, 1));
    assert_eq!(read(20), (19, 0), "a consumer must get to the end");
    let copied = log.log.read(Offset(0), 1, ReadUpperBound::LOG_END, true).unwrap().slice.unwrap();
    assert_eq!(copied.position, 0, "a follower needs every batch");
}

/// The number of records in each batch of each answer that a consumer gets.
fn answers(log: &Log) -> Vec<Vec<i32>> {
    let (mut answers, mut next) = (Vec::new(), Offset(0));
    while let Some(slice) =
        log.read_records(next, u32::MAX, ReadUpperBound::LOG_END, true, Access::MayWait).unwrap().slice
    {
        let bytes = slice.to_bytes().unwrap();
        let headers: Vec<_> = batches(&bytes).map(|batch| batch.unwrap().0).collect();
        next = Offset(headers[headers.len() - 1].next_offset());
        answers.push(headers.iter().map(|header| header.records_count).collect());
    }
    answers
}

#[test]
fn no_answer_to_a_consumer_has_two_batches_without_records_in_a_row() {
    // With many batches, the index of an active segment is partly in its file.
    for singles in [1, 700] {
        let mut log = Compacted::new();
        let mut producers = 0..;
        for (key, empty) in std::iter::repeat_n(1, singles).chain([2, 1, 3]).enumerate() {
            log.put(batch(&[&format!("{key}=1")]));
            producers.by_ref().take(empty).for_each(|id| log.put(batch(&["a=1"]).producer(id, 0, 0)));
        }
        log.put(batch(&["a=2"]));
        log.pass();
        // It has never been compacted itself.
        let mut follower = new_log(LogConfig::default());
        for (_, batch) in log.batches() {
            follower.append_as_follower(&batch, LeaderEpoch(0), NOW).unwrap();
        }
        let expected = [[[1, 0].repeat(singles), vec![1]].concat(), vec![1, 0, 1], vec![1]];
        assert_eq!([answers(&log.log), answers(&follower)], [expected.clone(), expected.clone()]);
        log.log.set_config(Arc::default());
        assert_eq!(answers(&log.log), expected, "after compaction was switched off");
        follower.reopen(Shutdown::SameBoot);
        assert_eq!(answers(&follower), expected, "after a restart");
        for index in ["index", "timeindex"] {
            std::fs::remove_file(log.log.dir().join(format!("{:020}.{index}", 0))).unwrap();
        }
        log.log.reopen(Shutdown::SameBoot);
        assert_eq!(answers(&log.log), expected, "with an index that was made again");
    }
}

#[test]
fn segments_that_lose_their_last_records_leave_no_header() {
    let mut log = Compacted::new();
    log.keep_segments_apart();
    for records in [&["a=1"][..], &["b=1"], &["a=2"], &["a=3"], &["a=4"]] {
        log.put(batch(records));
    }
    log.pass();
    for shutdown in [Shutdown::SameBoot, Shutdown::Unclean] {
        assert_eq!(
            (log.content(), log.log.log_start_offset()),
            (vec!["1 b=1".to_owned(), "4 a=4".to_owned()], Offset(0))
        );
        log.log.reopen(shutdown);
    }
}

#[test]
fn a_large_segment_is_whole_after_its_pass() {
    const KEYS: usize = 9_000;
    let mut log = Compacted::new();
    let records: Vec<_> = (0..KEYS).chain((0..KEYS).step_by(2)).map(|key| format!("{key}={key:0700}")).collect();
    for records in records.chunks(100) {
        log.put(batch(&records.iter().map(String::as_str).collect::<Vec<_>>()));
    }
    let cleaned = log.pass();
    assert!(cleaned.bytes_after > 6 * MIB as u64 && log.log.segments_count() == 2, "{cleaned:?}");
    let stay = records.iter().enumerate().filter(|(offset, _)| offset % 2 == 1 || *offset >= KEYS);
    assert!(log.content().into_iter().eq(stay.map(|(offset, record)| format!("{offset} {record}"))));
}

#[test]
fn other_threads_may_run_before_each_batch_of_both_readings() {
    struct Counting(Cell<usize>);
    impl Pace for Counting {
        fn spend(&self, _: usize) -> Result<(), Interrupted> {
            Ok(())
        }
        fn give_way(&self) {
            self.0.update(|calls| calls + 1);
        }
        fn room(&self) -> u64 {
            u64::MAX
        }
        fn cleaned_everywhere(&self) -> Offset {
            Offset(0)
        }
    }
    let (log, pace) = (Compacted::new(), Counting(Cell::new(0)));
    (0..20).for_each(|_| log.put(batch(&["a=1"])));
    log.settle();
    log.try_pass(&pace).unwrap();
    assert!(pace.0.get() >= 40, "{}", pace.0.get());
}
