//! The files of one commit as one staged object. Pure.
//!
//! ```text
//! weir-files-1 [["NAME", SIZE], ...] \n CONTENT CONTENT ...
//! ```

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use weir_os::budget::{self, SLICE_BYTES};

const MAGIC: &str = "weir-files-1 ";

#[derive(Clone, Debug, PartialEq)]
pub(super) struct File {
    /// The name below the delivery's place.
    pub(super) name: String,
    pub(super) content: Bytes,
}

/// The size and the checksum of a bundle, which the state keeps.
#[derive(Clone, Copy, PartialEq, Serialize, Deserialize)]
pub(super) struct Fingerprint {
    pub(super) size_bytes: u64,
    crc32: u32,
}

pub(super) struct Bundle {
    pub(super) files: Vec<File>,
    /// The object. It shares its memory with `files`.
    pub(super) pieces: Vec<Bytes>,
    pub(super) fingerprint: Fingerprint,
}

impl Bundle {
    pub(super) fn pack(files: Vec<File>) -> Self {
        let contents: Vec<_> = files.iter().map(|file| (&file.name, file.content.len())).collect();
        let head = format!("{MAGIC}{}\n", serde_json::to_string(&contents).expect("names and numbers are JSON"));
        let pieces: Vec<_> = [head.into()].into_iter().chain(files.iter().map(|file| file.content.clone())).collect();
        Self { files, fingerprint: fingerprint(&pieces), pieces }
    }

    /// `None` if `object` is not the expected bundle.
    pub(super) fn unpack(mut object: Bytes, expected: Fingerprint) -> Option<Vec<File>> {
        if fingerprint(std::slice::from_ref(&object)) != expected {
            return None;
        }
        let head = object.split_to(object.iter().position(|byte| *byte == b'\n')? + 1);
        let contents: Vec<(String, usize)> = serde_json::from_slice(head.strip_prefix(MAGIC.as_bytes())?).ok()?;
        let take = |(name, size)| (size <= object.len()).then(|| File { name, content: object.split_to(size) });
        contents.into_iter().map(take).collect()
    }
}

fn fingerprint(pieces: &[Bytes]) -> Fingerprint {
    let mut crc = flate2::Crc::new();
    for slice in pieces.iter().flat_map(|piece| piece.chunks(SLICE_BYTES)) {
        budget::give_way();
        crc.update(slice);
    }
    Fingerprint { size_bytes: pieces.iter().map(|piece| piece.len() as u64).sum(), crc32: crc.sum() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_unchanged_bundle_is_unpacked() {
        let files = [("a/b", "1\n"), ("c", "2")].map(|(name, text)| File { name: name.into(), content: text.into() });
        let bundle = Bundle::pack(files.into());
        let object = bundle.pieces.concat();
        assert_eq!(object, b"weir-files-1 [[\"a/b\",2],[\"c\",1]]\n1\n2");
        assert_eq!(Bundle::unpack(object.clone().into(), bundle.fingerprint), Some(bundle.files));
        for index in 0..object.len() {
            let (mut flipped, cut) = (object.clone(), Bytes::copy_from_slice(&object[..index]));
            flipped[index] ^= 1;
            assert_eq!(Bundle::unpack(flipped.into(), bundle.fingerprint), None);
            assert_eq!(Bundle::unpack(cut.clone(), fingerprint(&[cut])), None);
        }
    }
}
