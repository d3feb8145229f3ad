//! Bugs that can be planted, one for each rule: the suite proves that it would find each.

use clap::ValueEnum;

use crate::Scene;
use crate::group::rules::Rule;
use crate::queue::rules::Rule as QueueRule;
use crate::transaction::rules::Rule as TransactionRule;

/// A bug that breaks a rule on purpose.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Bug {
    /// A leader acknowledges what it has appended, before its followers have it.
    AcknowledgeOnAppend,
    /// A follower promises records that it was sent before they are in its log.
    PromiseBeforeAppend,
    /// A follower that is told where its log diverges from the leader's goes on without truncating it.
    IgnoreDivergence,
    /// A leader that has been replaced goes on as before.
    KeepLeadingAfterEpoch,
    /// A broker takes a role from older metadata than it has already acted on.
    TakeOlderRole,
    /// A leader forgets its proposal, and counts with the earlier ISR until the metadata changes.
    ForgetProposal,
    /// The controller elects any replica that is alive, in sync or not.
    ElectOutsideIsr,
    /// A leader goes on committing below `min.insync.replicas`, where eligible leaders no longer get every record.
    CommitBelowMinIsr,
    /// The controller takes the logs of a machine that lost power for intact.
    TrustUncleanStart,
    /// Brokers report the logs of leaderless partitions as empty.
    HideLogs,
    /// A follower takes the answer to an earlier fetch for one to the fetch under way.
    AppendLateAnswers,
    /// The group coordinator answers an OffsetCommit as soon as it is in its own log.
    AnswerCommitOnAppend,
    /// It shows offsets as soon as they are in its own log.
    ShowOffsetsOnAppend,
    /// It goes on answering when the partition has another leader.
    AnswerWhenDeposed,
    /// It reads its log only up to its own high watermark, which may be late.
    LoadToHighWatermark,
    /// It reads the offsets from its log, but not the generations.
    LoadOffsetsAlone,
    /// It reads generations from its log without their members.
    LoadNoMembers,
    /// It gives each member of a generation what the first was given.
    GiveAllOneAssignment,
    /// It does not tell members that their generation is over.
    KeepMembersInTheDark,
    /// It tells a member of a consumer group its partitions as soon as they are in its own log.
    AssignOnAppend,
    /// It reads a consumer group from its log without the partitions that the members hold.
    LoadNoAssignments,
    /// It reads a consumer group from its log without its epochs.
    LoadNoEpochs,
    /// It reads a streams group from its log without the tasks that the members hold.
    LoadNoTasks,
    /// The transaction coordinator takes a partition's refusal of a marker for success.
    LoseMarker,
    /// It reads its log without the epochs that InitProducerId has given out.
    ReuseEpoch,
    /// It sends markers as soon as the decision is in its own log.
    MarkBeforeReplication,
    /// It answers an EndTxn as soon as the decision is in its own log.
    AnswerEndOnAppend,
    /// It looks at timeouts only when a request comes.
    IgnoreTimeouts,
    /// A leader appends a marker of version 2 that has the epoch of the open transaction.
    TakeLateMarkers,
    /// A leader appends a marker of version 1 after a later attempt of its coordinator.
    TakeLateAttempts,
    /// A cleaner removes tombstones and markers that other replicas still need.
    CleanAlone,
    /// It removes them before `delete.retention.ms` is over.
    IgnoreHorizons,
    /// It removes the emptied batches with which leader epochs begin.
    DropEpochStarts,
    /// It removes the emptied batches that hold the last sequences of producers.
    DropLastSequences,
    /// A provisioner removes the instance that has the broker's id now, whatever its handle.
    IgnoreHandles,
    /// A controller that has been replaced removes an instance without the quorum's permit.
    RemoveWithoutPermit,
    /// The autoscaler takes every broker that the provisioner lists for its own.
    ClaimEveryBroker,
    /// It allows one broker more than the ceiling.
    IgnoreCeiling,
    /// Its shell does not tell it of calls that failed.
    DropFailures,
    /// Its shell begins anew after a call that failed, and so knows of no pause.
    RestartAfterFailure,
    /// Its problems are not shown.
    HideProblems,
    /// An operator's moves are not pinned against the balancer.
    ForgetPins,
    /// Reports do not tell the balancer of an upgrade.
    HideRelease,
    /// The balancer takes every restart for a loss.
    RebuildAtOnce,
    /// A leader uploads records that its followers do not have yet.
    UploadUncommitted,
    /// It uploads a part without its aborted transactions.
    ForgetAborted,
    /// The controller commits the upload of a leader that has been replaced.
    CommitWhenDeposed,
    /// A leader that lacks uploaded records leads with the log that it has.
    LeadWithoutBucket,
    /// A leader judges a follower's log by the epochs on its disk alone.
    IgnoreUploadedEpochs,
    /// A replica that starts after the uploaded records does not load their producers.
    StartWithoutProducers,
    /// A replica deletes segments by `local.retention.ms`, whether they were uploaded or not.
    DeleteBeforeUpload,
    /// It keeps expired segments until they are uploaded.
    KeepUntilUploaded,
    /// Retention counts the records twice that are on disk and in the bucket.
    CountBytesTwice,
    /// DeleteRecords is answered although the controller has not committed the new start.
    DeleteRecordsOnDisk,
    /// The sweep deletes objects whose commit may still come.
    SweepUnsettled,
    /// It keeps the objects of uploads that failed, if another upload has committed their offsets.
    KeepFailedUploads,
    /// A queue finishes records although their dead letters could not be written.
    FinishWithoutLetter,
    /// It forgets which letters it has revived.
    ReviveAgain,
    /// Retention does not wait for a queue.
    ExpireUnfinished,
    /// The group coordinator appends a share partition's progress before its pages.
    StoreHeadFirst,
    /// It answers a write of that state as soon as it is in its own log.
    AnswerStateOnAppend,
    /// A queue confirms an acknowledgement before its write.
    ConfirmBeforeWrite,
    /// It takes a fenced write for a stored one.
    IgnoreFencing,
    /// It releases another member's records too when a session ends.
    EndWrongSession,
    /// It does not tell its core the keys of records.
    IgnoreKeys,
    /// It does not tell its core their times.
    IgnoreTimes,
    /// It delivers released records again at once.
    SkipBackoff,
    /// It locks one record more than the window allows.
    WidenWindow,
    /// It allows one delivery more than the limit.
    DeliverOnceMore,
    /// It does not wake its fetches when the core has news.
    DropNews,
    /// A leader acknowledges batches that are still on their way through the bucket.
    AcknowledgeUnrelayed,
    /// It uses the locations of an earlier leader epoch.
    KeepLedger,
    /// It judges the lag of a relayed follower like that of any other.
    JudgeAsDirect,
    /// It takes a switch of `replication.path` for no change of routes, and awaits no stand-in.
    IgnoreSwitch,
    /// A stand-in forwards batches in the order in which their transfers end.
    ForwardWhenUploaded,
    /// It does not tell its core the sequences of batches.
    HideSequences,
    /// A broker uses downloaded bytes without the sender's checksum.
    TrustDownloads,
    /// It does not tell its breaker of failed uploads.
    IgnoreFailedUploads,
    /// It never probes a store that has failed.
    NeverProbe,
    /// It forgets each listing of the relay's objects before the next.
    ForgetListings,
    /// An old leader reports a hand-over as drained before its followers have its log.
    YieldWithoutDrain,
    /// It reports that it has settled while it still holds writes.
    SettleEarly,
    /// A leader fails the writes that wait when it gets a new epoch.
    FailWritesOfEarlierEpoch,
    /// A leader removes all hidden records, whether their changes are final or not.
    ReleaseAllHidden,
    /// A broker gives its logs a shortened retention or a new policy at once.
    ApplyRetentionAtOnce,
    /// It applies a shorter `undo.retention.ms` at once.
    ShortenDayAtOnce,
    /// It keeps the folders of a topic whose deletion is final.
    KeepHiddenFolders,
}

