//! The messages of a file in the order in which AWS Glue's serializers count them.

use prost_reflect::MessageDescriptor;

use super::ProtobufSchema;

impl ProtobufSchema {
    /// The path of the message with this index among all of the file, sorted by full name. Entries of maps count too,
    /// but no record is one.
    pub(crate) fn sorted_message(&self, index: u32) -> Option<&[u32]> {
        let paths = self.sorted.get_or_init(|| {
            let mut all = Vec::new();
            add(self.linked.messages().collect(), &[], &mut all);
            all.sort_unstable_by(|(one, _), (other, _)| one.full_name().cmp(other.full_name()));
            all.into_iter().map(|(message, path)| (!message.is_map_entry()).then_some(path)).collect()
        });
        paths.get(index as usize)?.as_deref()
    }
}

fn add(messages: Vec<MessageDescriptor>, parent: &[u32], all: &mut Vec<(MessageDescriptor, Vec<u32>)>) {
    for (index, message) in (0..).zip(messages) {
        let path = [parent, &[index]].concat();
        add(message.child_messages().collect(), &path, all);
        all.push((message, path));
    }
}
