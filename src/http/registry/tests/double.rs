//! A registry in memory, and the node's view of it, which may lag behind.

use std::sync::{Arc, Mutex};

use futures::future::{BoxFuture, FutureExt, ready};

use crate::registry::access::Access;
use crate::rights::UserRights;
use ottla_schema::registry::{Change, ChangeResponse, Registry, RegistryError};
use ottla_storage::{InlineOffload, Offload};

#[derive(Default)]
pub struct InMemory {
    /// What the leader knows.
    decided: Mutex<Arc<Registry>>,
    /// What this node has heard of it.
    view: Mutex<Arc<Registry>>,
}

impl InMemory {
    /// A change through another node, of which this one has not heard yet.
    pub fn change_elsewhere(&self, change: Change) -> Result<ChangeResponse, RegistryError> {
        let mut registry = self.decided.lock().unwrap();
        let decided = registry.decide(change)?;
        for record in &decided.records {
            Arc::make_mut(&mut registry).apply(record).unwrap();
        }
        Ok(decided.response)
    }

    fn hear(&self) {
        *self.view.lock().unwrap() = Arc::clone(&self.decided.lock().unwrap());
    }
}

impl Access for InMemory {
    fn loaded(&self) -> BoxFuture<'_, Result<(), RegistryError>> {
        ready(Ok(())).boxed()
    }

    fn view(&self) -> Arc<Registry> {
        Arc::clone(&self.view.lock().unwrap())
    }

    fn change(
        &self,
        _: &UserRights,
        change: Change,
    ) -> BoxFuture<'_, Result<ChangeResponse, RegistryError>> {
        let answer = self.change_elsewhere(change);
        self.hear();
        ready(answer).boxed()
    }

    fn catch_up(&self) -> BoxFuture<'_, ()> {
        self.hear();
        ready(()).boxed()
    }

    fn cluster_id(&self) -> String {
        "a-cluster".to_owned()
    }

    fn offload(&self) -> Arc<dyn Offload> {
        Arc::new(InlineOffload)
    }
}
