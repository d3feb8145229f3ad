//! The requests that go to S3, and the meaning of its answers.

use std::time::Duration;

use bytes::Bytes;
use proptest::prelude::*;

use super::stand_in::{Reply, StandIn, answer, ok, open};
use super::{assert_fault, pieces};
use crate::blocks::encode;
use crate::{BucketError, Fault, PayloadCheck, S3Config, Trial};

const OLD_DATE: &str = "date: Sun, 06 Nov 1994 08:49:37 GMT\r\n";

fn stored(name: &str, content: &[u8]) -> Vec<u8> {
    encode(name, vec![Bytes::copy_from_slice(content)], None, &mut bytes::BytesMut::new()).concat()
}

/// An error that repeats the request's token, as those of S3 do.
fn error(code: &str) -> String {
    format!("<Error><Code>{code}</Code><Message>Some\nwords</Message><Token-0>hunter2-token</Token-0></Error>")
}

fn listing(names: &[&str], rest: &str) -> Reply {
    let object = |name| {
        format!(
            "<Contents><Key>{name}</Key><Size>52</Size><LastModified>2026-01-01T00:00:00Z</LastModified></Contents>"
        )
    };
    ok(format!("<ListBucketResult>{}{rest}</ListBucketResult>", names.iter().map(object).collect::<Vec<_>>().concat()))
}

#[tokio::test]
async fn a_put_is_signed_unconditional_and_repeated_with_the_same_bytes() {
    let store = StandIn::start(|turn, _| match turn {
        0 => Reply::Send(answer(503, "", error("SlowDown"))),
        1 => Reply::Close(Vec::new()),
        _ => ok(""),
    })
    .await;
    store.bucket().put("c/a", vec![vec![1; 50_000].into()]).await.unwrap();
    assert_eq!(store.lines(), ["PUT /weir/pre/fix/c/a"; 3]);
    for request in store.requests() {
        assert!(request.body == stored("c/a", &[1; 50_000]));
        assert!(request.header("authorization").unwrap().starts_with("AWS4-HMAC-SHA256 Credential=KEY/"));
        assert_eq!(request.header("x-amz-content-sha256"), Some("UNSIGNED-PAYLOAD"));
        assert!(request.header("x-amz-checksum-crc64nvme").is_some() && request.header("if-none-match").is_none());
    }
    open(S3Config { payload_check: PayloadCheck::Sha256, ..store.config() }).put("c/a", pieces("x")).await.unwrap();
    assert_eq!(store.requests()[3].header("x-amz-content-sha256").unwrap().len(), 64);
}

#[tokio::test]
async fn a_range_takes_one_request_and_a_store_that_ignores_ranges_is_named() {
    let object = stored("a", &[1; 20_000]);
    let range = format!("content-range: bytes 16384-{}/{}\r\n", object.len() - 1, object.len());
    let store =
        StandIn::start(
            move |turn, _| if turn == 0 { Reply::Send(answer(206, &range, &object[16384..])) } else { ok(&object) },
        )
        .await;
    assert_eq!(store.bucket().get_range("a", 19_998..20_000).await.unwrap(), &[1_u8, 1][..]);
    assert_eq!((store.lines().len(), store.requests()[0].header("range")), (1, Some("bytes=16384-32767")));
    assert_fault(store.bucket().get_range("a", 0..1).await, Fault::Unexpected, "range");
}

#[tokio::test]
async fn a_cut_body_is_resumed_and_is_never_taken_for_damage() {
    let object = stored("a", &[1; 40_000]);
    let store = StandIn::start(move |turn, request| match (turn, request.header("range")) {
        (1, Some(range)) => {
            let start: usize = range["bytes=".len()..].split('-').next().unwrap().parse().unwrap();
            let range = format!("content-range: bytes {start}-{}/{}\r\n", object.len() - 1, object.len());
            Reply::Send(answer(206, &range, &object[start..]))
        }
        (3, _) => Reply::Send(answer(416, "", "")),
        _ => Reply::Close(answer(200, "", &object)[..20_000].to_vec()),
    })
    .await;
    assert_eq!(store.bucket().get("a").await.unwrap().len(), 40_000);
    // The store rejects the range of the rest, and then it ignores that range.
    for _ in 0..2 {
        assert_fault(store.bucket().get("a").await, Fault::CutBody, "is incomplete");
    }
}

#[tokio::test]
async fn a_store_that_is_away_silent_or_stalls_is_given_up() {
    let hasty = |store: &StandIn| open(S3Config { timeout: Duration::from_millis(100), ..store.config() });
    let silent = StandIn::start(|_, _| Reply::Send(Vec::new())).await;
    let stalling = StandIn::start(|_, _| Reply::Send(answer(200, "", [0; 100])[..60].to_vec())).await;
    // A port that is bound and does not listen refuses connections.
    let closed = tokio::net::TcpSocket::new_v4().unwrap();
    closed.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let endpoint = format!("http://{}", closed.local_addr().unwrap()).parse().unwrap();
    let (away, silent, stalling) = (open(S3Config { endpoint, ..silent.config() }), hasty(&silent), hasty(&stalling));
    let (trial, put, get) = tokio::join!(Trial::of(&away), silent.put("a", pieces("x")), stalling.get("a"));
    assert_eq!(trial.steps.len(), 1);
    assert_fault(trial.steps[0].outcome.clone(), Fault::Away, "cannot be reached");
    assert_fault(put, Fault::Away, "no answer within 100ms");
    // On a busy machine the head may be late too.
    assert!(get.unwrap_err().is_transient());
}

