//! The active controller's accounts for `controller_mutation_rate` (KIP-599).
//!
//! They hold for the whole cluster, whichever broker a client asks. They are soft state: another controller begins with
//! accounts of its own, as in Kafka.

use std::time::Instant;

use weir_protocol::quota::QuotaKey;

use crate::decide::{ControllerRequest, ControllerResponse};
use crate::image::MetadataImage;
use crate::quota::{Account, Accounts, QuotaWindow, throttle_time_ms};

/// The accounts, and their clock.
#[derive(Debug)]
pub(crate) struct MutationQuotas {
    accounts: Accounts,
    epoch: Instant,
}

/// The account that pays for a request that is being decided.
pub(super) struct Payer {
    account: Account,
    is_strict: bool,
    now_ns: u64,
}

impl MutationQuotas {
    pub(crate) fn new(window: QuotaWindow) -> Self {
        Self { accounts: Accounts::new(window), epoch: Instant::now() }
    }

    /// Sets the allowance of a request that a quota limits.
    pub(super) fn allow(&mut self, image: &MetadataImage, request: &mut ControllerRequest) -> Option<Payer> {
        let ControllerRequest::Metered(request) = request else { return None };
        let now_ns = self.epoch.elapsed().as_nanos() as u64;
        self.accounts.set_quotas(image.client_quotas(), now_ns);
        let client = (&*request.user, &*request.client_id);
        let [account] = self.accounts.of_client([QuotaKey::ControllerMutationRate], client, now_ns);
        request.allowance = account.as_ref().map(|account| account.allowance(now_ns));
        Some(Payer { account: account?, is_strict: request.is_strict, now_ns })
    }
}

impl Payer {
    /// Charges the mutations of a decision, and sets its throttle time. As in Kafka, a strict client has to wait only
    /// once it is refused something.
    pub(super) fn pay(self, response: &mut ControllerResponse) {
        let ControllerResponse::Metered(response) = response else { return };
        let debt = self.account.charge(response.mutations as f64, self.now_ns);
        if response.is_exceeded || (!self.is_strict && response.mutations > 0) {
            response.throttle_time_ms = throttle_time_ms(debt);
        }
    }
}
