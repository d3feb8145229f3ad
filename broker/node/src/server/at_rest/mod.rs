//! Encryption at rest beyond the directories: the keys of the bucket, and what a node tells `weir security check`.

mod objects;
mod ring_keys;

use std::sync::Arc;

use weir_config::BrokerConfig;
use weir_private::troubles::{Facts, Kind, Severity, Trouble};
use weir_quorum::Controller;
use weir_storage::identity::{self, Owner};
use weir_storage::inspect::PlainBytes;

use objects::PlainObjects;
use ring_keys::{Tenant, Wrapping};
use weir_broker::process::StartError;
use weir_broker::process::troubles::Troubles;

/// Reads the master keys, and refuses a first key that does not open the bucket. Adds the checks of the directories,
/// which run only when that command asks.
pub(super) fn begin(config: &BrokerConfig, troubles: &Troubles) -> Result<(), StartError> {
    ring_keys::check_first_key(config, ring_keys::PATIENCE)?;
    let Some(keys) = config.master_keys()? else {
        troubles.watch_security(|| vec![without_key()]);
        return Ok(());
    };
    let (directories, owner) =
        (config.directories(), Owner { node_id: config.node_id, cluster_id: None, boot_id: None });
    troubles.watch_security(move || {
        let (mut plain, mut found) = (PlainBytes::default(), Vec::new());
        for directory in &directories {
            let wrapped = identity::inspect(directory, &owner).ok().flatten().and_then(|meta| meta.ring_key);
            if wrapped.is_some_and(|wrapped| !keys.is_current(&wrapped)) {
                found.push(under_former_key(
                    &directory.display().to_string(),
                    "make room on that disk and restart the node",
                ));
            }
            if let Err(error) = plain.add_directory(directory) {
                let what = format!("whatever {} holds", directory.display());
                found.push(in_the_clear(&what, &format!("make that directory readable: {error}")));
            }
        }
        let by_itself = "wait until the node has encrypted them, for which its disk needs room for one segment; if the \
                         number stays, see the node's log and restart it";
        let by_hand = "delete the folders whose names end in -stray, once you are sure that nothing in them is needed";
        for (bytes, place, next) in [(plain.in_use, "logs", by_itself), (plain.set_aside, "stray folders", by_hand)] {
            found.extend((bytes > 0).then(|| in_the_clear(&format!("{bytes} bytes of {place}"), next)));
        }
        found
    });
    Ok(())
}

/// Begins to wrap the bucket's ring keys under the current master key, and adds the checks of the bucket. Of the brokers in
/// service, that with the lowest id counts the plain objects.
pub(super) fn tend_bucket(
    config: &BrokerConfig,
    troubles: &Troubles,
    controller: &Arc<Controller>,
) -> Result<(), StartError> {
    let (Some(settings), Some(keys)) = (&config.bucket, config.key_wrap()?) else { return Ok(()) };
    let weak = Arc::downgrade(controller);
    let generation = Box::new(move || weak.upgrade().map_or(0, |it| it.image().bucket().state().generation));
    let tenant = Tenant { cluster_id: controller.cluster_id().clone(), generation };
    let wrapping = Wrapping::start(settings.bucket.clone(), keys, tenant).map_err(StartError::Thread)?;
    troubles.watch_security(move || {
        let trouble = |reason| under_former_key("the bucket", &format!("wait, or remove the cause: {reason}"));
        Vec::from_iter(wrapping.obstacle().map(trouble))
    });
    let objects = PlainObjects::new(settings.bucket.clone(), controller.cluster_id().clone());
    let (id, controller) = (config.node_id, Arc::downgrade(controller));
    troubles.watch_security(move || {
        let Some(image) = controller.upgrade().map(|controller| controller.image()) else { return Vec::new() };
        if image.brokers().any(|other| other.is_active() && other.id < id) {
            return Vec::new();
        }
        let by_retention = "wait until retention has removed their records, or trim the topics; the manifest of an idle \
                            partition goes with its next upload";
        match objects.count() {
            Ok(0) => Vec::new(),
            Ok(1) => vec![in_the_clear("1 object in the bucket", by_retention)],
            Ok(count) => vec![in_the_clear(&format!("{count} objects in the bucket"), by_retention)],
            Err(reason) => vec![in_the_clear("whatever the bucket holds", &format!("try again later: {reason}"))],
        }
    });
    Ok(())
}

fn under_former_key(place: &str, next: &str) -> Trouble {
    Trouble {
        facts: Facts::at(Kind::UnderFormerKey, place),
        severity: Severity::Problem,
        what: format!("under a former master key: {place}"),
        effect: "Their data may be lost if the former master key is removed now.".to_owned(),
        next: next.to_owned(),
    }
}

fn without_key() -> Trouble {
    Trouble {
        facts: Facts::of(Kind::WithoutMasterKey),
        severity: Severity::Note,
        what: "no master key".to_owned(),
        effect: "The node stores records and metadata in the clear.".to_owned(),
        next: "set encryption.key.file and restart the node".to_owned(),
    }
}

fn in_the_clear(what: &str, next: &str) -> Trouble {
    Trouble {
        facts: Facts::at(Kind::InTheClear, what),
        severity: Severity::Problem,
        what: format!("in the clear: {what}"),
        effect: "They were written without a master key, and can be read without one.".to_owned(),
        next: next.to_owned(),
    }
}
