//! `weir client refusals`.

use weir_admin::clients::{NOT_LISTED, OWN_ONLY, attempt, missing_right, reason, refusals_of_cluster};
use weir_client::timestamp;
use weir_private::refusals::{Refusal, Refusals};

use crate::error::CommandError;
use crate::output::{self, Format, numbers, or_dash, words};

pub(super) fn print(answers: Vec<Refusals>, format: Format) -> Result<(), CommandError> {
    let Refusals { refusals, is_own_only } = refusals_of_cluster(answers);
    if is_own_only {
        output::remark(OWN_ONLY);
    }
    if format == Format::Json {
        return output::print_json(&refusals);
    }
    let columns = [
        words("LAST SEEN"),
        numbers("COUNT"),
        words("USER"),
        words("CLIENT ID"),
        words("HOST"),
        words("REJECTED"),
        words("CAUSE"),
    ];
    output::print(&output::table(columns, refusals.iter().map(row)))?;
    output::remark(NOT_LISTED);
    if refusals.iter().any(|refusal| missing_right(&refusal.cause).is_some()) {
        output::remark("`weir acl allow USER --operation NAME --topic NAME` gives a missing right");
    }
    Ok(())
}

fn row(refusal: &Refusal) -> [String; 7] {
    [
        timestamp::format(refusal.last_ms),
        refusal.count.to_string(),
        or_dash(refusal.user.as_ref()),
        or_dash(refusal.client_id.as_ref()),
        refusal.host.to_string(),
        attempt(&refusal.cause),
        reason(&refusal.cause),
    ]
}
