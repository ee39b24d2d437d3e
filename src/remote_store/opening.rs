//! Makes the store that the settings name.

use std::sync::Arc;

use super::folder::FolderStore;
use super::s3::S3Store;
use super::s3_settings::Environment;
use super::settings::{StoreSettings, StoreUrl};
use super::store::ObjectStore;
use super::threads::StoreThreads;

/// Makes a store: [`open`], or a test's own.
pub type StoreOpener =
    Arc<dyn Fn(&StoreSettings) -> Result<Arc<dyn ObjectStore>, String> + Send + Sync>;

/// Makes the real store. It sends no request and creates no folder.
///
/// # Errors
/// The settings, or the files that they name, cannot be used.
pub fn open(settings: &StoreSettings) -> Result<Arc<dyn ObjectStore>, String> {
    open_in(settings, &|name| std::env::var(name).ok().filter(|value| !value.is_empty()))
}

pub(super) fn open_in(
    settings: &StoreSettings,
    environment: Environment<'_>,
) -> Result<Arc<dyn ObjectStore>, String> {
    let threads = StoreThreads::start()
        .map_err(|error| format!("the threads of the store cannot be started: {error}"))?;
    Ok(match &settings.url {
        StoreUrl::Folder(root) => Arc::new(FolderStore::new(root, threads)),
        StoreUrl::S3 { bucket, prefix } => {
            Arc::new(S3Store::new(bucket, prefix, settings, environment, threads)?)
        }
    })
}
