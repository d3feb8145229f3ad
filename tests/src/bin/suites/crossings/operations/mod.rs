//! The operations. To add one, write a function and give it a row in [`OPERATIONS`].
//!
//! An operation runs beside any other, so it expects refusals. Before it ends it takes back whatever would keep the
//! cluster from being well. Its error is a finding.

mod apply;
mod balancer;
mod bucket;
mod certificates;
mod cleaning;
mod configs;
mod console;
mod deletion;
mod deliveries;
mod drain;
mod http;
mod kill;
mod last_step;
mod letters;
mod links;
mod move_dir;
mod move_replicas;
mod queues;
mod read;
mod restore;
mod rows;
mod scaling;
mod schemas;
mod share_groups;
mod telemetry;
mod topic_restore;
mod trim;
mod validation;

use std::thread;
use std::time::Duration;

use rand::RngExt;
use rand::rngs::StdRng;

use weir_tests::load::AnyError;

use crate::crossings::stage::{Mode, Stage};

/// A row of the list.
pub(crate) struct Operation {
    pub(crate) name: &'static str,
    /// The smallest cluster in which it makes sense.
    pub(crate) least_nodes: usize,
    /// How often it starts in a round.
    pub(crate) times: usize,
    /// Whether the cluster must have a bucket.
    pub(crate) needs_bucket: bool,
    /// Whether it needs more than the keyed load: the queue, or records in the plain topic.
    pub(crate) needs_loads: bool,
    /// The mode that the cluster must run in, if only one will do.
    pub(crate) mode: Option<Mode>,
    pub(crate) run: fn(&Stage, &mut StdRng) -> Outcome,
}

/// Whether an operation did what it is there for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Effect {
    Taken,
    /// It was refused, or came too late.
    Missed,
}

type Outcome = Result<Effect, AnyError>;

