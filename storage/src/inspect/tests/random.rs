//! Random damage to any file causes no panic and no write, and leaves the other batches readable.

use proptest::prelude::*;
use proptest::sample::Index;
use weir_protocol::records::batch::batches;

use super::*;
use crate::log::tests::model::settings;

#[derive(Clone, Debug)]
enum Harm {
    Overwrite(Vec<u8>),
    Insert(Vec<u8>),
    Remove(usize),
    Cut,
}

fn harm() -> impl Strategy<Value = Harm> {
    // Extreme bytes make extreme lengths, counts and offsets.
    let byte = prop_oneof![Just(0u8), Just(0x7f), Just(0x80), Just(0xff), any::<u8>()];
    let bytes = prop::collection::vec(byte, 1..24);
    prop_oneof![
        4 => bytes.clone().prop_map(Harm::Overwrite),
        1 => bytes.prop_map(Harm::Insert),
        1 => (1..200usize).prop_map(Harm::Remove),
        1 => Just(Harm::Cut),
    ]
}

fn apply(harm: &Harm, place: Index, bytes: &mut Vec<u8>) {
    let at = place.index(bytes.len() + 1);
    match harm {
        Harm::Overwrite(new) => bytes[at..].iter_mut().zip(new).for_each(|(old, new)| *old = *new),
        Harm::Insert(new) => drop(bytes.splice(at..at, new.iter().copied())),
        Harm::Remove(count) => drop(bytes.drain(at..bytes.len().min(at + count))),
        Harm::Cut => bytes.truncate(at),
    }
}

/// Gives each batch the CRC of its damaged bytes, so that the damage reaches the checks behind the CRC.
fn mend_crcs(bytes: &mut [u8]) {
    let sizes: Vec<usize> = batches(bytes).map_while(Result::ok).map(|(header, _)| header.size_bytes()).collect();
    let mut rest = bytes;
    for size in sizes {
        let (batch, later) = rest.split_at_mut(size);
        let crc = weir_protocol::crc::crc32c(&batch[21..]);
        batch[17..21].copy_from_slice(&crc.to_be_bytes());
        rest = later;
    }
}

fn contents(folder: &Path) -> Vec<(PathBuf, Vec<u8>)> {
    let mut paths: Vec<_> = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).collect();
    paths.sort();
    paths.into_iter().map(|path| (path.clone(), fs::read(path).unwrap())).collect()
}

proptest! {
    #![proptest_config(settings())]

    #[test]
    fn no_damage_causes_a_panic_or_a_write(
        harms in prop::collection::vec((any::<Index>(), any::<Index>(), harm()), 1..40),
        mends_crcs: bool,
        is_in_use: bool,
    ) {
        let directory = Directory::new();
        let files = contents(&directory.folder());
        for (file, place, harm) in &harms {
            edit(&file.get(&files).0, |bytes| apply(harm, *place, bytes));
        }
        let segments = [0, 1, 2].map(|segment| directory.file(segment, "log"));
        if mends_crcs {
            segments.iter().for_each(|path| edit(path, |bytes| mend_crcs(bytes)));
        }
        let _broker = is_in_use.then(|| directory.start().unwrap());
        let before = contents(&directory.folder());
        directory.verify();
        for path in &segments {
            let mut end = 0;
            for (range, _) in pieces(path) {
                prop_assert!(range.start == end && range.end > end, "the pieces cover the file");
                end = range.end;
            }
            prop_assert_eq!(end, fs::read(path).unwrap().len());
        }
        prop_assert!(before == contents(&directory.folder()));
    }

    #[test]
    fn every_changed_bit_under_a_crc_is_found_and_costs_one_batch(segment in 0..3i64, batch in 0..7usize, place: Index, bit in 0..8u8) {
        let directory = Directory::new();
        let path = directory.file(segment, "log");
        let range = pieces(&path)[batch].0.clone();
        // Before the magic byte lie the offset, the length and the leader epoch.
        edit(&path, |bytes| bytes[range.start + 16 + place.index(range.len() - 16)] ^= 1u8 << bit);
        let report = directory.verify();
        prop_assert_eq!((report.faults, report.batches), (1, 20), "{:?}", report);
        prop_assert_eq!(report.findings[0].position, Some(range.start as u64));
    }
}

#[test]
fn a_length_beyond_the_limit_is_not_read() {
    let directory = Directory::new();
    let path = directory.file(2, "log");
    edit(&path, |bytes| bytes[8..12].copy_from_slice(&(MAX_BATCH_BYTES as u32).to_be_bytes()));
    // The file is sparse. Its last byte spares the walk a search through the zeros for their beginning.
    let file = fs::File::options().write(true).open(&path).unwrap();
    std::os::unix::fs::FileExt::write_all_at(&file, &[1], 2 * MAX_BATCH_BYTES as u64).unwrap();
    let access = Target::find(&path).unwrap().access();
    let mut batches = Batches::new(access.open(&path).unwrap(), 0);
    let piece = batches.next_piece().unwrap();
    assert!(matches!(piece, Some(Piece::Unreadable { reason: Unreadable::TooLarge(_), .. })), "{piece:?}");
}
