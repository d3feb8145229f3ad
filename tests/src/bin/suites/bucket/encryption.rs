//! Encryption of objects. The fault suites scan the disks and the bucket of encrypted nodes.

use weir_tests::bucket::{RECORD_TEXT, files_with, new_master_key};

use super::site::{NO_COPY, ONLY_IN_BUCKET, Site, TIERED};
use super::{Outcome, Place};

/// Otherwise a scan that finds nothing would prove nothing.
pub(super) fn a_scan_finds_the_records_of_a_node_without_a_key(place: &Place<'_>) -> Outcome {
    let mut site = Site::start(place, 1, &[])?;
    site.create("clear", &format!("{TIERED} {NO_COPY}"))?.upload(100)?;
    for dirs in [site.cluster.lose()?, vec![site.bucket.clone()]] {
        assert_eq!(files_with(&[RECORD_TEXT], &dirs)?.len(), 1, "{dirs:?}");
    }
    Ok(())
}

pub(super) fn objects_outlive_the_master_key_that_they_were_written_under(place: &Place<'_>) -> Outcome {
    let mut site = Site::start(place, 1, &[])?;
    let mut topic = site.create("secret", ONLY_IN_BUCKET)?;
    topic.upload(100)?;
    let (in_the_clear, old, new) = (site.data_objects(), new_master_key(), new_master_key());
    for keys in [old.clone(), format!("{new},{old}"), new] {
        site.node(1).options_mut().settings.push(format!("encryption.key={keys}"));
        site.restart()?;
        topic.write(100)?;
        topic.wait_until_only_in_bucket()?;
        topic.assert_holds_from(0)?;
    }
    site.cluster.lose()?;
    let found = files_with(&[RECORD_TEXT], &site.data_objects())?;
    assert_eq!(found, Vec::from_iter(in_the_clear.iter().map(|object| object.display().to_string())));
    Ok(())
}
