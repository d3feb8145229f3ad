//! The responses that a broker sends, and their `throttle_time_ms` (KIP-124, KIP-219).

use crate::messages::*;

/// A response to a client.
pub trait Answer: Encodable + HeaderVersion + Clone {
    /// Time for which the client should send nothing; 0 in a message without the field.
    fn throttle_time_ms(&self) -> i32 {
        0
    }

    /// Sets that time. Versions without the field are encoded without it.
    fn set_throttle_time_ms(&mut self, _throttle_time_ms: i32) {}
}

macro_rules! answer {
    ($message:ident) => {
        impl Answer for $message {}
    };
    ($message:ident, throttled) => {
        impl Answer for $message {
            #[inline]
            fn throttle_time_ms(&self) -> i32 {
                self.throttle_time_ms
            }

            #[inline]
            fn set_throttle_time_ms(&mut self, throttle_time_ms: i32) {
                self.throttle_time_ms = throttle_time_ms;
            }
        }
    };
}

include!(concat!(env!("OUT_DIR"), "/answers.rs"));
