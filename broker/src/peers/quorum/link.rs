//! One connection to one controller listener, dialled when it is needed.
//!
//! The first call that finds no connection dials, for all calls that wait at that time. After a failure, the next dial
//! follows after a pause that doubles while dials fail. A dial goes on after its caller has given up, so that short
//! deadlines cannot keep a slow dial from ever succeeding.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::Instant;
use weir_client::{Address, ClientConfig, ClientError, Connection};
use weir_protocol::backoff::Backoff;
use weir_quorum::PeerError;

/// The first pause after a failed dial.
const FIRST_PAUSE: Duration = Duration::from_millis(25);

/// The longest pause: a peer that returns is found again within this time.
pub(super) const LONGEST_PAUSE: Duration = Duration::from_millis(200);

type Dialled = Option<Result<Connection, PeerError>>;

/// A connection that is dialled on demand. Clones share it.
#[derive(Clone)]
pub(super) struct Link {
    shared: Arc<Shared>,
}

struct Shared {
    address: Address,
    config: ClientConfig,
    state: Mutex<State>,
}

enum State {
    /// No connection. After a failure, it holds the error and the time of the next dial.
    Idle(Option<Failure>),
    /// A dial is under way. The back-off gives the pause that follows if it fails.
    Dialling(watch::Receiver<Dialled>, Backoff),
    Open(Connection),
}

#[derive(Clone)]
struct Failure {
    error: PeerError,
    backoff: Backoff,
    until: Instant,
}

impl Link {
    pub(super) fn new(address: Address, config: ClientConfig) -> Self {
        Self { shared: Arc::new(Shared { address, config, state: Mutex::new(State::Idle(None)) }) }
    }

    pub(super) fn is_open(&self) -> bool {
        matches!(&*self.shared.state.lock(), State::Open(connection) if !connection.is_closed())
    }

    /// Returns the connection, dialling if need be. Must be called on the runtime that will drive it.
    pub(super) async fn connection(&self) -> Result<Connection, PeerError> {
        let mut dialled = match self.shared.open_or_dial() {
            Step::Open(connection) => return Ok(connection),
            Step::Pausing(error) => return Err(error),
            Step::Dialling(dialled) => dialled,
        };
        let outcome = dialled.wait_for(Option::is_some).await;
        let gone = || PeerError::Unreachable("the node is stopping".to_owned());
        outcome.ok().and_then(|outcome| outcome.clone()).unwrap_or_else(|| Err(gone()))
    }
}

enum Step {
    Open(Connection),
    Pausing(PeerError),
    Dialling(watch::Receiver<Dialled>),
}

impl Shared {
    fn open_or_dial(self: &Arc<Self>) -> Step {
        let mut state = self.state.lock();
        let backoff = match &*state {
            State::Open(connection) if !connection.is_closed() => return Step::Open(connection.clone()),
            // A connection that worked and broke is replaced at once.
            State::Open(_) | State::Idle(None) => Backoff::new(FIRST_PAUSE, LONGEST_PAUSE),
            State::Idle(Some(failure)) if Instant::now() < failure.until => {
                return Step::Pausing(failure.error.clone());
            }
            State::Idle(Some(failure)) => failure.backoff,
            State::Dialling(dialled, _) if dialled.has_changed().is_ok() => return Step::Dialling(dialled.clone()),
            // The dial's task ended with its runtime.
            State::Dialling(_, backoff) => *backoff,
        };
        let (tell, dialled) = watch::channel(None);
        *state = State::Dialling(dialled.clone(), backoff);
        let shared = Arc::clone(self);
        tokio::spawn(async move {
            let outcome = shared.dial(backoff).await;
            // The callers may have stopped waiting.
            let _ = tell.send(Some(outcome));
        });
        Step::Dialling(dialled)
    }

    async fn dial(&self, mut backoff: Backoff) -> Result<Connection, PeerError> {
        let pause = backoff.next_pause();
        let outcome = Connection::connect_with(self.address.clone(), &self.config).await.map_err(|error| why(&error));
        *self.state.lock() = match &outcome {
            Ok(connection) => State::Open(connection.clone()),
            Err(error) => State::Idle(Some(Failure { error: error.clone(), backoff, until: Instant::now() + pause })),
        };
        if let Err(PeerError::Rejected(reason)) = &outcome
            && pause == FIRST_PAUSE
        {
            // Logged once for each series of failed dials: only this side knows what is wrong with a certificate
            // or a password.
            tracing::warn!(address = %self.address, reason, "cannot connect to another node");
        }
        outcome
    }
}

fn why(error: &ClientError) -> PeerError {
    match error {
        ClientError::Connect { source, .. } if source.kind() == io::ErrorKind::ConnectionRefused => PeerError::Refused,
        ClientError::Tls { source, .. } => PeerError::Rejected(format!("TLS handshake failed: {source}")),
        ClientError::Login { .. } => PeerError::Rejected(error.to_string()),
        ClientError::ConnectTimeout { .. } => PeerError::TimedOut,
        other => PeerError::Unreachable(other.to_string()),
    }
}
