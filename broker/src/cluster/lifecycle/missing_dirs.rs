//! Warns if this broker starts without log directories that it had: a disk was replaced or is not mounted, or
//! `log.dirs` is wrong. If all of them are missing, the cluster copies their replicas again, which is unwanted after a
//! configuration error. If only some are missing, the cluster waits for them to return, and an operator who has
//! replaced a disk must end that wait.

use std::path::PathBuf;

use uuid::Uuid;
use weir_storage::identity::format_uuid;

/// The warning, if a directory of this broker's last registration is missing now. `registered` are the directories of
/// that registration, `present` those of this start.
pub(super) fn warning(registered: &[Uuid], present: &[(PathBuf, Uuid)]) -> Option<String> {
    let is_present = |id: &&Uuid| present.iter().any(|(_, present)| present == *id);
    let missing: Vec<_> = registered.iter().filter(|id| !is_present(id)).map(format_uuid).collect();
    if missing.is_empty() {
        return None;
    }
    let new = present.iter().filter(|(_, id)| !registered.contains(id));
    let new: Vec<_> = new.map(|(path, id)| format!("{} (directory.id {})", path.display(), format_uuid(id))).collect();
    let (are_all_missing, missing, new) = (missing.len() == registered.len(), missing.join(", "), new.join(", "));
    if are_all_missing {
        return Some(format!(
            "none of the log directories that this broker had is here (directory.id {missing}): their replicas are \
             copied from other brokers, to {new}; if the disks are there and log.dirs is wrong, stop this broker and \
             correct it"
        ));
    }
    let new = if new.is_empty() { new } else { format!("; {new} is new") };
    Some(format!(
        "log directories that this broker had are not here (directory.id {missing}){new}: other brokers serve their \
         partitions until they are back; if a disk is not mounted or log.dirs is wrong, stop this broker and correct \
         it; if a disk was replaced, move each of its replicas off this broker and back with `weir partition move`"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_that_is_gone_is_told_with_what_takes_its_place() {
        let [one, two, three] = [1000, 2000, 3000].map(Uuid::from_u128);
        let at = |path: &str, id| (PathBuf::from(path), id);
        assert_eq!(warning(&[], &[at("/a", one)]), None);
        assert_eq!(warning(&[one], &[at("/a", one), at("/b", two)]), None);
        let said = warning(&[one, two], &[at("/a", one), at("/typo", three)]).unwrap();
        let expected = [format_uuid(&two), format!("/typo (directory.id {}) is new", format_uuid(&three))];
        assert!(expected.iter().all(|part| said.contains(part)) && !said.contains(&format_uuid(&one)), "{said}");
        assert!(!warning(&[one, two], &[at("/a", one)]).unwrap().contains("is new"));
    }

    #[test]
    fn only_where_all_are_gone_is_what_lay_in_them_copied_again_by_itself() {
        let [one, two, three] = [1000, 2000, 3000].map(Uuid::from_u128);
        let said = |present: &[Uuid]| {
            let present: Vec<_> = present.iter().map(|id| (PathBuf::from("/a"), *id)).collect();
            warning(&[one, two], &present).unwrap()
        };
        assert!(said(&[three]).contains("are copied from other brokers, to /a"));
        assert!(
            said(&[one, three]).contains("other brokers serve their partitions")
                && !said(&[one, three]).contains("copied")
        );
    }
}
