//! A session that was handed over, against rustls as its client and against records made by hand.

use std::io::{Read, Write};
use std::sync::Arc;

use bytes::BytesMut;
use rustls::client::ClientConnection;
use rustls::crypto::aws_lc_rs::{cipher_suite, default_provider};
use rustls::crypto::{CipherSuiteCommon, CryptoProvider};
use rustls::pki_types::PrivateKeyDer;
use rustls::{ClientConfig, RootCertStore, ServerConfig, SupportedCipherSuite};

use super::super::session::{BULK_BYTES, BULK_RECEIVED_BYTES, Session};
use super::*;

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
        let mut server =
            server.unwrap().with_no_client_auth().with_single_cert(vec![made.cert.der().clone()], key).unwrap();
        let mut roots = RootCertStore::empty();
        roots.add(made.cert.der().clone()).unwrap();
        let client = ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
        let mut client = client.unwrap().with_root_certificates(roots).with_no_client_auth();
        (server.enable_secret_extraction, client.enable_secret_extraction) = (true, true);
        let client = ClientConnection::new(Arc::new(client), "localhost".try_into().unwrap()).unwrap();
        let mut pair = Self { client, server: Session::new(Arc::new(server)).unwrap(), incoming: BytesMut::new() };
        while !pair.server.is_established() {
            pair.ask(b"");
        }
        pair
    }

    fn handed_over(suite: SupportedCipherSuite) -> Self {
        let mut pair = Self::new(suite);
        pair.answer(&[7; BULK_BYTES]);
        assert!(pair.is_handed_over());
        pair
    }

    fn is_handed_over(&self) -> bool {
        self.server.handshake().is_none()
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
        let (mut records, mut rest) = (vec![0; BULK_BYTES + 4096], data);
        let sealed = self.server.encrypt(&mut self.incoming, &mut records, |rooms| rest.read_vectored(rooms));
        let length = sealed.unwrap().record_bytes;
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

const SUITES: [SupportedCipherSuite; 3] = [
    SupportedCipherSuite::Tls13(tls13(&cipher_suite::TLS13_AES_128_GCM_SHA256)),
    SupportedCipherSuite::Tls13(tls13(&cipher_suite::TLS13_AES_256_GCM_SHA384)),
    SupportedCipherSuite::Tls13(tls13(&cipher_suite::TLS13_CHACHA20_POLY1305_SHA256)),
];

const fn tls13(suite: &SupportedCipherSuite) -> &'static Tls13CipherSuite {
    match suite {
        SupportedCipherSuite::Tls13(suite) => suite,
        SupportedCipherSuite::Tls12(_) => panic!("a suite of TLS 1.2"),
    }
}

/// Sends the server records with these contents, under the client's key. Returns whether they close the session.
fn outcome(contents: &[(ContentType, &[u8])]) -> Result<bool, Error> {
    let Pair { client, mut server, .. } = Pair::handed_over(SUITES[0]);
    let mut sealer = Sealer::new(AesLibrary::fastest(), client.dangerous_extract_secrets().unwrap().tx).unwrap();
    let (mut records, mut filled) = (vec![0; 1 << 16], 0);
    for (kind, content) in contents {
        filled += sealer.seal(*kind, content, &mut records[filled..]).unwrap();
    }
    let opened = server.decrypt(&mut records[..filled], &mut BytesMut::new(), |_| {});
    opened.map(|opened| opened.is_closed).map_err(|error| error.downcast().unwrap())
}

#[test]
fn data_of_any_size_passes_both_ways_with_every_suite() {
    for suite in SUITES {
        let mut pair = Pair::handed_over(suite);
        for size in [1, 16_383, 16_384, 16_385, 50_000] {
            let data: Vec<u8> = (0..size).map(|n| (n % 251) as u8).collect();
            pair.ask(&data);
            pair.answer(&data);
        }
    }
}

#[test]
fn both_libraries_write_the_records_that_rustls_reads() {
    for (suite, library) in SUITES.into_iter().flat_map(|it| [(it, AesLibrary::AwsLc), (it, AesLibrary::Ring)]) {
        let Pair { client, mut server, .. } = Pair::new(suite);
        let mut sealer = Sealer::new(library, client.dangerous_extract_secrets().unwrap().tx).unwrap();
        for size in [1, 127, 128, RECORD_CONTENT_BYTES] {
            let (data, mut record, mut read) = (vec![7; size], vec![0; record_bytes(size)], Vec::new());
            sealer.seal(ContentType::ApplicationData, &data, &mut record).unwrap();
            server.decrypt(&mut record, &mut BytesMut::new(), |piece| read.extend_from_slice(piece)).unwrap();
            assert!(read == data, "{suite:?} {library:?} {size}");
        }
    }
}

#[test]
fn a_session_that_has_received_much_is_handed_over_with_its_next_answer() {
    let mut pair = Pair::new(SUITES[1]);
    for _ in 0..BULK_RECEIVED_BYTES / RECORD_CONTENT_BYTES as u64 {
        pair.answer(b"a");
        pair.ask(&[7; RECORD_CONTENT_BYTES]);
    }
    pair.client.refresh_traffic_keys().unwrap();
    pair.ask(b"before");
    // Without content rustls has not sent the answer to the key update.
    pair.answer(b"");
    assert!(!pair.is_handed_over());
    pair.answer(b"a");
    assert!(pair.is_handed_over());
    pair.ask(b"after");
    pair.answer(b"b");
}

