//! Instances that the metadata do not know, as after a restore of the controllers.

use weir_node::serverless::provisioner::{Provisioner, Roster};
use weir_protocol::ids::BrokerId;

use super::setup::{docker, started, webhook};

async fn check_stranger_is_not_listed(provisioner: &dyn Provisioner) {
    let (known, stranger) = (started(provisioner, 5000).await, started(provisioner, 5001).await);
    // The cluster may use the stranger's id again.
    for added in [&[5000][..], &[5000, 5001]] {
        provisioner.follow(Roster { added: added.iter().copied().map(BrokerId).collect(), ..Roster::default() });
        assert_eq!(provisioner.list().await.unwrap(), std::slice::from_ref(&known));
        assert!(provisioner.warning().unwrap().what.contains("broker 5001"));
    }
    provisioner.remove(&stranger).await.unwrap();
    provisioner.list().await.unwrap();
    assert_eq!(provisioner.warning(), None);
}

#[tokio::test]
async fn a_container_that_the_metadata_lack_is_not_offered_for_removal() {
    let setup = docker();
    check_stranger_is_not_listed(&*setup.provisioner()).await;
}

#[tokio::test]
async fn a_webhooks_instance_that_the_metadata_lack_is_not_offered_for_removal() {
    let setup = webhook();
    check_stranger_is_not_listed(&*setup.provisioner()).await;
}
