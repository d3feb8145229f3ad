//! `--delete` and `--delete-offsets`.

use weir_client::Admin;
use weir_protocol::ids::TopicPartition;

use super::table::table;
use super::{print_error, quoted};
use crate::admin::topic_lookup;
use crate::error::{CommandError, reason};
use crate::output;
use crate::subcommands::group::TopicPartitions;
use crate::terminal;

pub(super) async fn groups(admin: &Admin, names: &[&str]) -> Result<(), CommandError> {
    let (mut deleted, mut left) = (Vec::new(), Vec::new());
    for (name, answer) in admin.delete_groups(names).await {
        match answer {
            Ok(()) => deleted.push(quoted(&name)),
            Err(error) => {
                left.push(format!("* Group {} could not be deleted due to: {}", quoted(&name), reason(&error)));
            }
        }
    }
    let deleted = deleted.join(", ");
    if left.is_empty() {
        return output::print(&format!("Deletion of requested consumer groups ({deleted}) was successful."));
    }
    print_error("Deletion of some consumer groups failed:")?;
    output::print(&left.join("\n"))?;
    match &*deleted {
        "" => Ok(()),
        _ => output::print(&format!("\nThese consumer groups were deleted successfully: {deleted}")),
    }
}

pub(super) async fn offsets(admin: &Admin, name: &str, topics: &[TopicPartitions]) -> Result<(), CommandError> {
    let (mut partitions, mut rows) = (Vec::new(), Vec::new());
    for TopicPartitions { topic, partitions: indexes } in topics {
        if !indexes.is_empty() {
            partitions.extend(indexes.iter().map(|index| TopicPartition::new(&**topic, *index)));
            continue;
        }
        match topic_lookup::partitions(admin, topic, &[]).await {
            Ok(found) => partitions.extend(found),
            Err(error) => rows.push(vec![topic.clone(), "-".to_owned(), format!("Error: {error}")]),
        }
    }
    let answers = match admin.delete_offsets(name, &partitions).await {
        Ok(answers) if answers.iter().all(|(_, answer)| answer.is_ok()) => {
            let name = terminal::escaped(name, &[]);
            output::print(&format!("Request succeeded for deleting offsets from group {name}."))?;
            answers
        }
        Ok(answers) => {
            print_error("Encountered some partition-level error, see the follow-up details.")?;
            answers
        }
        Err(error) => {
            print_error(&reason(&error))?;
            partitions.into_iter().map(|partition| (partition, Err(error.clone()))).collect()
        }
    };
    rows.extend(answers.into_iter().map(|(partition, answer)| {
        let status =
            answer.map_or_else(|error| format!("Error: {}", reason(&error)), |()| format!("{:15}", "Successful"));
        vec![partition.topic.to_string(), partition.partition.to_string(), status]
    }));
    rows.sort_unstable();
    output::print(&format!("\n{}", table(&[("TOPIC", 15), ("PARTITION", 10), ("STATUS         ", 0)], &rows)))
}
