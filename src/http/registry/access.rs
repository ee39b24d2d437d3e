//! The routes' access to the registry: this node's view for reads, the leader of `_schemas` for
//! changes.

use std::sync::Arc;

use futures::future::BoxFuture;

use crate::node::Node;
use crate::rights::UserRights;
use ottla_schema::registry::{Change, ChangeResponse, Registry, RegistryError};
use ottla_storage::{Offload, offload};

/// The registry's code for an error in its store.
const FAILED: u32 = 50_001;

/// What the routes need of their node. Their tests put a registry in memory in its place.
pub(super) trait Access: Send + Sync {
    /// Waits until the node has read the registry once.
    fn loaded(&self) -> BoxFuture<'_, Result<(), RegistryError>>;
    fn view(&self) -> Arc<Registry>;
    fn change(
        &self,
        user: &UserRights,
        change: Change,
    ) -> BoxFuture<'_, Result<ChangeResponse, RegistryError>>;
    fn catch_up(&self) -> BoxFuture<'_, ()>;
    fn cluster_id(&self) -> String;
    /// Where long work is done, away from other requests.
    fn offload(&self) -> Arc<dyn Offload>;
}

impl Access for Node {
    fn loaded(&self) -> BoxFuture<'_, Result<(), RegistryError>> {
        Box::pin(self.schemas.loaded())
    }

    fn view(&self) -> Arc<Registry> {
        self.schemas.view()
    }

    fn change(
        &self,
        user: &UserRights,
        change: Change,
    ) -> BoxFuture<'_, Result<ChangeResponse, RegistryError>> {
        Box::pin(self.schemas.change_through(self.client(user), change))
    }

    fn catch_up(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.schemas.catch_up())
    }

    fn cluster_id(&self) -> String {
        self.schemas.cluster_id()
    }

    fn offload(&self) -> Arc<dyn Offload> {
        self.schemas.offload()
    }
}

impl dyn Access + '_ {
    /// Does the same as [`Self::read`] for questions whose answers take the parsing of schemas: that
    /// may take long.
    pub async fn study<T: Send + 'static>(
        &self,
        read: impl Fn(&Registry) -> Result<T, RegistryError> + Send + Sync + 'static,
    ) -> Result<T, RegistryError> {
        let read = Arc::new(read);
        let apart = async || {
            let (read, view) = (Arc::clone(&read), self.view());
            let found = offload(&*self.offload(), move || read(&view)).await;
            found.unwrap_or_else(|error| Err(RegistryError::new(FAILED, error.to_string())))
        };
        match apart().await {
            Err(error) if error.status() == 404 => {
                self.catch_up().await;
                apart().await
            }
            found => found,
        }
    }

    /// Reads from this node's view. What is missing there may have been written a moment ago
    /// through another node, so the view catches up before a client hears that it does not exist.
    pub async fn read<T>(
        &self,
        read: impl Fn(&Registry) -> Result<T, RegistryError> + Send + 'static,
    ) -> Result<T, RegistryError> {
        let found = read(&self.view());
        match found {
            Err(error) if error.status() == 404 => {
                self.catch_up().await;
                read(&self.view())
            }
            found => found,
        }
    }
}
