//! A session against rustls as its client, without a socket.

use std::io::{Read, Write};

use rustls::client::ClientConnection;
use rustls::crypto::aws_lc_rs::{cipher_suite, default_provider};
use rustls::crypto::{CipherSuiteCommon, CryptoProvider};
use rustls::pki_types::PrivateKeyDer;
use rustls::{ClientConfig, Error, RootCertStore, Tls13CipherSuite};

use super::*;

/// Length of a record of TLS 1.3 with one byte of content.
const SMALLEST_RECORD_BYTES: usize = 23;

struct Pair {
    client: ClientConnection,
    server: Session,
    /// The server's incomplete input.
    incoming: BytesMut,
}

impl Pair {
    /// An established session, in which nothing was sent yet.
    fn new(suite: SupportedCipherSuite) -> Self {
        let made = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
        let provider = Arc::new(CryptoProvider { cipher_suites: vec![suite], ..default_provider() });
        let key = PrivateKeyDer::try_from(made.signing_key.serialize_der()).unwrap();
        let server = ServerConfig::builder_with_provider(provider.clone()).with_safe_default_protocol_versions();
        let server =
            server.unwrap().with_no_client_auth().with_single_cert(vec![made.cert.der().clone()], key).unwrap();
        let mut roots = RootCertStore::empty();
        roots.add(made.cert.der().clone()).unwrap();
        let client = ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
        let client = client.unwrap().with_root_certificates(roots).with_no_client_auth();
        let client = ClientConnection::new(Arc::new(client), "localhost".try_into().unwrap()).unwrap();
        let mut pair = Self { client, server: Session::new(Arc::new(server)).unwrap(), incoming: BytesMut::new() };
        while !pair.server.is_established() {
            pair.ask(b"");
        }
        pair
    }

    fn records_of_client(&mut self, data: &[u8]) -> Vec<u8> {
        let mut records = Vec::new();
        self.client.writer().write_all(data).unwrap();
        while self.client.write_tls(&mut records).unwrap() > 0 {}
        records
    }

    /// Gives the server input, and the client what the server sends by itself. Returns the data.
    fn deliver(&mut self, records: &[u8]) -> Vec<u8> {
        let (mut data, mut outgoing) = (Vec::new(), BytesMut::new());
        self.incoming.extend_from_slice(records);
        let opened = self.server.decrypt(&mut self.incoming, &mut outgoing, |piece| data.extend_from_slice(piece));
        drop(self.incoming.split_to(opened.unwrap().used));
        self.client_reads(&outgoing).unwrap();
        data
    }

    fn ask(&mut self, data: &[u8]) {
        let records = self.records_of_client(data);
        assert_eq!(self.deliver(&records), data);
    }

    /// Returns the length of the records.
    fn answer(&mut self, data: &[u8]) -> usize {
        let mut records = vec![0; data.len() + 4096];
        let length = self.server.encrypt(&mut self.incoming, data, &mut records).unwrap();
        assert!(self.client_reads(&records[..length]).unwrap() == data);
        length
    }

    fn client_reads(&mut self, mut records: &[u8]) -> Result<Vec<u8>, Error> {
        let mut data = Vec::new();
        while !records.is_empty() {
            self.client.read_tls(&mut records).unwrap();
            self.client.process_new_packets()?;
            // It ends with WouldBlock while the session is open.
            let _ = self.client.reader().read_to_end(&mut data);
        }
        Ok(data)
    }
}

#[test]
fn data_of_any_size_passes_both_ways_with_every_suite() {
    let of_tls12 = cipher_suite::TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256;
    for suite in default_provider().cipher_suites.into_iter().filter(|it| it.tls13().is_some()).chain([of_tls12]) {
        let mut pair = Pair::new(suite);
        for size in [1, 16_383, 16_384, 16_385, 50_000] {
            let data: Vec<u8> = (0..size).map(|n| (n % 251) as u8).collect();
            pair.ask(&data);
            pair.answer(&data);
        }
    }
}

#[test]
fn records_may_arrive_in_any_pieces_and_between_answers() {
    let mut pair = Pair::new(cipher_suite::TLS13_AES_128_GCM_SHA256);
    let (records, mut data) = ([pair.records_of_client(b"one"), pair.records_of_client(b"two")].concat(), Vec::new());
    for byte in records.chunks(1) {
        data.extend(pair.deliver(byte));
        pair.answer(b"a");
    }
    assert_eq!(data, b"onetwo");
}

#[test]
fn key_updates_of_the_client_are_followed_and_answered_before_the_next_data() {
    let mut pair = Pair::new(cipher_suite::TLS13_AES_256_GCM_SHA384);
    for _ in 0..3 {
        pair.client.refresh_traffic_keys().unwrap();
        pair.ask(b"after");
    }
    assert!(pair.answer(b"a") > SMALLEST_RECORD_BYTES);
    assert_eq!(pair.answer(b"b"), SMALLEST_RECORD_BYTES);
}

#[test]
fn a_key_is_changed_when_it_has_encrypted_all_it_may() {
    let suite = cipher_suite::TLS13_AES_128_GCM_SHA256.tls13().unwrap();
    let common = CipherSuiteCommon { confidentiality_limit: 20, ..suite.common };
    let mut pair = Pair::new(SupportedCipherSuite::Tls13(Box::leak(Box::new(Tls13CipherSuite { common, ..*suite }))));
    let updates: Vec<_> = (0..100).filter(|_| pair.answer(b"a") > SMALLEST_RECORD_BYTES).collect();
    assert!(updates.len() >= 4, "{updates:?}");
    // The limit also falls between the records of one answer.
    for _ in 0..20 {
        pair.answer(&[7; 3 * RECORD_CONTENT_BYTES]);
    }
    assert!(!pair.server.is_worn_out());
}

#[test]
fn a_changed_or_repeated_record_ends_the_session_and_gives_no_data() {
    for changed in [Some(5), Some(SMALLEST_RECORD_BYTES - 1), None] {
        let mut pair = Pair::new(cipher_suite::TLS13_AES_128_GCM_SHA256);
        let mut records = pair.records_of_client(b"a");
        match changed {
            Some(at) => records[at] ^= 0x80,
            None => assert_eq!(pair.deliver(&records), b"a"),
        }
        let mut alert = BytesMut::new();
        assert!(pair.server.decrypt(&mut records, &mut alert, |_| panic!("data of {changed:?}")).is_err());
        assert!(matches!(pair.client_reads(&alert), Err(Error::AlertReceived(_))), "{changed:?}");
        assert!(pair.server.encrypt(&mut pair.incoming, b"a", &mut [0; 1024]).is_err());
    }
}

#[test]
fn the_client_learns_that_nothing_was_cut_off() {
    let (mut pair, mut last) = (Pair::new(cipher_suite::TLS13_AES_128_GCM_SHA256), BytesMut::new());
    pair.server.close(&mut pair.incoming, &mut last);
    pair.client_reads(&last).unwrap();
    assert_eq!(pair.client.reader().read(&mut [0]).unwrap(), 0);
}
