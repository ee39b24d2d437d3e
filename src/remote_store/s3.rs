//! S3 and the servers that speak it, through the crate `object_store`.

use std::fmt;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use object_store::aws::{AmazonS3, Checksum};
use object_store::list::{PaginatedListOptions, PaginatedListStore};
use object_store::multipart::{MultipartStore, PartId};
use object_store::path::Path;
use object_store::{GetOptions, ObjectStore as _, ObjectStoreExt};

use super::paging::{PAGE_ENTRIES, below, join};
use super::s3_errors::{of_library, without_keys};
use super::s3_settings::{self, Environment};
use super::settings::StoreSettings;
use super::store::{ListedObject, Listing, ObjectStore, StoreError, StoreFuture};
use super::threads::StoreThreads;

pub(super) struct S3Store {
    client: AmazonS3,
    /// The same with checksums in uploads. Object Lock needs them, and some stores refuse them.
    summing_client: AmazonS3,
    /// True once the store has asked for them.
    needs_checksums: Arc<AtomicBool>,
    prefix: String,
    key_source: Arc<str>,
    threads: StoreThreads,
}

impl S3Store {
    pub fn new(
        bucket: &str,
        prefix: &str,
        settings: &StoreSettings,
        environment: Environment<'_>,
        threads: StoreThreads,
    ) -> Result<Self, String> {
        let (builder, key_source) = s3_settings::builder(bucket, settings, environment)?;
        let client = builder.clone().build().map_err(|error| error.to_string())?;
        let summing = builder
            .with_credentials(Arc::clone(client.credentials()))
            .with_checksum_algorithm(Checksum::SHA256);
        Ok(Self {
            client,
            summing_client: summing.build().map_err(|error| error.to_string())?,
            needs_checksums: Arc::default(),
            prefix: prefix.to_owned(),
            key_source: key_source.into(),
            threads,
        })
    }

    /// Sends a request about `key` from the store's threads.
    fn run<T: Send + 'static, F: Future<Output = object_store::Result<T>> + Send>(
        &self,
        key: &str,
        request: impl FnOnce(AmazonS3, Path) -> F + Send + 'static,
    ) -> StoreFuture<T> {
        let (needs_checksums, key_source) =
            (Arc::clone(&self.needs_checksums), Arc::clone(&self.key_source));
        let has_checksums = needs_checksums.load(Ordering::Relaxed);
        let client = if has_checksums { &self.summing_client } else { &self.client }.clone();
        let path = Path::parse(join(&self.prefix, key));
        self.threads.run(async move {
            let path = path.map_err(|error| StoreError::Refused(error.to_string()))?;
            // Apart from the request, or a role that is not found would look like an object that is not.
            let keys = client.credentials().get_credential().await;
            keys.map_err(|error| without_keys(&key_source, &error))?;
            request(client, path).await.map_err(|error| match of_library(&error) {
                // This upload was begun without, so it cannot go on.
                StoreError::Refused(text) if !has_checksums && demands_checksum(&text) => {
                    needs_checksums.store(true, Ordering::Relaxed);
                    StoreError::Refused(format!("{text} (the next uploads have checksums)"))
                }
                error => error,
            })
        })
    }
}

impl ObjectStore for S3Store {
    fn begin_upload(&self, key: &str) -> StoreFuture<String> {
        self.run(key, |client, path| async move { client.create_multipart(&path).await })
    }

    fn upload_part(
        &self,
        key: &str,
        upload_id: &str,
        index: usize,
        bytes: Bytes,
    ) -> StoreFuture<String> {
        let upload_id = upload_id.to_owned();
        self.run(key, move |client, path| async move {
            Ok(client.put_part(&path, &upload_id, index, bytes.into()).await?.content_id)
        })
    }

    fn complete_upload(&self, key: &str, upload_id: &str, tags: Vec<String>) -> StoreFuture<()> {
        let upload_id = upload_id.to_owned();
        let parts = tags.into_iter().map(|content_id| PartId { content_id }).collect();
        self.run(key, |client, path| async move {
            client.complete_multipart(&path, &upload_id, parts).await.map(drop)
        })
    }

    fn abort_upload(&self, key: &str, upload_id: &str) -> StoreFuture<()> {
        let upload_id = upload_id.to_owned();
        self.run(key, |client, path| async move { client.abort_multipart(&path, &upload_id).await })
    }

    /// Reads the first byte. HEAD costs the same, but its 404 does not say whether the object or the bucket is missing.
    fn size(&self, key: &str) -> StoreFuture<u64> {
        self.run(key, |client, path| async move {
            let first_byte = GetOptions::new().with_range(Some(0..1));
            match client.get_opts(&path, first_byte).await {
                Ok(found) => Ok(found.meta.size),
                // It may be empty.
                Err(error) if is_beyond_the_end(&error) => Ok(client.head(&path).await?.size),
                Err(error) => Err(error),
            }
        })
    }

    fn read(&self, key: &str, range: Range<u64>) -> StoreFuture<Bytes> {
        let length = range.end.saturating_sub(range.start);
        let reading = self.run(key, |client, path| async move {
            let found = client.get_opts(&path, GetOptions::new().with_range(Some(range))).await?;
            Ok((found.meta.size, found.bytes().await?))
        });
        Box::pin(async move {
            match reading.await? {
                (_, bytes) if bytes.len() as u64 == length => Ok(bytes),
                (size, _) => Err(StoreError::Refused(format!("the object has only {size} bytes"))),
            }
        })
    }

    fn delete(&self, key: &str) -> StoreFuture<()> {
        self.run(key, |client, path| async move { client.delete(&path).await })
    }

    fn list(&self, folder: &str, page: Option<String>) -> StoreFuture<Listing> {
        let prefix = self.prefix.clone();
        self.run(folder, |client, path| async move {
            let options = PaginatedListOptions {
                delimiter: Some("/".into()),
                max_keys: Some(PAGE_ENTRIES),
                page_token: page,
                ..PaginatedListOptions::default()
            };
            let folder = join(path.as_ref(), "");
            let page = client.list_paginated(Some(&folder), options).await?;
            // Some tools keep an empty object with the folder's own name.
            let objects = page.result.objects.into_iter().filter(|it| it.location != path);
            let objects =
                objects.map(|it| ListedObject { key: it.location.into(), size_bytes: it.size });
            let listing = Listing {
                objects: objects.collect(),
                folders: page.result.common_prefixes.into_iter().map(String::from).collect(),
                next_page: page.page_token.filter(|token| !token.is_empty()),
            };
            Ok(below(&prefix, listing))
        })
    }
}

/// AWS and MinIO both name this header.
fn demands_checksum(refusal: &str) -> bool {
    refusal.to_ascii_lowercase().contains("content-md5")
}

fn is_beyond_the_end(error: &object_store::Error) -> bool {
    matches!(of_library(error), StoreError::Refused(text) if text.contains("416"))
}

/// The library's own would print the keys.
impl fmt::Debug for S3Store {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("S3Store").field("prefix", &self.prefix).finish_non_exhaustive()
    }
}
