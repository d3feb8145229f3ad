//! Checks the ids in the heartbeat of a consumer, share or streams group, with Kafka's messages.

use weir_protocol::messages::StrBytes;

use super::MAX_GROUP_ID_BYTES;

/// The ids of a heartbeat.
pub(super) struct Identity<'a> {
    pub(super) group_id: &'a StrBytes,
    /// `None` if the request need not have one.
    pub(super) member_id: Option<&'a StrBytes>,
    pub(super) instance_id: &'a Option<StrBytes>,
    pub(super) rack_id: &'a Option<StrBytes>,
}

impl<'a> Identity<'a> {
    /// The message for INVALID_REQUEST, if an id is blank, or an id or one of the further `texts` cannot be stored.
    pub(super) fn flaw(&self, texts: impl Iterator<Item = &'a StrBytes>) -> Option<&'static str> {
        let ids = [
            (self.member_id, "MemberId can't be empty."),
            (Some(self.group_id), "GroupId can't be empty."),
            (self.instance_id.as_ref(), "InstanceId can't be empty."),
            (self.rack_id.as_ref(), "RackId can't be empty."),
        ];
        let blank = ids.iter().find(|(id, _)| id.is_some_and(|id| id.bytes().all(|byte| byte <= b' ')));
        // Records have 16-bit lengths, and Kafka's tools read no longer string.
        let is_long = texts.chain(ids.iter().filter_map(|(id, _)| *id)).any(|text| text.len() > MAX_GROUP_ID_BYTES);
        blank.map(|(_, message)| *message).or(is_long.then_some("A string is longer than 32767 bytes."))
    }
}
