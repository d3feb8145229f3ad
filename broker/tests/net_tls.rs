//! TLS listeners over real sockets, with a toy handler.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair};
use rustls::crypto::{CipherSuiteCommon, CryptoProvider};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::version::{TLS12, TLS13};
use rustls::{
    ClientConfig, ClientConnection, RootCertStore, ServerConfig, StreamOwned, SupportedCipherSuite,
    SupportedProtocolVersion, Tls12CipherSuite,
};
use weir_broker::net::{ClientAuth, ListenerSecurity, NetworkConfig, TlsServerConfig};
use weir_wait::until;

use crate::net_support::{Server, answers_requests_in_pieces, frame, is_closed, read_frame, request};

type TlsStream = StreamOwned<ClientConnection, TcpStream>;

/// An authority, with a server's and a client's certificate.
struct Authority {
    pem: String,
    der: CertificateDer<'static>,
    server: (String, String),
    client: (CertificateDer<'static>, Vec<u8>),
}

impl Authority {
    fn new() -> Authority {
        let mut params = CertificateParams::new(Vec::new()).unwrap();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let issuer = CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap();
        let leaf = |name: &str| {
            let key = KeyPair::generate().unwrap();
            (CertificateParams::new(vec![name.to_owned()]).unwrap().signed_by(&key, &issuer).unwrap(), key)
        };
        let ((server, server_key), (client, client_key)) = (leaf("localhost"), leaf("client"));
        Authority {
            pem: issuer.pem(),
            der: issuer.der().clone(),
            server: (server.pem(), server_key.serialize_pem()),
            client: (client.der().clone(), client_key.serialize_der()),
        }
    }

    fn tls(&self, client_auth: ClientAuth) -> Arc<TlsServerConfig> {
        let (chain, key) = &self.server;
        let authorities = Some(self.pem.as_bytes());
        Arc::new(TlsServerConfig::from_pem(chain.as_bytes(), key.as_bytes(), authorities, client_auth).unwrap())
    }

    fn serve(&self, client_auth: ClientAuth) -> Server {
        Server::start_secured(NetworkConfig::default(), ListenerSecurity::Tls(self.tls(client_auth)))
    }