#[test]
fn records_may_arrive_in_any_pieces() {
    let mut pair = Pair::handed_over(SUITES[0]);
    let records = [pair.records_of_client(b"one"), pair.records_of_client(b"two")].concat();
    assert_eq!(records.chunks(1).flat_map(|byte| pair.deliver(byte)).collect::<Vec<_>>(), b"onetwo");
}

#[test]
fn rustls_keeps_a_session_with_small_answers_with_half_a_record_or_of_tls_12() {
    let mut pair = Pair::new(SUITES[0]);
    pair.answer(&[7; BULK_BYTES - 1]);
    let request = pair.records_of_client(b"request");
    pair.deliver(&request[..9]);
    pair.answer(&[7; BULK_BYTES]);
    assert!(!pair.is_handed_over());
    assert_eq!(pair.deliver(&request[9..]), b"request");

    let mut pair = Pair::new(cipher_suite::TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256);
    pair.answer(&[7; BULK_BYTES]);
    assert!(!pair.is_handed_over());
}

#[test]
fn a_key_update_is_followed_and_answered_once_before_and_after_the_hand_over() {
    let mut pair = Pair::new(SUITES[1]);
    pair.client.refresh_traffic_keys().unwrap();
    pair.ask(b"before");
    pair.answer(&[7; BULK_BYTES]);
    assert!(pair.is_handed_over());
    for _ in 0..3 {
        pair.client.refresh_traffic_keys().unwrap();
        pair.ask(b"after");
    }
    assert_eq!(pair.answer(b""), 0);
    assert_eq!(pair.answer(b"a"), record_bytes(KEY_UPDATE.len()) + record_bytes(1));
    assert_eq!(pair.answer(b"b"), record_bytes(1));
}

#[test]
fn a_key_is_changed_before_it_has_encrypted_too_many_records() {
    let suite = tls13(&SUITES[0]);
    let (hash_provider, id) = (suite.common.hash_provider, suite.common.suite);
    let common = CipherSuiteCommon { suite: id, hash_provider, confidentiality_limit: 20 };
    let short_lived = Box::leak(Box::new(Tls13CipherSuite { common, ..*suite }));
    let mut pair = Pair::handed_over(SupportedCipherSuite::Tls13(short_lived));
    let updates: Vec<_> = (0..100).filter(|_| pair.answer(b"a") > record_bytes(1)).collect();
    assert!(
        updates[0] < 20 && updates.len() >= 5 && updates.windows(2).all(|two| two[1] - two[0] == 20 - RECORDS_AT_ONCE),
        "{updates:?}"
    );
}

#[test]
fn a_changed_or_repeated_record_ends_the_session_and_gives_no_data() {
    let length = record_bytes(4);
    for changed in (0..length).map(Some).chain([None]) {
        let mut pair = Pair::handed_over(SUITES[0]);
        let mut records = pair.records_of_client(b"data");
        match changed {
            Some(at) => records[at] ^= 0x80,
            None => assert_eq!(pair.deliver(&records), b"data"),
        }
        // A larger length waits for its bytes.
        records.resize(2 * MAX_BODY_BYTES, 0);
        let mut alert = BytesMut::new();
        assert!(pair.server.decrypt(&mut records, &mut alert, |_| panic!("data of {changed:?}")).is_err());
        assert!(matches!(pair.client_reads(&alert), Err(Error::AlertReceived(_))), "{changed:?}");
        assert!(pair.server.encrypt(&mut pair.incoming, &mut [0; 2 * BULK_BYTES], |_| Ok(1)).is_err());
    }
}

#[test]
fn only_data_alerts_and_key_updates_may_follow_the_handshake() {
    use ContentType::{Alert, ApplicationData, ChangeCipherSpec, Handshake, Heartbeat};
    assert_eq!(outcome(&[(Handshake, &KEY_UPDATE[..2]), (Handshake, &KEY_UPDATE_WITH_REQUEST[2..])]), Ok(false));
    assert_eq!(outcome(&[(ApplicationData, b""), (Alert, &[1, 90]), (Alert, &[1, 0]), (Heartbeat, b"x")]), Ok(true));
    assert_eq!(outcome(&[(Alert, &[2, 80])]), Err(Error::AlertReceived(AlertDescription::InternalError)));
    assert_eq!(outcome(&[(Handshake, &KEY_UPDATE), (ApplicationData, b"old key")]), Err(Error::DecryptError));
    assert_eq!(outcome(&[(ApplicationData, &[1; RECORD_CONTENT_BYTES + 1])]), Err(Error::PeerSentOversizedRecord));
    for refused in [
        &[(Handshake, &[24, 0, 0, 1, 2][..])][..],
        &[(Handshake, &[24, 0, 0, 1, 0, 24])],
        &[(Handshake, &[1, 0, 0, 0])],
        &[(Handshake, b"")],
        &[(Handshake, &KEY_UPDATE[..2]), (ApplicationData, b"between")],
        &[(Alert, &[1])],
        &[(ChangeCipherSpec, &[1])],
        &[(Heartbeat, b"x")],
    ] {
        assert!(outcome(refused).is_err(), "{refused:?}");
    }
}

#[test]
fn the_client_learns_that_nothing_was_cut_off() {
    let (mut pair, mut last) = (Pair::handed_over(SUITES[0]), BytesMut::new());
    pair.server.close(&mut pair.incoming, &mut last);
    pair.client_reads(&last).unwrap();
    assert_eq!(pair.client.reader().read(&mut [0]).unwrap(), 0);
}
