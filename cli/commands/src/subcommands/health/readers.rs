//! Asks which members of consumer groups have records to read, and whether they do.

use std::collections::{BTreeMap, HashMap};
use std::io::{self, IsTerminal};
use std::time::Duration;

use futures_util::future::try_join_all;
use weir_admin::groups::positions::lag;
use weir_admin::health::{Answer, Limit, NoAnswer, Reader};
use weir_client::{Admin, ClientError, CommittedOffsets, GroupResults, Isolation, OffsetSpec};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::TopicPartition;
use weir_protocol::ordered::Ordered;

use crate::admin::ends::ends;
use crate::error::CommandError;
use crate::output::remark;

/// The name of a group, and the id that it gave to a member.
type MemberKey = (String, String);

#[derive(Debug, PartialEq, Eq)]
struct Member {
    /// Its `client.id` and its address, in words.
    name: String,
    /// The committed offsets of the partitions that it reads.
    committed: CommittedOffsets,
}

impl From<CommandError> for NoAnswer {
    fn from(error: CommandError) -> Self {
        match error {
            CommandError::Client { source, .. } => Self::from(*source),
            error => Self::Failed(error.to_string()),
        }
    }
}

/// The members for which records wait, after they were watched for as long as `watch` says.
pub(super) async fn ask(admin: &Admin, within: Duration, watch: Option<Duration>) -> Answer<Vec<Reader>> {
    let asked = async {
        let members = members(admin).await?;
        let readers = readers(admin, &members).await?;
        Ok::<_, CommandError>((members, readers))
    };
    let (before, readers) = Limit::new(within).keep(asked).await?;
    let Some(watch) = watch.filter(|_| !readers.is_empty()) else { return Ok(readers.into_values().collect()) };
    if io::stderr().is_terminal() {
        remark(&format!("watching consumer groups for {}", humantime::format_duration(watch)));
    }
    tokio::time::sleep(watch).await;
    let after = Limit::new(within).keep(members(admin)).await?;
    let mark = |(key, reader): (MemberKey, Reader)| {
        // A member that has got or lost partitions meanwhile is not at a standstill.
        let stood_still = after.get(&key) == before.get(&key);
        Reader { idle: if stood_still { watch } else { Duration::ZERO }, ..reader }
    };
    Ok(readers.into_iter().map(mark).collect())
}

/// The members of every group but share groups: those commit nothing, and one slow record holds their start offset.
async fn members(admin: &Admin) -> Result<BTreeMap<MemberKey, Member>, CommandError> {
    let listed = admin.list_groups().await.map_err(|error| CommandError::client("list the groups", error))?;
    let with_members = listed.iter().filter(|(_, group)| group.state.as_deref() != Some("Empty"));
    let committing = with_members.filter(|(_, group)| group.group_type.as_deref() != Some("share"));
    let names: Vec<&str> = committing.map(|(name, _)| name.as_str()).collect();
    let (described, committed) =
        tokio::join!(admin.describe_groups_of_any_type(&names), admin.committed_offsets(&names));
    let (described, mut committed) = (existing(described)?, existing(committed)?);
    let mut members = BTreeMap::new();
    for (group, description) in described {
        let offsets = committed.remove(&group).unwrap_or_default();
        for it in description.members {
            let name = format!("{} at {}", it.client_id, it.host);
            let committed = it.partitions.into_iter().filter_map(|partition| {
                let offset = *offsets.get(&partition)?;
                Some((partition, offset))
            });
            let committed = committed.into_map();
            members.insert((group.clone(), it.id), Member { name, committed });
        }
    }
    Ok(members)
}

/// The answers about groups that exist. Some were deleted since they were listed.
fn existing<T>(answers: GroupResults<T>) -> Result<BTreeMap<String, T>, CommandError> {
    let mut found = BTreeMap::new();
    for (name, answer) in answers {
        match answer {
            Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => {}
            answer => {
                let answer = answer.map_err(|error| CommandError::client(format!("get group {name}"), error))?;
                found.insert(name, answer);
            }
        }
    }
    Ok(found)
}

/// The members for which records wait.
async fn readers(
    admin: &Admin,
    members: &BTreeMap<MemberKey, Member>,
) -> Result<BTreeMap<MemberKey, Reader>, CommandError> {
    let partitions = members.values().flat_map(|member| member.committed.keys()).into_set();
    let ends = ends(admin, &partitions).await?;
    let readers = members.iter().map(|((group, _), member)| reader(admin, group, member, &ends));
    let readers = try_join_all(readers).await;
    let readers = readers.map_err(|error| CommandError::client("look at the records that wait", error))?;
    Ok(members.keys().cloned().zip(readers).filter_map(|(key, reader)| Some((key, reader?))).into_map())
}

/// The member, if records wait for it.
async fn reader(
    admin: &Admin,
    group: &str,
    member: &Member,
    ends: &HashMap<TopicPartition, i64>,
) -> Result<Option<Reader>, ClientError> {
    let lags = member.committed.iter().filter_map(|(it, offset)| Some((lag(*offset, *ends.get(it)?), it, *offset)));
    let lags: Vec<_> = lags.filter(|(lag, ..)| *lag > 0).collect();
    let Some(&(_, partition, next)) = lags.iter().max() else { return Ok(None) };
    let next_ms = match admin.client().record_time(partition, next).await {
        // A user who may describe a topic may not always read it.
        Err(error) if error.code() == Some(ErrorCode::TopicAuthorizationFailed) => None,
        time => time?,
    };
    // Only transaction markers may be left, and no member commits an offset for those.
    let Some(next_ms) = next_ms else { return Ok(None) };
    let newest = [(partition.clone(), OffsetSpec::MaxTimestamp)];
    let newest = admin.client().list_offsets(&newest, Isolation::ReadUncommitted).await?;
    let newest_ms = newest.values().find_map(|newest| newest.timestamp).unwrap_or(next_ms);
    Ok(Some(Reader {
        group: group.to_owned(),
        member: member.name.clone(),
        lag: lags.iter().map(|(lag, ..)| lag).sum(),
        behind: Duration::from_millis(newest_ms.saturating_sub(next_ms).max(0).unsigned_abs()),
        idle: Duration::ZERO,
    }))
}