impl Bug {
    pub(crate) fn all() -> &'static [Bug] {
        Self::value_variants()
    }

    /// The world in which it is planted.
    pub(crate) fn scene(self) -> Scene {
        match self {
            Bug::CleanAlone | Bug::IgnoreHorizons | Bug::DropEpochStarts | Bug::DropLastSequences => Scene::Cleaning,
            Bug::IgnoreHandles | Bug::RemoveWithoutPermit | Bug::ClaimEveryBroker | Bug::IgnoreCeiling => {
                Scene::Scaling
            }
            Bug::DropFailures | Bug::RestartAfterFailure | Bug::HideProblems => Scene::Scaling,
            Bug::ForgetPins | Bug::HideRelease | Bug::RebuildAtOnce => Scene::Balancer,
            Bug::UploadUncommitted | Bug::ForgetAborted | Bug::CommitWhenDeposed => Scene::Tiering,
            Bug::LeadWithoutBucket | Bug::IgnoreUploadedEpochs | Bug::StartWithoutProducers => Scene::Tiering,
            Bug::DeleteBeforeUpload | Bug::KeepUntilUploaded | Bug::CountBytesTwice => Scene::Tiering,
            Bug::DeleteRecordsOnDisk | Bug::SweepUnsettled | Bug::KeepFailedUploads => Scene::Tiering,
            Bug::AcknowledgeUnrelayed | Bug::KeepLedger | Bug::JudgeAsDirect | Bug::IgnoreSwitch => Scene::Relay,
            Bug::ForwardWhenUploaded | Bug::HideSequences | Bug::TrustDownloads => Scene::Relay,
            Bug::IgnoreFailedUploads | Bug::NeverProbe | Bug::ForgetListings => Scene::Relay,
            Bug::YieldWithoutDrain | Bug::SettleEarly | Bug::FailWritesOfEarlierEpoch => Scene::Maintenance,
            Bug::ReleaseAllHidden | Bug::ApplyRetentionAtOnce => Scene::Undo,
            Bug::ShortenDayAtOnce | Bug::KeepHiddenFolders => Scene::Undo,
            _ if self.queue_rule().is_some() => Scene::Queue,
            _ if self.transaction_rule().is_some() => Scene::Transactions,
            _ => Scene::Cluster,
        }
    }

    /// The rule of queues that finds the bug; the others do not count then.
    pub(crate) fn queue_rule(self) -> Option<QueueRule> {
        match self {
            Bug::FinishWithoutLetter | Bug::StoreHeadFirst | Bug::ExpireUnfinished => Some(QueueRule::NothingIsLost),
            Bug::ReviveAgain => Some(QueueRule::RedrivenOnce),
            Bug::AnswerStateOnAppend | Bug::ConfirmBeforeWrite | Bug::IgnoreFencing => {
                Some(QueueRule::ConfirmedIsFinal)
            }
            Bug::EndWrongSession => Some(QueueRule::OneHolder),
            Bug::IgnoreKeys => Some(QueueRule::OrderByKey),
            Bug::IgnoreTimes | Bug::SkipBackoff => Some(QueueRule::NothingIsEarly),
            Bug::WidenWindow => Some(QueueRule::WindowHolds),
            Bug::DeliverOnceMore => Some(QueueRule::DeliveriesAreLimited),
            Bug::DropNews => Some(QueueRule::FetchesWake),
            _ => None,
        }
    }

    /// The rule of transactions that finds the bug; the others do not count then.
    pub(crate) fn transaction_rule(self) -> Option<TransactionRule> {
        match self {
            Bug::LoseMarker | Bug::TakeLateMarkers | Bug::TakeLateAttempts => Some(TransactionRule::OneOutcome),
            Bug::ReuseEpoch => Some(TransactionRule::EpochsAreUnique),
            Bug::MarkBeforeReplication => Some(TransactionRule::DecisionComesFirst),
            Bug::AnswerEndOnAppend => Some(TransactionRule::AsAcknowledged),
            Bug::IgnoreTimeouts => Some(TransactionRule::NothingStaysOpen),
            _ => None,
        }
    }

    /// The rule of the groups that finds the bug; the others do not count then, so that each proves itself.
    pub(crate) fn group_rule(self) -> Option<Rule> {
        match self {
            Bug::AnswerCommitOnAppend => Some(Rule::CommitsStay),
            Bug::ShowOffsetsOnAppend | Bug::AnswerWhenDeposed => Some(Rule::OnlyCommittedIsShown),
            Bug::LoadToHighWatermark => Some(Rule::StateIsTheLogs),
            Bug::LoadOffsetsAlone => Some(Rule::GenerationsGoOn),
            Bug::LoadNoMembers => Some(Rule::MembersKeepOffsets),
            Bug::GiveAllOneAssignment => Some(Rule::OneOwner),
            Bug::KeepMembersInTheDark => Some(Rule::MembersAreTold),
            Bug::AssignOnAppend => Some(Rule::AssignmentsAreCommitted),
            Bug::LoadNoAssignments | Bug::LoadNoTasks => Some(Rule::OneHolder),
            Bug::LoadNoEpochs => Some(Rule::EpochsGoOn),
            _ => None,
        }
    }
}
