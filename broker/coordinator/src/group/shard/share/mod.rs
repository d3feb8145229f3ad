//! The operations on share groups (KIP-932), over those of `epochs`. `share_state` serves the partitions' leaders.

mod copied;
mod describe;
mod heartbeat;
mod offsets;
mod target;

use crate::group::share::Share;

type Draft = super::epochs::Draft<Share>;
