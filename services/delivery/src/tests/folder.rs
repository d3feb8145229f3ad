//! The methods of [`weir_bucket::Folder`] over the objects of a [`World`]. It takes that type's place in unit tests.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use weir_bucket::{BucketConfig, BucketError, Fault, Stored};
use weir_client::http::HttpClient;

use super::world::{Failure, World, Write};

#[derive(Clone)]
pub(crate) struct Folder {
    pub(super) world: Arc<World>,
    pub(super) url: String,
}

impl Folder {
    pub(crate) fn open(_: &BucketConfig) -> Result<Self, BucketError> {
        Err(BucketError::Invalid("the model has only the node's bucket".to_owned()))
    }

    pub(crate) fn open_over(config: &BucketConfig, _: HttpClient) -> Result<Self, BucketError> {
        Self::open(config)
    }

    pub(crate) fn below(&self, name: &str) -> Result<Self, BucketError> {
        Ok(Self { world: self.world.clone(), url: self.url_of(name) })
    }

    pub(crate) fn url(&self) -> &str {
        &self.url
    }

    pub(crate) fn url_of(&self, name: &str) -> String {
        format!("{}/{name}", self.url)
    }

    pub(crate) fn name_of<'a>(&self, url: &'a str) -> Option<&'a str> {
        url.strip_prefix(&self.url)?.strip_prefix('/')
    }

    pub(crate) async fn put(&self, name: &str, content: Bytes) -> Result<(), BucketError> {
        self.write(Write::Put { url: self.url_of(name), content }).await
    }

    pub(crate) async fn put_joined(&self, name: &str, pieces: Vec<Bytes>) -> Result<(), BucketError> {
        self.put(name, pieces.concat().into()).await
    }

    pub(crate) async fn get(&self, name: &str, _max_bytes: u64) -> Result<Bytes, BucketError> {
        self.answer(self.world.request().await)?;
        let content = self.world.lock().objects.get(&self.url_of(name)).cloned();
        content.ok_or_else(|| BucketError::Missing { name: name.to_owned() })
    }

    pub(crate) async fn get_range(&self, name: &str, range: Range<u64>) -> Result<Bytes, BucketError> {
        Ok(self.get(name, u64::MAX).await?.slice(range.start as usize..range.end as usize))
    }

    pub(crate) async fn list(&self, folder: &str) -> Result<Vec<Stored>, BucketError> {
        self.answer(self.world.request().await)?;
        let mut shared = self.world.lock();
        let age = if shared.is_faulty && shared.random.bool() { Duration::from_hours(24) } else { Duration::ZERO };
        let stored = |(url, content): (&String, &Bytes)| {
            let name = self.name_of(url).filter(|name| name.starts_with(folder))?;
            Some(Stored { name: name.to_owned(), size: content.len() as u64, age })
        };
        Ok(shared.objects.iter().filter_map(stored).collect())
    }

    pub(crate) async fn delete(&self, names: &[String]) -> Result<(), BucketError> {
        self.write(Write::Delete { urls: names.iter().map(|name| self.url_of(name)).collect() }).await
    }

    async fn write(&self, write: Write) -> Result<(), BucketError> {
        let failure = self.world.request().await;
        match failure {
            None | Some(Failure::LostAnswer) => self.world.lock().apply(write),
            Some(Failure::LateRequest) => self.world.lock().late.push(write),
            Some(Failure::LostRequest) => {}
        }
        self.answer(failure)
    }

    fn answer(&self, failure: Option<Failure>) -> Result<(), BucketError> {
        if failure.is_some() {
            return Err(BucketError::Store {
                url: self.url.clone(),
                fault: Fault::Away,
                cause: "no answer".to_owned(),
            });
        }
        Ok(())
    }
}
