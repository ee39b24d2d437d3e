//! Tests of the stores.
//!
//! - `contract`: what every store does: the twin, the folder, and S3 if `OTTLA_TEST_S3_ENDPOINT` names a server
//! - `patience`: what `Bucket` makes of faults, and the twin's faults themselves
//! - `folder`: vanished mounts, abandoned uploads
//! - `s3`: requests and errors, against `scripted`, a server that answers as it is told
//! - `settings`: URLs, endpoints and the sources of keys
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod contract;
mod folder;
mod patience;
mod s3;
mod scripted;
mod settings;

use std::sync::Arc;

use bytes::Bytes;

use super::opening::open_in;
use super::{ObjectStore, StoreSettings, StoreUrl};

/// Opens a store that sees only these variables. The machine's role is off, unless they switch it on.
fn open_with(
    settings: &StoreSettings,
    variables: &[(&str, &str)],
) -> Result<Arc<dyn ObjectStore>, String> {
    open_in(settings, &|name| {
        let mut all = variables.iter().chain(&[("AWS_EC2_METADATA_DISABLED", "true")]);
        all.find(|(known, _)| *known == name).map(|(_, value)| (*value).to_owned())
    })
}

fn s3_at(endpoint: &str, url: &str) -> StoreSettings {
    let settings = StoreSettings::new(StoreUrl::parse(url).unwrap());
    StoreSettings { endpoint: Some(endpoint.to_owned()), ..settings }
}

fn folder_at(path: &std::path::Path) -> Arc<dyn ObjectStore> {
    open_with(&StoreSettings::new(StoreUrl::Folder(path.to_owned())), &[]).unwrap()
}

/// Makes an object of one part.
async fn put(store: &dyn ObjectStore, key: &str, content: &'static [u8]) {
    let upload_id = store.begin_upload(key).await.unwrap();
    let tag = store.upload_part(key, &upload_id, 0, Bytes::from_static(content)).await.unwrap();
    store.complete_upload(key, &upload_id, vec![tag]).await.unwrap();
}
