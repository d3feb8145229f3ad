//! Tries new TLS settings on the other nodes, before they replace those in use. A node's own files cannot tell how far
//! the others are in a change of the authority.
//!
//! | a handshake with the new settings | the other node |
//! |---|---|
//! | succeeds, or gets no answer | does not object |
//! | fails because the new revocation list names that node | does not object: shutting it out is the purpose |
//! | fails, and so does one with the settings in use | does not object: nothing gets worse |
//! | fails, and that node waits with a certificate that the new settings trust | does not object: all change at once |
//! | fails otherwise | objects |
//!
//! Where nodes ask each other for no certificate, a handshake does not show whom the other node trusts. This node's
//! trust store in use then stands for the other's, as in Kafka.

use std::io::{self, Read};
use std::net::{Shutdown, TcpStream, ToSocketAddrs};
use std::sync::Arc;
use std::time::{Duration, Instant};

use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{CertificateError, ClientConfig, ClientConnection, Error};
use weir_client::Address;

use super::flaws::{verify_as_server, why};
use super::source::Loaded;
use crate::net::NEXT_CERTIFICATE_PROTOCOL;

/// Timeout for connecting, and for each read and write.
const TIMEOUT: Duration = Duration::from_secs(2);
/// Time after which no further node is asked.
const MAX_DURATION: Duration = Duration::from_secs(5);

/// The end of a handshake.
struct Handshake {
    /// The other node's certificate, if this side has accepted it.
    certificate: Option<CertificateDer<'static>>,
    refusal: Option<Error>,
}

/// The first objection among `peers` to replacing `in_use` with `new`.
pub(super) fn objection(peers: &[Address], in_use: &Loaded, new: &Loaded) -> Option<String> {
    let (old_config, new_config) = (in_use.dialling.as_ref()?.current(), new.dialling.as_ref()?.current());
    let is_distrusted = |loaded: &Loaded| match (&loaded.identity, &in_use.trust_store) {
        (Some(identity), Some(trust_store)) => verify_as_server(identity, trust_store).is_err(),
        _ => false,
    };
    let is_unproven = new.accepting.is_some() && !new.source.asks_clients();
    let is_doubtful = is_unproven && is_distrusted(new) && !is_distrusted(in_use);
    let objection = |peer: &Address| {
        let reason = match shake_hands(&new_config, peer)?.refusal {
            Some(Error::InvalidCertificate(CertificateError::Revoked)) => return None,
            Some(Error::AlertReceived(alert)) => format!("the node at {peer} rejects them ({alert:?})"),
            Some(error) => format!("they reject the certificate of the node at {peer}: {}", why(&error)),
            None if is_doubtful => format!("the node at {peer} may not trust the new certificate's CA yet"),
            None => return None,
        };
        let present = shake_hands(&old_config, peer).filter(|it| it.refusal.is_none())?.certificate;
        let mut asking = ClientConfig::clone(&new_config);
        asking.alpn_protocols = vec![NEXT_CERTIFICATE_PROTOCOL.to_vec()];
        let next = shake_hands(&Arc::new(asking), peer).and_then(|it| it.certificate);
        (next.is_none() || next == present).then_some(reason)
    };
    let start = Instant::now();
    peers.iter().take_while(|_| start.elapsed() < MAX_DURATION).find_map(objection)
}

/// `None` if the node gives no answer.
fn shake_hands(config: &Arc<ClientConfig>, peer: &Address) -> Option<Handshake> {
    let mut addresses = (&*peer.host, peer.port).to_socket_addrs().ok()?;
    let mut socket = addresses.find_map(|address| TcpStream::connect_timeout(&address, TIMEOUT).ok())?;
    let host = ServerName::try_from(peer.host.to_string()).ok()?;
    let mut connection = ClientConnection::new(Arc::clone(config), host).ok()?;
    let error = until_verdict(&mut connection, &mut socket).err();
    let refusal = error.and_then(|error| error.get_ref()?.downcast_ref::<Error>().cloned());
    let certificate = connection.peer_certificates().and_then(|chain| chain.first().cloned());
    (refusal.is_some() || certificate.is_some()).then_some(Handshake { certificate, refusal })
}

fn until_verdict(connection: &mut ClientConnection, socket: &mut TcpStream) -> io::Result<()> {
    socket.set_read_timeout(Some(TIMEOUT))?;
    socket.set_write_timeout(Some(TIMEOUT))?;
    // This returns when the handshake is complete on this side.
    connection.complete_io(socket)?;
    // In TLS 1.3 the server judges the client's certificate only now: it sends an alert, or closes as this side does.
    // The shutdown fails if it has closed already.
    let _ = socket.shutdown(Shutdown::Write);
    rustls::Stream::new(connection, socket).read(&mut [0]).map(drop)
}
