//! Plain objects, and signatures for other services.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::time::{Duration, SystemTime};

use weir_client::http::{Method, Request};

use super::pieces;
use super::stand_in::{StandIn, ok};
use crate::{Bucket, BucketConfig, BucketError, Folder, Keys, Signer};

#[tokio::test]
async fn objects_are_stored_as_given_and_read_within_a_bound() {
    let home = tempfile::tempdir().unwrap();
    let folder = Folder::open(&BucketConfig::directory(home.path().into())).unwrap().below("files/a").unwrap();
    folder.put("d/one", "hello".into()).await.unwrap();
    folder.put("empty", "".into()).await.unwrap();
    let path = home.path().join("files/a/d/one");
    assert_eq!(fs::read(&path).unwrap(), b"hello");
    assert_eq!(fs::read_dir(home.path().join("files/a")).unwrap().count(), 2);
    assert_eq!(folder.get("d/one", 5).await.unwrap(), "hello");
    assert_eq!(folder.get_range("d/one", 1..3).await.unwrap(), "el");
    assert!(matches!(folder.get("d/one", 4).await, Err(BucketError::Damaged { .. })));
    assert!(matches!(folder.get_range("d/one", 1..6).await, Err(BucketError::Damaged { .. })));
    assert!(folder.put("../b", "x".into()).await.is_err() && folder.below("..").is_err());

    let day = Duration::from_secs(86_400);
    fs::File::open(&path).unwrap().set_modified(SystemTime::now() - 2 * day).unwrap();
    let listed = folder.list("").await.unwrap();
    let listed = Vec::from_iter(listed.iter().map(|it| (it.name.as_str(), it.size, it.age > day)));
    assert_eq!(listed, [("d/one", 5, true), ("empty", 0, false)]);
    folder.delete(&["d/one".into(), "absent".into()]).await.unwrap();
    assert!(matches!(folder.get("d/one", 5).await, Err(BucketError::Missing { .. })));
}

#[tokio::test]
async fn other_users_may_read_a_plain_object_and_none_of_the_brokers() {
    let home = tempfile::tempdir().unwrap();
    let config = BucketConfig::directory(home.path().into());
    Bucket::open(&config, None).unwrap().put("one/data/a", pieces("x")).await.unwrap();
    Folder::open(&config).unwrap().put("files/a", "x".into()).await.unwrap();
    fs::write(home.path().join("usual"), "x").unwrap();
    let mode = |name| fs::metadata(home.path().join(name)).unwrap().permissions().mode();
    assert_eq!([mode("files/a"), mode("one/data/a")], [mode("usual"), mode("usual") & !0o007]);
}

#[test]
fn only_urls_below_the_folder_have_a_name() {
    let folder = Folder::open(&BucketConfig::directory("/lake/t".into())).unwrap();
    for url in ["file:///lake/t/a/b", "file:/lake/t/a/b", "/lake/t/a/b"] {
        assert_eq!(folder.name_of(url), Some("a/b"));
    }
    for url in ["file:///lake/tt/a", "/lake/t/../a", "/lake/t//a", "/lake/t/", "s3://lake/t/a"] {
        assert_eq!(folder.name_of(url), None, "{url}");
    }
}

#[tokio::test]
async fn s3_gets_the_plain_bytes() {
    let store = StandIn::start(|_, _| ok("")).await;
    let folder = Folder::open(&BucketConfig::S3(Box::new(store.config()))).unwrap().below("tables").unwrap();
    folder.put("a%2Fb", "hello".into()).await.unwrap();
    assert_eq!(store.lines(), ["PUT /weir/pre/fix/tables/a%252Fb"]);
    assert_eq!(store.requests()[0].body, b"hello");
    assert_eq!(folder.name_of("s3a://weir/pre/fix/tables/x"), Some("x"));
}

#[tokio::test]
async fn tables_and_files_are_no_clusters() {
    let home = tempfile::tempdir().unwrap();
    let bucket = Bucket::open(&BucketConfig::directory(home.path().into()), None).unwrap();
    for name in ["one/data/a", "tables/data/a", "files/backups/a"] {
        bucket.put(name, pieces("x")).await.unwrap();
    }
    assert_eq!(bucket.clusters().await.unwrap(), ["one"]);
}

#[tokio::test]
async fn a_signature_names_its_service_and_odd_input_is_an_error() {
    let signer = |id: &str| Signer::with_keys(Keys { id: id.into(), secret: "hunter2".into(), token: None });
    let url = "http://127.0.0.1/f".parse().unwrap();
    let mut request = Request { method: Method::POST, url, headers: Default::default(), body: Some("{}".into()) };
    signer("KEY").sign(&mut request, "lambda", "eu-west-1").await.unwrap();
    assert!(request.headers["authorization"].to_str().unwrap().contains("/eu-west-1/lambda/aws4_request"));
    assert!(signer("KEY").sign(&mut request, "lambda", "a\nb").await.is_err());
    assert!(signer("a\nb").sign(&mut request, "lambda", "eu-west-1").await.is_err());
}
