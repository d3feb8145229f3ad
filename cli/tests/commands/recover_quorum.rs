//! `weir recover-quorum`, as far as a node without a cluster can show it.

use std::fs;
use std::os::unix::fs::chown;
use std::process::Command;

use crate::commands::CommandOutput;

/// Owner of the data, whom root may not become.
const OWNER: u32 = 1000;

#[test]
fn root_without_capabilities_recovers_a_quorum_as_root() {
    if !rustix::process::geteuid().is_root() {
        println!("skipped: only root has capabilities to lose");
        return;
    }
    let directory = tempfile::tempdir().expect("a directory");
    let (data, defaults) = (directory.path().join("data"), directory.path().join("image.properties"));
    fs::create_dir(&data).and_then(|()| chown(&data, Some(OWNER), None)).expect("root makes it");
    fs::write(&defaults, "").expect("a file");
    let mut command = Command::new("setpriv");
    command.args(["--bounding-set=-setuid,-setgid", env!("CARGO_BIN_EXE_weir"), "recover-quorum", "--lost", "2"]);
    command.args(["-o", &format!("log.dirs={}", data.display())]).env("WEIR_IMAGE_DEFAULTS", &defaults);
    let ended: CommandOutput = command.output().expect("setpriv starts").into();
    ended.failed(1, &["this runs as root, as the broker does", "node 1 holds no metadata of a cluster"]);
}
