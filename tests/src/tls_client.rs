//! A blocking TLS client that tells how each of its handshakes went.

use std::io::{self, Write};
use std::net::{Ipv4Addr, TcpStream};
use std::sync::Arc;

use kafka_protocol::messages::ApiVersionsRequest;
use kafka_protocol::protocol::Request;
use rustls::client::Resumption;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConfig, ClientConnection, HandshakeKind, RootCertStore, StreamOwned, SupportedProtocolVersion};
use weir_client::{Identity, Store, pem};
use weir_wait::PATIENCE;

use crate::wire;

/// A client that resumes its sessions where the broker lets it.
#[derive(Clone, Debug)]
pub struct TlsClient(Arc<ClientConfig>);

/// A connection over which the broker has answered.
#[derive(Debug)]
pub struct TlsConnection(StreamOwned<ClientConnection, TcpStream>);

impl TlsClient {
    /// Trusts `authorities` and shows the certificate in `key_store`, both in PEM.
    pub fn new(
        authorities: &str,
        key_store: Option<&str>,
        version: &'static SupportedProtocolVersion,
    ) -> io::Result<Self> {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(pem::certificates(authorities.as_bytes()).map_err(io::Error::other)?);
        let builder = ClientConfig::builder_with_provider(Arc::new(rustls::crypto::aws_lc_rs::default_provider()));
        let builder =
            builder.with_protocol_versions(&[version]).map_err(io::Error::other)?.with_root_certificates(roots);
        Ok(Self(Arc::new(match key_store.map(|pem| Store::new("the client's key store", pem)) {
            Some(store) => {
                let identity = Identity::new(&store, &store, None).map_err(io::Error::other)?;
                builder.with_client_cert_resolver(identity.resolver())
            }
            None => builder.with_no_client_auth(),
        })))
    }

    /// The same client, with a full handshake for every connection.
    pub fn without_resumption(mut self) -> Self {
        Arc::make_mut(&mut self.0).resumption = Resumption::disabled();
        self
    }

    /// Connects to a port of 127.0.0.1, and asks once: in TLS 1.3 a refusal arrives only after the handshake.
    pub fn connect(&self, port: u16) -> io::Result<TlsConnection> {
        let socket = TcpStream::connect((Ipv4Addr::LOCALHOST, port))?;
        socket.set_nodelay(true)?;
        socket.set_read_timeout(Some(PATIENCE))?;
        let mut connection = TlsConnection(self.over(socket)?);
        connection.ask()?;
        Ok(connection)
    }

    /// TLS over a connection to 127.0.0.1.
    pub(crate) fn over(&self, socket: TcpStream) -> io::Result<StreamOwned<ClientConnection, TcpStream>> {
        let name = ServerName::from(Ipv4Addr::LOCALHOST);
        let session = ClientConnection::new(Arc::clone(&self.0), name).map_err(io::Error::other)?;
        Ok(StreamOwned::new(session, socket))
    }
}

impl TlsConnection {
    /// Sends ApiVersions, and reads the answer.
    pub fn ask(&mut self) -> io::Result<()> {
        self.0.write_all(&wire::encode(&ApiVersionsRequest::default(), 0, 1)?)?;
        wire::read_frame(&mut self.0).map(drop)
    }

    /// Sends a request, and reads its answer.
    pub fn call<R: Request>(&mut self, request: &R, version: i16) -> io::Result<R::Response> {
        self.0.write_all(&wire::encode(request, version, 1)?)?;
        wire::decode::<R>(wire::read_frame(&mut self.0)?, version).map(|(_, response)| response)
    }

    /// Whether the handshake resumed a session.
    pub fn is_resumed(&self) -> bool {
        self.0.conn.handshake_kind() == Some(HandshakeKind::Resumed)
    }

    /// The broker's own certificate.
    pub fn certificate(&self) -> Option<&CertificateDer<'static>> {
        self.0.conn.peer_certificates()?.first()
    }
}