/// Name, least nodes, times in a round, function.
pub(crate) const OPERATIONS: &[Operation] = &[
    row("move-dir", 1, 3, move_dir::repeated),
    fixed(row("move-dir-back", 1, 3, move_dir::taken_back)),
    fixed(row("move-dir-back-before-rename", 1, 1, move_dir::taken_back_before_rename)),
    fixed(row("move-dir-back-after-rename", 1, 1, move_dir::taken_back_after_rename)),
    fixed(row("move-dir-elsewhere", 3, 1, move_dir::redirected)),
    fixed(row("move-dir-overtaken", 1, 2, move_dir::overtaken)),
    row("move", 3, 3, move_replicas::repeated),
    with_loads(fixed(row("move-cancelled", 3, 1, move_replicas::cancelled))),
    with_loads(fixed(row("move-elsewhere", 3, 1, move_replicas::redirected))),
    fixed(row("move-away-and-back", 3, 1, move_replicas::away_and_back)),
    row("replication-factor", 3, 2, move_replicas::replication_factor),
    fixed(row("elect", 3, 2, move_replicas::elect)),
    with_loads(fixed(row("balancer-rebuild", 3, 1, balancer::rebuild))),
    fixed(row("balancer-level", 3, 1, balancer::level)),
    row("drain", 1, 1, drain::taken_back),
    row("clean", 1, 2, cleaning::forced),
    fixed(row("clean-overtaken", 1, 2, cleaning::overtaken)),
    row("trim", 1, 2, trim::any),
    row("policy", 1, 2, configs::policy),
    row("retention", 1, 1, configs::retention),
    row("more-partitions", 1, 1, configs::more_partitions),
    row("apply", 1, 1, apply::pruned),
    row("apply-interrupted", 1, 2, apply::interrupted),
    row("recreate", 1, 1, deletion::recreate),
    fixed(row("recreate-before-rename", 1, 1, deletion::recreate_before_rename)),
    fixed(row("certificate", 1, 1, certificates::renew)),
    fixed(row("certificate-refused", 1, 1, certificates::offer_bad_one)),
    fixed(row("restore-node", 3, 1, restore::whole_node)),
    fixed(row("restore-directory", 3, 1, restore::last_directory)),
    fixed(row("restore-first-directory", 3, 1, restore::first_directory)),
    row("kill", 1, 1, kill::any_time),
    fixed(row("kill-in-last-step", 1, 1, kill::in_last_step)),
    row("read", 1, 8, read::leader),
    with_loads(row("queue-create", 1, 1, queues::create_again)),
    with_loads(row("queue-redrive", 1, 3, queues::redrive)),
    with_loads(row("queue-retry-letter", 1, 2, queues::retry_letter)),
    with_loads(row("queue-setting", 1, 3, queues::setting)),
    with_loads(row("share-refused", 1, 2, queues::refused)),
    row("share-reset", 1, 1, share_groups::reset),
    row("share-delete-offsets", 1, 1, share_groups::delete_offsets),
    row("share-delete", 1, 1, share_groups::delete),
    row("queue-purge", 1, 1, share_groups::purge_queue),
    row("queue-single-letters", 1, 2, letters::of_queue),
    row("queue-delete", 1, 1, share_groups::delete_queue),
    row("subscription", 1, 2, telemetry::subscribe),
    row("schema-register", 1, 3, schemas::register),
    row("schema-delete", 1, 2, schemas::delete),
    row("schema-config", 1, 1, schemas::config),
    row("schema-mode", 1, 1, schemas::mode),
    row("validation", 1, 1, validation::on_and_off),
    row("validation-count", 1, 1, validation::count),
    row("http", 1, 4, http::write_and_read),
    row("http-refused", 1, 2, http::offer_bad_record),
    row("console", 1, 4, console::look),
    row("console-search", 1, 2, console::search),
    row("console-send-again", 1, 2, console::send_again),
    row("console-trim", 1, 1, console::trim),
    row("delivery-pause", 1, 2, deliveries::pause),
    row("delivery-pause-keyed", 1, 2, deliveries::pause_keyed),
    row("delivery-alter", 1, 2, deliveries::alter),
    row("delivery-recreate", 1, 1, deliveries::recreate),
    row("delivery-taken-back", 1, 2, deliveries::taken_back),
    row("delivery-redrive", 1, 1, rows::redrive),
    row("delivery-single-letters", 1, 1, rows::single_letters),
    row("delivery-erase", 1, 1, rows::erase),
    row("delivery-keep-rows", 1, 1, rows::keep),
    row("link-pause", 1, 1, links::pause),
    row("link-throttle", 1, 1, links::throttle),
    row("link-recreate", 1, 1, links::recreate),
    row("link-promote", 1, 1, links::promote),
    row("link-rewind", 1, 1, links::rewind),
    row("link-read", 1, 3, links::read),
    row("link-kill-source", 1, 1, links::kill_source),
    with_bucket("tiering-off", 2, bucket::off_and_on),
    with_bucket("stop-copying", 1, bucket::stop_copying),
    with_bucket("local-retention", 2, bucket::local_retention),
    with_bucket("trim-in-bucket", 2, bucket::trim),
    with_bucket("topic-restore", 1, topic_restore::trimmed_and_deleted),
    with_bucket("master-key", 1, bucket::master_key),
    fixed(with_bucket("disaster", 1, bucket::disaster)),
    fixed(Operation { least_nodes: 3, ..with_bucket("replication-path", 3, configs::replication_path) }),
    serverless("resize", 3, scaling::resize),
    serverless("wide-topic", 1, scaling::wide_topic),
    serverless("drain-added", 1, scaling::drain),
    serverless("kill-added", 2, scaling::kill),
];

const fn row(
    name: &'static str,
    least_nodes: usize,
    times: usize,
    run: fn(&Stage, &mut StdRng) -> Outcome,
) -> Operation {
    Operation { name, least_nodes, times, needs_bucket: false, needs_loads: false, mode: None, run }
}

const fn with_bucket(name: &'static str, times: usize, run: fn(&Stage, &mut StdRng) -> Outcome) -> Operation {
    Operation { needs_bucket: true, ..row(name, 1, times, run) }
}

const fn with_loads(operation: Operation) -> Operation {
    Operation { needs_loads: true, ..operation }
}

const fn serverless(name: &'static str, times: usize, run: fn(&Stage, &mut StdRng) -> Outcome) -> Operation {
    Operation { mode: Some(Mode::Serverless), ..row(name, 1, times, run) }
}

/// For an operation that needs every broker to be a node of the suite, or replicas to stay where it has put them.
const fn fixed(operation: Operation) -> Operation {
    Operation { mode: Some(Mode::Fixed), ..operation }
}

/// The outcome of an operation that had no error.
fn effect(is_taken: bool) -> Outcome {
    Ok(if is_taken { Effect::Taken } else { Effect::Missed })
}

/// Lets a random time pass, so that the next step meets the cluster in any state.
fn linger(random: &mut StdRng, max_ms: u64) {
    thread::sleep(random.random_range(Duration::ZERO..Duration::from_millis(max_ms)));
}

/// Draws one of a few things.
fn one_of<T, const N: usize>(random: &mut StdRng, choices: [T; N]) -> T {
    choices.into_iter().nth(random.random_range(0..N)).expect("the index is below the length")
}
