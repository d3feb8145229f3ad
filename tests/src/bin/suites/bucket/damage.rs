//! Objects that are not as they were written.

use std::fs;
use std::path::Path;

use weir_protocol::crc::crc32c;
use weir_protocol::error_code::ErrorCode;
use weir_tests::bucket::objects;

use super::site::{NO_COPY, ONLY_IN_BUCKET, Site};
use super::topic::Topic;
use super::{Outcome, Place};

pub(super) fn a_missing_or_changed_object_is_named_and_can_be_given_up(place: &Place<'_>) -> Outcome {
    let mut site = Site::start(place, 1, &[])?;
    let mut topic = site.create("damaged", &format!("{ONLY_IN_BUCKET} {NO_COPY}"))?;
    let after = topic.upload(10_000)?;
    let object = site.data_objects().pop().ok_or("no object")?;
    let (whole, name) = (fs::read(&object)?, name_of(&site, &object)?);
    topic.wait_until_only_in_bucket()?;

    let mut changed = whole.clone();
    changed[whole.len() / 2] ^= 1;
    for (content, words) in
        [(Some(&changed[..]), "is damaged"), (Some(&whole[..whole.len() / 2]), "is damaged"), (None, "is missing")]
    {
        fs::write(&object, &whole)?;
        topic.assert_holds_from(0)?;
        site.wait_until_well()?;
        content.map_or_else(|| fs::remove_file(&object), |content| fs::write(&object, content))?;
        site.restart()?;
        wait_for_storage_error(&site, &topic)?;
        site.wait_for_trouble(&[&name, words, "weir topic skip-lost"])?;
        topic.upload(100)?;
    }
    site.weir(&format!("topic trim damaged --before {after} --yes"))?;
    Ok(topic.assert_holds_from(after)?)
}

pub(super) fn a_manifest_of_a_newer_release_is_named_and_nothing_is_deleted(place: &Place<'_>) -> Outcome {
    let mut site = Site::start(place, 1, &[])?;
    let mut topic = site.create("newer", &format!("{ONLY_IN_BUCKET} {NO_COPY}"))?;
    topic.write(100)?;
    let uploaded_end = topic.wait_until_only_in_bucket()?.end;
    site.node(1).stop()?;
    let manifest = objects(&site.bucket, "manifests").pop().ok_or("no manifest")?;
    let known = fs::read(&manifest)?;
    fs::write(&manifest, of_version(&known, &name_of(&site, &manifest)?, 999))?;
    site.restart()?;

    wait_for_storage_error(&site, &topic)?;
    site.wait_for_trouble(&["version 999", "upgrade this node"])?;
    topic.write(100)?;
    site.let_rounds_pass()?;
    let tiers = topic.tiers()?;
    assert_eq!((tiers.local_start, tiers.uploaded_end), (uploaded_end, uploaded_end), "the new records stay on disk");

    fs::write(&manifest, known)?;
    topic.wait_until_only_in_bucket()?;
    Ok(topic.assert_holds_from(0)?)
}

fn name_of(site: &Site, object: &Path) -> Result<String, std::path::StripPrefixError> {
    Ok(object.strip_prefix(&site.bucket)?.display().to_string())
}

fn wait_for_storage_error(site: &Site, topic: &Topic) -> Outcome {
    let code = || {
        let answer = topic.fetch(0, 1 << 20)?;
        assert!(answer.records.is_none_or(|records| records.is_empty()), "the records are served");
        Ok(ErrorCode::from_code(answer.error_code))
    };
    site.wait_until("a fetch fails", code, |code| *code == ErrorCode::KafkaStorageError)?;
    Ok(())
}

/// An object of one block with another version. Every version has that number and the header's checksum at these places.
fn of_version(object: &[u8], name: &str, version: u16) -> Vec<u8> {
    let mut object = object.to_vec();
    object[4..6].copy_from_slice(&version.to_be_bytes());
    let checksum = crc32c(&[&object[..32], &0_u64.to_be_bytes(), name.as_bytes()].concat());
    object[32..36].copy_from_slice(&checksum.to_be_bytes());
    object
}
