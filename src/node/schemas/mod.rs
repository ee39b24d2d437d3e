//! The schema registry on this node.
//!
//! - `follower`: reads the topic `_schemas`; `decider`: decides changes; `gap`: skips ids after a disaster
//! - `contract`: schema validation; `searching`: lets searches see records as their schemas decode them
//!
//! # Reads and changes
//!
//! 1. `_schemas` stores the registry, in the format of Confluent's. Every node follows it and answers reads from
//!    memory, so reads go on without its leader.
//! 2. A node sends a change to the topic's leader, with an API of Ottla's own (AlterSchemas). That decides one change
//!    after the other, with the pure `schema::registry`, on a state that includes everything before.
//! 3. Other registries may write to the topic as well. So the coordinators' shards, whose state has one writer, would
//!    not do. Instead the log takes the records of a change only if it still ends where the decision began. Otherwise
//!    the change is decided again.
//! 4. The node that asked answers its client once it has read the change itself. It waits for that for at most 10 s.
//! 5. If a topic has schema validation, its leader looks at the ids in each record before it appends them. Other topics
//!    pay for one flag.

mod contract;
mod decider;
mod follower;
mod gap;
mod searching;

use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;

use crate::own_client::OwnClient;
use ottla_client::{ClientFailure, Cluster};
use ottla_metadata::MetadataSource;
use ottla_schema::reader::Reader;
use ottla_schema::registry::{Change, ChangeResponse, Registry, RegistryError};
use ottla_storage::Offload;
use ottla_types::{ErrorCode, Offset, watch};

pub use contract::Contracts;
pub use decider::Decider;
pub use searching::search_decoded_by;

/// The longest wait until this node has read what the leader has written.
const PATIENCE: Duration = Duration::from_secs(10);
/// The registry's code for a user who is denied the operation.
const FORBIDDEN: u32 = 40_301;
/// The registry's code for an outcome that is not known.
const TIMED_OUT: u32 = 50_002;
/// The registry's code if the leader cannot be asked.
const NOT_FORWARDED: u32 = 50_003;

/// The registry, as far as this node has read it.
pub struct Schemas {
    client: OwnClient,
    metadata: Arc<dyn MetadataSource>,
    offload: Arc<dyn Offload>,
    view: ArcSwap<Registry>,
    /// The end of what the view includes; none while it is loaded.
    applied: watch::Sender<Option<Offset>>,
}

impl std::fmt::Debug for Schemas {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Schemas").field("applied", &*self.applied.borrow()).finish_non_exhaustive()
    }
}

impl Schemas {
    /// Reads and changes the registry through `client`. The view is empty until [`Self::follow`] runs.
    pub fn new(
        client: OwnClient,
        metadata: Arc<dyn MetadataSource>,
        offload: Arc<dyn Offload>,
    ) -> Arc<Schemas> {
        let (view, applied) = (ArcSwap::default(), watch::Sender::new(None));
        Arc::new(Schemas { client, metadata, offload, view, applied })
    }

    /// The threads on which schemas are parsed.
    pub fn offload(&self) -> Arc<dyn Offload> {
        Arc::clone(&self.offload)
    }

    /// Everything that this node has read of the registry.
    pub fn view(&self) -> Arc<Registry> {
        self.view.load_full()
    }

    /// Reads records with the schemas that this node knows now.
    pub fn reader(&self) -> Reader {
        Reader::new(self.view())
    }

    /// Waits until this node has read the registry once.
    ///
    /// # Errors
    /// That takes too long.
    pub async fn loaded(&self) -> Result<(), RegistryError> {
        let includes = |applied: &Option<Offset>| applied.is_some();
        match self.until(includes).await {
            true => Ok(()),
            false => Err(RegistryError::new(
                TIMED_OUT,
                "this node has not read the topic _schemas yet: its leader does not answer; try again",
            )),
        }
    }

    /// Has a change decided, and waits until the view includes it.
    ///
    /// # Errors
    /// The registry's refusal, or the reason why its outcome is not known.
    pub async fn change(&self, change: Change) -> Result<ChangeResponse, RegistryError> {
        self.change_through(self.client.cluster(), change).await
    }

    /// The same through the client of the user who wants the change.
    ///
    /// # Errors
    /// As [`Schemas::change`], or the leader denies it to that user.
    pub async fn change_through(
        &self,
        client: Result<Arc<Cluster>, ClientFailure>,
        change: Change,
    ) -> Result<ChangeResponse, RegistryError> {
        let changed = async { client?.alter_schemas(Some(&change)).await };
        let changed = changed.await.map_err(|error| match error.code() {
            Some(ErrorCode::TopicAuthorizationFailed) => RegistryError::new(
                FORBIDDEN,
                "that requires the permission Write on the Topic _schemas",
            ),
            _ => not_forwarded(&error),
        })?;
        // The change is made, even if this node does not know of it in time.
        self.reached(changed.end).await;
        changed.outcome.unwrap_or_else(|| Err(not_forwarded(&"it has not answered")))
    }

    /// Waits until the view includes everything that was written before this call. If the leader
    /// does not answer, the view is as good as it can be.
    pub async fn catch_up(&self) {
        match async { self.client.cluster()?.alter_schemas(None).await }.await {
            Ok(known) => {
                self.reached(known.end).await;
            }
            Err(error) => tracing::debug!(%error, "the leader of _schemas does not answer"),
        }
    }

    /// The id of the cluster; empty before it has one.
    pub fn cluster_id(&self) -> String {
        self.metadata.image().cluster_id.as_ref().map(ToString::to_string).unwrap_or_default()
    }

    /// Waits until the view includes everything before `end`. Returns false if it takes too long.
    async fn reached(&self, end: Offset) -> bool {
        self.until(|applied| applied.is_some_and(|applied| applied >= end)).await
    }

    async fn until(&self, includes: impl Fn(&Option<Offset>) -> bool) -> bool {
        let mut applied = self.applied.subscribe();
        let reached = applied.wait_for(|applied| includes(applied));
        tokio::time::timeout(PATIENCE, reached).await.is_ok_and(|reached| reached.is_ok())
    }
}

fn not_forwarded(error: &dyn std::fmt::Display) -> RegistryError {
    RegistryError::new(NOT_FORWARDED, format!("the leader of _schemas cannot be asked: {error}"))
}
