//! The active controller's accounts for `controller_mutation_rate` (KIP-599) and
//! `serverless.limit.partition.mutations`.
//!
//! They hold for the whole cluster, whichever broker a client asks. They are soft state: another controller begins with
//! accounts of its own, as in Kafka.

use std::sync::Arc;
use std::time::{Duration, Instant};

use weir_controller::decide::{ControllerRequest, ControllerResponse};
use weir_controller::image::MetadataImage;
use weir_controller::quota::{Account, Accounts, Limit, Meter, QuotaWindow, Turns, throttle_time_ms};
use weir_protocol::quota::QuotaKey;

/// The time for which `serverless.limit.partition.mutations` is given.
const LIMIT_WINDOW: Duration = Duration::from_secs(300);

/// The accounts, and their clock.
#[derive(Debug)]
pub(crate) struct MutationQuotas {
    accounts: Accounts,
    turns: Turns,
    epoch: Instant,
}

/// The accounts that pay for a request that is being decided.
pub(super) struct Payer {
    account: Option<Account>,
    /// The user's part of the cluster's limit.
    turn: Option<(Arc<Meter>, Limit)>,
    is_strict: bool,
    now_ns: u64,
}

impl MutationQuotas {
    pub(crate) fn new(window: QuotaWindow) -> Self {
        Self { accounts: Accounts::new(window), turns: Turns::default(), epoch: Instant::now() }
    }

    /// Sets the allowance of a request that a quota or a limit applies to.
    pub(super) fn allow(&mut self, image: &MetadataImage, request: &mut ControllerRequest) -> Option<Payer> {
        let ControllerRequest::Metered(request) = request else { return None };
        let now_ns = self.epoch.elapsed().as_nanos() as u64;
        self.accounts.set_quotas(image.client_quotas(), now_ns);
        let client = (&*request.user, &*request.client_id);
        let [account] = self.accounts.of_client([QuotaKey::ControllerMutationRate], client, now_ns);
        request.allowance = account.as_ref().map(|account| account.allowance(now_ns));
        let turn = request.limits.as_mut().and_then(|limits| {
            let (meter, limit) = self.turns.of(&request.user, limits.max_mutations? as f64, LIMIT_WINDOW, now_ns);
            limits.allowance = Some(meter.allowance(&limit, now_ns));
            Some((meter, limit))
        });
        Some(Payer { account, turn, is_strict: request.is_strict, now_ns })
    }
}

impl Payer {
    /// Charges the mutations of a decision, and sets its throttle time. As in Kafka, a strict client has to wait only
    /// once it is refused something.
    pub(super) fn pay(self, response: &mut ControllerResponse) {
        let ControllerResponse::Metered(response) = response else { return };
        let mutations = response.mutations as f64;
        let of_quota = self.account.map(|account| account.charge(mutations, self.now_ns));
        let of_limit = self.turn.map(|(meter, limit)| meter.charge(&limit, mutations, self.now_ns).min(LIMIT_WINDOW));
        let debt = of_quota.max(of_limit).unwrap_or_default();
        if response.is_exceeded || (!self.is_strict && response.mutations > 0) {
            response.throttle_time_ms = throttle_time_ms(debt);
        }
    }
}
