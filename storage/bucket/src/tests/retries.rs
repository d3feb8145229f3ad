//! Each request is retried by itself, in every kind of store.

use std::sync::OnceLock;
use std::time::{Duration, Instant};

use weir_client::http::Proxies;

use super::stand_in::{Reply, Request, StandIn, answer, ok};
use super::{assert_fault, pieces};
use crate::{
    AzureSource, Bucket, BucketConfig, CloudBucket, CloudConfig, CloudSource, Fault, Folder, GoogleSource, Provider,
    Retries,
};

const PROVIDERS: [Provider; 3] = [Provider::S3, Provider::Azure, Provider::Google];

fn slow_down() -> Reply {
    Reply::Send(answer(503, "", "<Error><Code>SlowDown</Code></Error>"))
}

/// A store of `provider` that answers by `reply`, and a bucket in it with the prefix `pre/fix`.
async fn store_of(
    provider: Provider,
    reply: impl Fn(usize, &Request) -> Reply + Send + Sync + 'static,
) -> (StandIn, BucketConfig) {
    let store = StandIn::start(reply).await;
    let endpoint = StandIn::start(|_, _| ok(r#"{"access_token":"hunter2","expires_in":3600}"#)).await.url;
    let (url, credentials) = match provider {
        Provider::S3 => {
            let config = BucketConfig::S3(Box::new(store.config()));
            return (store, config);
        }
        Provider::Azure => (
            "abfss://weir@account.dfs.core.windows.net",
            CloudSource::Azure(AzureSource::Machine { endpoint, client_id: None }),
        ),
        Provider::Google => ("gs://weir", CloudSource::Google(GoogleSource::Machine { endpoint })),
    };
    let config = CloudConfig {
        bucket: CloudBucket::split(url).unwrap().unwrap().0,
        prefix: "pre/fix".into(),
        endpoint: store.url.clone(),
        credentials,
        ca_file: None,
        proxies: Proxies::default(),
        timeout: Duration::from_secs(60),
    };
    (store, BucketConfig::Cloud(Box::new(config)))
}

/// A page with the object `c/NAME`. An empty token `next` ends the listing.
fn page(provider: Provider, name: &str, next: &str) -> Vec<u8> {
    let token = |element: &str| if next.is_empty() { String::new() } else { format!("<{element}>{next}</{element}>") };
    let document = if provider == Provider::Azure {
        format!(
            "<EnumerationResults><Blobs><Blob><Name>pre/fix/c/{name}</Name><Properties>\
             <Last-Modified>Mon, 01 Jan 2024 00:00:00 GMT</Last-Modified><Content-Length>1</Content-Length>\
             <Content-Type>text/plain</Content-Type></Properties></Blob></Blobs>{}</EnumerationResults>",
            token("NextMarker")
        )
    } else {
        format!(
            "<ListBucketResult><Contents><Key>pre/fix/c/{name}</Key><Size>1</Size>\
             <LastModified>2024-01-01T00:00:00Z</LastModified></Contents>{}</ListBucketResult>",
            token("NextContinuationToken")
        )
    };
    answer(200, "", document)
}

#[tokio::test]
async fn a_page_that_fails_is_requested_again_and_the_listing_goes_on() {
    for provider in PROVIDERS {
        let (store, config) = store_of(provider, move |turn, _| match turn % 4 {
            0 => Reply::Send(page(provider, "a", "second")),
            1 => slow_down(),
            2 => Reply::Close(page(provider, "b", "")[..100].to_vec()),
            _ => Reply::Send(page(provider, "b", "")),
        })
        .await;
        let bucket = Bucket::open(&config, None).unwrap();
        let of_bucket = bucket.fold("c", Vec::<String>::new(), |names, it| names.push(it.name)).await.unwrap();
        assert_eq!(of_bucket, ["c/a", "c/b"], "{provider:?}");
        let of_folder = Folder::open(&config).unwrap().list("c").await.unwrap();
        assert_eq!(Vec::from_iter(of_folder.into_iter().map(|it| it.name)), of_bucket, "{provider:?}");
        let has_token = Vec::from_iter(store.lines().iter().map(|line| line.contains("=second")));
        assert_eq!(has_token, [false, true, true, true].repeat(2), "{provider:?}");
    }
}

#[tokio::test]
async fn a_deletion_that_fails_does_not_repeat_the_others() {
    for provider in [Provider::Azure, Provider::Google] {
        let (store, config) = store_of(provider, |turn, _| if turn == 0 { slow_down() } else { ok("") }).await;
        Bucket::open(&config, None).unwrap().delete(&["a", "b", "c"].map(String::from)).await.unwrap();
        assert_eq!(store.lines().len(), 4, "{provider:?}");
    }
}

#[tokio::test]
async fn buckets_and_folders_outlast_a_second_of_throttling() {
    async fn outlast(provider: Provider, is_folder: bool) {
        let start = OnceLock::<Instant>::new();
        let is_over = move || start.get_or_init(Instant::now).elapsed() > Duration::from_secs(1);
        let (_store, config) = store_of(provider, move |_, _| if is_over() { ok("") } else { slow_down() }).await;
        if is_folder {
            Folder::open(&config).unwrap().put("a", "x".into()).await.unwrap();
        } else {
            Bucket::open(&config, None).unwrap().put("a", pieces("x")).await.unwrap();
        }
    }

    let cases = PROVIDERS.map(|provider| [outlast(provider, false), outlast(provider, true)]);
    futures_util::future::join_all(cases.into_iter().flatten()).await;
}

#[tokio::test]
async fn quick_retries_give_up_after_three_attempts() {
    for provider in PROVIDERS {
        let (store, config) = store_of(provider, |_, _| slow_down()).await;
        let bucket = Bucket::open_with(&config, None, Retries::Quick).unwrap();
        assert_fault(bucket.get("a").await, Fault::Busy, "overloaded");
        assert_eq!(store.lines().len(), 3, "{provider:?}");
    }
}
