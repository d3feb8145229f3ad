//! The description in `apis/` against the codec crate, which was made from Kafka's own definitions.

use std::fmt::Debug;

use bytes::{Bytes, BytesMut};
use weir_protocol::admission::Refusal;
use weir_protocol::admission::shape::{Field, Kind};
use weir_protocol::api::{self, ApiKey};
use weir_protocol::messages::{self, Decodable, Encodable, Message, Request};
use weir_protocol::request;

use crate::random_message::{Random, Side, Sizes, every_version};
use crate::{description, parse};

const SEEDS: u64 = 64;

fn random_body(side: Side, key: ApiKey, version: i16, seed: u64) -> Vec<u8> {
    side.random_body(key, version, Sizes::ORDINARY, &mut Random(seed))
}

fn every_message() -> impl Iterator<Item = (Side, ApiKey, i16)> {
    Side::BOTH.into_iter().flat_map(|side| every_version().map(move |(key, version)| (side, key, version)))
}

#[test]
fn a_body_of_the_right_shape_is_admitted_decodes_to_its_end_and_encodes_to_itself() {
    for (side, key, version) in every_message() {
        for seed in 0..SEEDS {
            let bytes = random_body(side, key, version, seed);
            let at = || format!("{side:?} {key:?} v{version} seed {seed}: {bytes:02x?}");
            side.admit(key, version, &bytes).unwrap_or_else(|refused| panic!("{refused} at {}", at()));
            let mut left = Bytes::copy_from_slice(&bytes);
            let message = side.decode(key, version, &mut left).unwrap_or_else(|error| panic!("{error} at {}", at()));
            assert!(left.is_empty(), "{} bytes left at {}", left.len(), at());
            let again = message.encode(version).unwrap_or_else(|error| panic!("{error} at {}", at()));
            assert_eq!(&again[..], bytes, "{}", at());
        }
    }
}

#[test]
fn a_body_that_is_cut_short_is_refused_wherever_it_is_cut() {
    for (side, key, version) in every_message() {
        for seed in 0..4 {
            let bytes = random_body(side, key, version, seed);
            for length in 0..bytes.len() {
                let walked = side.admit(key, version, &bytes[..length]);
                assert!(walked.is_err(), "{side:?} {key:?} v{version} seed {seed}: {length} of {}", bytes.len());
            }
        }
    }
}

#[test]
fn bytes_after_a_body_are_nobodys() {
    for (side, key, version) in every_message() {
        let mut bytes = random_body(side, key, version, 7);
        let length = bytes.len();
        bytes.push(0);
        assert_eq!(side.admit(key, version, &bytes), Ok(length), "{side:?} {key:?} v{version}");
    }
}

#[test]
fn a_version_outside_the_table_is_refused() {
    for versions in ApiKey::iter().map(api::versions) {
        for version in [i16::MIN, versions.min - 1, versions.max + 1, i16::MAX] {
            for side in Side::BOTH {
                let refused = side.admit(versions.key, version, &[0; 64]).unwrap_err();
                assert_eq!(refused.refusal, Refusal::Version { version }, "{side:?} {:?}", versions.key);
            }
        }
    }
}

/// The walk refuses an array with more elements than bytes before it looks at one, which needs this to be true.
#[test]
fn no_element_of_an_array_is_empty() {
    fn least(fields: &[Field], version: i16, flexible: bool) -> usize {
        let in_line = fields.iter().filter(|field| field.tag.is_none() && field.is_in(version));
        in_line.map(|field| least_of(field, version, flexible)).sum::<usize>() + usize::from(flexible)
    }
    fn least_of(field: &Field, version: i16, flexible: bool) -> usize {
        match field.kind {
            Kind::Bool => 1,
            Kind::Fixed(bytes) => bytes,
            Kind::Struct(fields) => least(fields, version, flexible).max(1),
            Kind::ArrayOfStructs { fields, .. } => {
                assert!(least(fields, version, flexible) > 0, "{} v{version} has empty elements", field.name);
                1
            }
            Kind::String | Kind::Bytes | Kind::ArrayOfStrings | Kind::ArrayOfFixed(_) => 1,
        }
    }
    for (side, key, version) in every_message() {
        let shape = side.shape(key);
        least(shape.fields, version, version >= shape.flexible_from);
    }
}

#[test]
fn a_header_is_flexible_where_its_body_is_but_for_the_answer_to_api_versions() {
    for (key, version) in every_version() {
        let flexible = |side: Side| version >= side.shape(key).flexible_from;
        assert_eq!(request::header_version(key, version) == 2, flexible(Side::Request), "{key:?} v{version}");
        let answered = flexible(Side::Response) && key != ApiKey::ApiVersions;
        assert_eq!(key.response_header_version(version) == 1, answered, "{key:?} v{version}");
    }
}