    fn connect(&self, server: &Server, version: &'static SupportedProtocolVersion, certified: bool) -> TlsStream {
        let mut roots = RootCertStore::empty();
        roots.add(self.der.clone()).unwrap();
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let builder = ClientConfig::builder_with_provider(provider).with_protocol_versions(&[version]).unwrap();
        let builder = builder.with_root_certificates(roots);
        let config = if certified {
            let key = PrivateKeyDer::try_from(self.client.1.clone()).unwrap();
            builder.with_client_auth_cert(vec![self.client.0.clone()], key).unwrap()
        } else {
            builder.with_no_client_auth()
        };
        let name = ServerName::try_from("localhost").unwrap();
        StreamOwned::new(ClientConnection::new(Arc::new(config), name).unwrap(), server.connect())
    }
}

#[test]
fn requests_and_records_are_the_same_over_tls() {
    let authority = Authority::new();
    let server = authority.serve(ClientAuth::None);
    for version in [&TLS13, &TLS12] {
        let mut client = authority.connect(&server, version, false);
        for size in [1, 100, 16_384, 65_536, 300_000, 5_000_000] {
            let body: Vec<u8> = (0..size).map(|n| (n * 13 + size) as u8).collect();
            client.write_all(&frame(&[b"echo ", &body[..]].concat())).unwrap();
            assert!(read_frame(&mut client) == body, "{size} bytes");
        }
        for (at, length) in [(0, 1), (4097, 65_536), (5, 3_000_000)] {
            for kind in ["file", "encrypted"] {
                client.write_all(&request(&format!("{kind} {at} {length}"))).unwrap();
                assert!(read_frame(&mut client) == server.handler.file_content(at, length), "{length} bytes at {at}");
            }
        }
        client.write_all(&request("mixed 20 150000")).unwrap();
        assert!(read_frame(&mut client) == server.handler.mixed_content(20, 150_000));
    }
}

#[test]
fn pipelined_requests_over_tls_are_answered_in_order() {
    let authority = Authority::new();
    let server = authority.serve(ClientAuth::None);
    let mut client = authority.connect(&server, &TLS13, false);
    let requests: Vec<u8> = (0..5000).flat_map(|n| request(&format!("echo {n}"))).collect();
    client.write_all(&[request("wait first"), requests].concat()).unwrap();
    client.flush().unwrap();
    server.handler.arrived(100);
    server.handler.release("first");
    assert_eq!(read_frame(&mut client), b"first");
    for n in 0..5000 {
        assert_eq!(read_frame(&mut client), n.to_string().as_bytes());
    }
}

#[test]
fn a_client_that_leaves_large_answers_unread_may_go_on_asking() {
    let authority = Authority::new();
    // The kernel sizes the buffer, as it does for a broker.
    let config = NetworkConfig { socket_send_buffer_bytes: None, ..NetworkConfig::default() };
    let server = Server::start_secured(config, ListenerSecurity::Tls(authority.tls(ClientAuth::None)));
    for version in [&TLS13, &TLS12] {
        let mut client = authority.connect(&server, version, false);
        let seen = server.handler.seen().len();
        for n in 1..=8 {
            client.write_all(&request("file 5 3000000")).unwrap();
            server.handler.arrived(seen + n);
        }
        for _ in 0..8 {
            assert!(read_frame(&mut client) == server.handler.file_content(5, 3_000_000));
        }
    }
}

#[test]
fn a_key_update_of_the_client_is_followed() {
    let authority = Authority::new();
    let server = authority.serve(ClientAuth::None);
    let mut client = authority.connect(&server, &TLS13, false);
    for n in 0..5 {
        client.write_all(&frame(&[&b"echo "[..], &[n; 100_000]].concat())).unwrap();
        assert_eq!(read_frame(&mut client), [n; 100_000]);
        client.conn.refresh_traffic_keys().unwrap();
    }
}

#[test]
fn clients_without_a_certificate_are_refused_where_one_is_required() {
    let authority = Authority::new();
    let server = authority.serve(ClientAuth::Required);
    let mut certified = authority.connect(&server, &TLS13, true);
    certified.write_all(&request("certificates")).unwrap();
    assert_eq!(read_frame(&mut certified), b"1");
    for version in [&TLS13, &TLS12] {
        let mut nameless = authority.connect(&server, version, false);
        let answer = nameless.write_all(&request("echo let me in")).and_then(|()| nameless.read(&mut [0]));
        // The alert contains the reason.
        assert!(answer.unwrap_err().to_string().contains("CertificateRequired") || *version == TLS12);
    }
    until("a failure is counted", || server.metrics().listeners[0].handshake_failures.load(Ordering::Relaxed) >= 1);
}

#[test]
fn where_a_certificate_is_only_requested_both_kinds_of_clients_are_served() {
    let authority = Authority::new();
    let server = authority.serve(ClientAuth::Requested);
    for (certified, count) in [(true, b"1"), (false, b"0")] {
        let mut client = authority.connect(&server, &TLS13, certified);
        client.write_all(&request("certificates")).unwrap();
        assert_eq!(read_frame(&mut client), count);
    }
}

#[test]
fn a_client_of_another_authority_is_refused() {
    let authority = Authority::new();
    let server = authority.serve(ClientAuth::Required);
    let stranger = Authority { der: authority.der.clone(), ..Authority::new() };
    let mut client = stranger.connect(&server, &TLS13, true);
    assert!(client.write_all(&request("echo x")).and_then(|()| client.read(&mut [0])).is_err());
}

#[test]
fn a_replaced_certificate_serves_new_handshakes_while_old_connections_go_on() {
    let (old, new) = (Authority::new(), Authority::new());
    let tls = old.tls(ClientAuth::None);
    let server = Server::start_secured(NetworkConfig::default(), ListenerSecurity::Tls(Arc::clone(&tls)));
    let mut before = old.connect(&server, &TLS13, false);
    before.write_all(&request("echo before")).unwrap();
    assert_eq!(read_frame(&mut before), b"before");
    tls.replace(&new.tls(ClientAuth::None));
    let mut after = new.connect(&server, &TLS13, false);
    for client in [&mut before, &mut after] {
        client.write_all(&request("echo after")).unwrap();
        assert_eq!(read_frame(client), b"after");
    }
}

#[test]
fn plaintext_on_a_tls_listener_is_closed_and_others_are_served() {
    let authority = Authority::new();
    let server = authority.serve(ClientAuth::None);
    let mut plaintext = server.connect();
    plaintext.write_all(&request("echo in the clear")).unwrap();
    let mut alert = Vec::new();
    let _ = plaintext.read_to_end(&mut alert);
    until("the failure is counted", || server.metrics().listeners[0].handshake_failures.load(Ordering::Relaxed) == 1);
    let mut client = authority.connect(&server, &TLS13, false);
    client.write_all(&request("echo ciphered")).unwrap();
    assert_eq!(read_frame(&mut client), b"ciphered");
}

#[test]
fn a_handshake_that_never_ends_is_ended() {
    let authority = Authority::new();
    let tls_handshake_timeout = Duration::from_millis(50);
    let config = NetworkConfig { tls_handshake_timeout, ..NetworkConfig::default() };
    let server = Server::start_secured(config, ListenerSecurity::Tls(authority.tls(ClientAuth::None)));
    assert!(is_closed(&mut server.connect()));
}

/// A server that takes two unfinished handshakes, and never times them out.
fn with_two_handshakes(authority: &Authority, tls_handshake_grace: Duration) -> Server {
    let config = NetworkConfig { max_pending_logins: 2, tls_handshake_grace, ..NetworkConfig::default() };
    let config = NetworkConfig { tls_handshake_timeout: Duration::from_secs(3600), ..config };
    Server::start_secured(config, ListenerSecurity::Tls(authority.tls(ClientAuth::None)))
}

fn echo(client: &mut TlsStream) {
    client.write_all(&request("echo in")).unwrap();
    assert_eq!(read_frame(client), b"in");
}

#[test]
fn the_oldest_of_too_many_unfinished_handshakes_makes_room_after_its_time() {
    let authority = Authority::new();
    let server = with_two_handshakes(&authority, Duration::from_millis(20));
    let mut established = authority.connect(&server, &TLS13, false);
    echo(&mut established);
    let [mut oldest, mut older, mut newest] = [(); 3].map(|()| authority.connect(&server, &TLS13, false));
    echo(&mut newest);
    assert!(is_closed(&mut oldest.sock));
    echo(&mut older);
    echo(&mut established);
}

#[test]
fn a_burst_of_handshakes_waits_for_room_and_none_is_cut_off() {
    let authority = Authority::new();
    let server = with_two_handshakes(&authority, Duration::from_secs(3600));
    let mut clients = [(); 8].map(|()| authority.connect(&server, &TLS13, false));
    server.connections(2);
    clients.iter_mut().for_each(echo);
}

#[test]
fn a_tls_connection_stops_as_a_plaintext_one_does() {
    let authority = Authority::new();
    let mut server = authority.serve(ClientAuth::None);
    let mut client = authority.connect(&server, &TLS13, false);
    client.write_all(&request("wait a")).unwrap();
    client.flush().unwrap();
    server.handler.arrived(1);
    let silent = server.connect();
    server.stop();
    assert_eq!(read_frame(&mut client), b"a");
    // The client gets a close_notify, so that it knows that nothing was cut off.
    assert_eq!(client.read(&mut [0]).unwrap(), 0);
    drop(silent);
}

/// The TLS 1.2 suite that the client will choose, with a key that may encrypt no more than `records`.
fn short_lived_suite(records: u64) -> CryptoProvider {
    let mut provider = rustls::crypto::aws_lc_rs::default_provider();
    let suite = provider.cipher_suites.iter().find_map(|suite| match suite {
        SupportedCipherSuite::Tls12(suite) => Some(*suite),
        SupportedCipherSuite::Tls13(_) => None,
    });
    let suite = suite.expect("a suite of TLS 1.2");
    let common = CipherSuiteCommon {
        suite: suite.common.suite,
        hash_provider: suite.common.hash_provider,
        confidentiality_limit: records,
    };
    let short_lived = Tls12CipherSuite {
        common,
        kx: suite.kx,
        sign: suite.sign,
        prf_provider: suite.prf_provider,
        aead_alg: suite.aead_alg,
    };
    provider.cipher_suites = vec![SupportedCipherSuite::Tls12(Box::leak(Box::new(short_lived)))];
    provider
}

#[test]
fn a_key_that_has_encrypted_all_it_may_ends_the_connection_between_two_answers() {
    const RECORDS: u64 = 800;
    let authority = Authority::new();
    let (chain, key) = &authority.server;
    let chain = CertificateDer::pem_slice_iter(chain.as_bytes()).collect::<Result<Vec<_>, _>>().unwrap();
    let config = ServerConfig::builder_with_provider(Arc::new(short_lived_suite(RECORDS)))
        .with_protocol_versions(&[&TLS12])
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(chain, PrivateKeyDer::from_pem_slice(key.as_bytes()).unwrap())
        .unwrap();
    let server = Server::start_secured(NetworkConfig::default(), ListenerSecurity::Tls(Arc::new(config.into())));
    let mut client = authority.connect(&server, &TLS12, false);
    let mut answered = 0;
    // Some tens of requests are always in flight.
    client.write_all(&(0..50).flat_map(|n| request(&format!("echo {n}"))).collect::<Vec<_>>()).unwrap();
    let ended = loop {
        let mut length = [0; 4];
        match client.read(&mut length) {
            Ok(0) => break Ok(()),
            Ok(first) => client.read_exact(&mut length[first..]).unwrap(),
            Err(error) => break Err(error),
        }
        let mut body = vec![0; u32::from_be_bytes(length) as usize];
        client.read_exact(&mut body).unwrap();
        assert_eq!(body, answered.to_string().as_bytes());
        // The connection may have ended already.
        let _ = client.write_all(&request(&format!("echo {}", answered + 50)));
        answered += 1;
    };
    assert!(ended.is_ok(), "it says goodbye: {ended:?}");
    assert_eq!(server.handler.seen().len(), answered, "whatever was taken is answered");
    assert!(answered > 100, "{answered}");
}

#[test]
fn the_end_of_a_large_request_and_a_small_one_after_it_are_not_waited_for() {
    let authority = Authority::new();
    let server = authority.serve(ClientAuth::None);
    answers_requests_in_pieces(&mut authority.connect(&server, &TLS13, false));
}
