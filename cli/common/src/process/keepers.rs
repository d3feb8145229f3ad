//! The wait of an added broker for the end of the nodes that keep it running.
//!
//! Its standard input is a pipe from the node that started it. Its standard output is the file in which nodes look for
//! its process id.

use std::fs::File;
use std::io::{self, Write};
use std::path::Path;

/// The source of this module's lines in the log. It has the name of the program, not that of this crate.
const LOG_TARGET: &str = "weir::process::keepers";

/// Returns once the starter has gone, and so have all nodes that lock the file `tether`, if there is one.
pub fn wait_for_their_end(tether: Option<&Path>) {
    // What cannot be waited for has ended too.
    let _ = io::copy(&mut io::stdin(), &mut io::sink());
    let Some(tether) = tether else { return };
    if let Err(error) = leave_process_id() {
        tracing::warn!(target: LOG_TARGET, %error, "no node may be able to stop this added broker: its process id cannot be written");
    }
    let _ = File::open(tether).and_then(|file| file.lock());
}

/// Writes the id, if the starter was killed before it did so.
fn leave_process_id() -> io::Result<()> {
    let mut output = io::stdout();
    if rustix::fs::fstat(&output)?.st_size == 0 {
        write!(output, "{}", std::process::id())?;
    }
    output.flush()
}