/// The crate's fields of ShareFetch, as Kafka has them now: that of version 0 is gone, and records cannot be null.
fn as_in_share_fetch_of_today(text: &str) -> String {
    let (mut lines, mut kept) = (text.lines(), Vec::new());
    while let Some(line) = lines.next() {
        match line.trim() {
            "partition_max_bytes: 0," => {}
            "records: Some(" => {
                kept.push(line.replace("Some(", lines.next().unwrap().trim()));
                lines.next();
            }
            _ => kept.push(line.to_owned()),
        }
    }
    kept.join("\n")
}

/// Compares an own codec with the crate's at each version that both have: the fields that they decode, which include
/// the defaults of those that the version lacks, and their verdict when these fields are encoded at another version.
fn compare<Ours, Theirs>(side: Side, key: ApiKey)
where
    Ours: Decodable + Encodable + Default + Debug,
    Theirs: Decodable + Encodable + Default + Debug + Message,
{
    fn encoded(message: &impl Encodable, version: i16) -> Option<BytesMut> {
        let mut out = BytesMut::new();
        message.encode(&mut out, version).ok()?;
        assert_eq!(message.compute_size(version).ok(), Some(out.len()));
        Some(out)
    }
    let versions = Theirs::VERSIONS.min..=Theirs::VERSIONS.max;
    let check = |ours: Ours, theirs: Theirs| {
        // Our structs may have further fields.
        let (our_text, mut their_text) = (format!("{ours:#?}"), format!("{theirs:#?}"));
        if key == ApiKey::ShareFetch {
            their_text = as_in_share_fetch_of_today(&their_text);
        } else if key == ApiKey::TxnOffsetCommit {
            their_text = their_text.replace("generation_id_or_member_epoch", "generation_id");
        }
        let mut our_lines = our_text.lines();
        let has_all = their_text.lines().all(|line| our_lines.any(|our_line| our_line == line));
        assert!(has_all, "{side:?} {key:?}: {our_text} is not {their_text}");
        for version in versions.clone() {
            assert_eq!(encoded(&ours, version), encoded(&theirs, version), "{key:?} v{version}: {ours:?}");
        }
    };
    check(Ours::default(), Theirs::default());
    for (version, seed) in versions.clone().flat_map(|version| (0..16).map(move |seed| (version, seed))) {
        let body = Bytes::from(random_body(side, key, version, seed));
        let (ours, theirs) = (Ours::decode(&mut body.clone(), version), Theirs::decode(&mut body.clone(), version));
        check(ours.unwrap(), theirs.unwrap());
    }
}

/// Compares the codecs of these requests and of their responses, and returns their APIs.
macro_rules! own_codecs {
    ($($request:ident),* $(,)?) => {[$({
        type Theirs = kafka_protocol::messages::$request;
        let key = ApiKey::try_from(messages::$request::KEY).unwrap();
        compare::<messages::$request, Theirs>(Side::Request, key);
        compare::<<messages::$request as Request>::Response, <Theirs as Request>::Response>(Side::Response, key);
        key
    }),*]};
}

#[test]
fn an_own_codec_behaves_as_the_crate_does_at_the_versions_that_both_have() {
    let compared = own_codecs!(
        AddRaftVoterRequest,
        ApiVersionsRequest,
        DeleteGroupsRequest,
        DescribeLogDirsRequest,
        DescribeShareGroupOffsetsRequest,
        ListOffsetsRequest,
        OffsetCommitRequest,
        OffsetFetchRequest,
        ShareAcknowledgeRequest,
        ShareFetchRequest,
        TxnOffsetCommitRequest,
        WriteTxnMarkersRequest,
    );
    for key in ApiKey::iter().filter(|key| !compared.contains(key)) {
        let Ok(theirs) = kafka_protocol::messages::ApiKey::try_from(key as i16) else { continue };
        let ours = key.valid_versions();
        assert_eq!(ours.intersect(&theirs.valid_versions()), ours, "{key:?} needs `codec=own`, and a place above");
    }
}

#[test]
fn a_faulty_description_is_refused_with_its_line() {
    let check = |text: &str, expected: &str| {
        assert_eq!(parse::file(text, &mut description::Description::default()), Err(expected.to_owned()));
    };
    let api = |fields: &str| format!("Ping key=1 versions=0..=1\n  request\n    {fields}\n  response\n");
    check("# A comment.\nPing key=1", "2: Ping: `versions=FIRST..=LAST` is missing");
    check("Ping key=1 versions=0..=1\n  request", "1: Ping: `request` and `response` must follow");
    check(&api("a i8").repeat(2), "5: Ping: another API has this key or name");
    check(&api(" a i8"), "3: a: indentation is two spaces a level");
    check(&api("a i8 3..5"), "3: a: `3..5` is not understood");
    check(&api("a int32"), "3: a: `int32` is no known type, and no fields follow");
    check(&api("a [Node]\n      b [Node]"), "4: b: `Node` is no known type, and no fields follow");
    check(&api("a i8?"), "3: a: this type cannot be null");
    check(&api("a i8 tag=1"), "3: a: the tags of a struct count up from 0");
    check(&api("a i8 default=-1"), "3: a: `default=` and `ignorable` need `codec=own`");
}
