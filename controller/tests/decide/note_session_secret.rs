//! NoteSessionSecret.

use weir_controller::decide::{AlterConfigsRequest, NoteSessionSecretRequest, ResourceConfigValues, session_secret};
use weir_controller::image::ConfigResource;

use crate::decide::cluster::{Cluster, decided};

fn offer(cluster: &mut Cluster, secret: &str, replaces: bool) -> bool {
    decided!(cluster, NoteSessionSecret(NoteSessionSecretRequest { secret: secret.into(), replaces })).1
}

#[test]
fn the_first_secret_stays_until_it_is_replaced_on_purpose() {
    let mut cluster = Cluster::of(&[1]);
    assert_eq!([offer(&mut cluster, "a", false), offer(&mut cluster, "b", false)], [true, false]);
    let resources = vec![ResourceConfigValues { resource: ConfigResource::default_broker(), configs: vec![] }];
    let (records, _) = decided!(cluster, AlterConfigs(AlterConfigsRequest { resources, validate_only: false }));
    assert_eq!((records.len(), session_secret(&cluster.image)), (0, Some("a")));
    assert!(offer(&mut cluster, "c", true));
    assert_eq!(session_secret(&cluster.image), Some("c"));
}