#[tokio::test]
async fn each_refusal_names_its_cause_and_only_those_that_may_pass_are_repeated() {
    let region = "<Error><Code>AuthorizationHeaderMalformed</Code><Message>the region</Message><Region>eu-west-1</Region></Error>";
    for (status, headers, body, fault, words) in [
        (403, "", error("InvalidAccessKeyId"), Fault::WrongCredentials, "bucket.access.key.id"),
        (403, "", error("SignatureDoesNotMatch"), Fault::WrongCredentials, "(403: SignatureDoesNotMatch: Some words)"),
        (400, "", error("ExpiredToken"), Fault::WrongCredentials, "ExpiredToken"),
        (403, "", error("AccessDenied"), Fault::Denied, "s3:GetObject"),
        (403, "", error("RequestTimeTooSkewed"), Fault::Clock, "clock differs"),
        (403, OLD_DATE, error("AccessDenied"), Fault::Clock, "s ahead of the store's"),
        (
            301,
            "x-amz-bucket-region: eu-west-1\r\n",
            String::new(),
            Fault::WrongRegion,
            "in eu-west-1, not in us-east-1",
        ),
        (400, "", region.to_owned(), Fault::WrongRegion, "in eu-west-1, not in us-east-1"),
        (404, "", error("NoSuchBucket"), Fault::NoBucket, "create the bucket"),
        (404, "", "<html>a proxy's page</html>".to_owned(), Fault::Unexpected, "bucket.endpoint"),
        (403, "", error("InvalidObjectState"), Fault::Archived, "lifecycle"),
        (503, "", error("SlowDown"), Fault::Busy, "s3://weir/pre/fix: the store is overloaded"),
    ] {
        let store = StandIn::start(move |_, _| Reply::Send(answer(status, headers, &body))).await;
        assert_fault(store.bucket().get("a").await, fault, words);
        assert_eq!(store.lines().len(), if fault == Fault::Busy { 3 } else { 1 }, "{fault:?}");
    }
    let store = StandIn::start(|_, _| Reply::Send(answer(404, "", error("NoSuchKey")))).await;
    assert_eq!(store.bucket().get("a").await, Err(BucketError::Missing { name: "a".into() }));
    assert_fault(store.bucket().list("a").await, Fault::NoBucket, "404");
    assert!(!format!("{:?} {:?}", store.config(), store.bucket()).contains("hunter2"));
}

#[tokio::test]
async fn a_listing_is_read_to_its_last_page_and_sorted_and_another_document_is_none() {
    let store = StandIn::start(|turn, _| match turn {
        0 => listing(&["pre/fix/c/", "pre/fix/c/b"], "<NextContinuationToken>t</NextContinuationToken>"),
        1 => listing(&["pre/fix/c/b", "pre/fix/c/a/1", "pre/fix/cc/a"], ""),
        2 => listing(&[], "<CommonPrefixes><Prefix>pre/fix/one/</Prefix></CommonPrefixes><CommonPrefixes><Prefix>pre/fix/keys/</Prefix></CommonPrefixes>"),
        _ => ok("<html>Welcome</html>"),
    })
    .await;
    let names: Vec<_> = store.bucket().list("c").await.unwrap().into_iter().map(|it| it.name).collect();
    assert_eq!(names, ["c/a/1", "c/b"]);
    assert!(store.lines()[1].contains("continuation-token=t") && store.lines()[1].ends_with("prefix=pre%2Ffix%2Fc%2F"));
    assert_eq!(store.bucket().clusters().await.unwrap(), ["one"]);
    assert_fault(store.bucket().list("c").await, Fault::Unexpected, "no listing");
}

#[tokio::test]
async fn a_deletion_has_at_most_a_thousand_names_and_fails_if_an_object_stays() {
    let store = StandIn::start(|turn, _| match turn {
        0 => ok("<DeleteResult><Deleted><Key>pre/fix/0</Key></Deleted></DeleteResult>"),
        1 => ok(format!("<DeleteResult>{}</DeleteResult>", error("NoSuchKey"))),
        _ => ok(format!("<DeleteResult>{}{}</DeleteResult>", error("NoSuchKey"), error("AccessDenied"))),
    })
    .await;
    let names: Vec<String> = (0..1001).map(|number| number.to_string()).collect();
    store.bucket().delete(&names).await.unwrap();
    let counts: Vec<_> =
        store.requests().iter().map(|it| String::from_utf8_lossy(&it.body).matches("<Key>").count()).collect();
    assert_eq!(counts, [1000, 1]);
    assert_fault(store.bucket().delete(&names[..2]).await, Fault::Denied, "s3:DeleteObject");
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 32, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn any_refusal_gives_one_short_line(status in 400..408_u16, body in "(</?(Code|Message|Region|Error)>|[<>\n ]|\\PC{0,150}){0,12}") {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let message = runtime.block_on(async {
            let store = StandIn::start(move |_, _| Reply::Send(answer(status, "", &body))).await;
            store.bucket().get("a").await.unwrap_err().to_string()
        });
        prop_assert!(message.chars().count() < 900 && !message.contains('\n'), "{}", message);
    }
}
