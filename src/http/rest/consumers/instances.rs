//! The consumer instances of this node.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinSet;

use crate::memory::pools::Memory;
use crate::rest::consumers::instance::{Command, Instance, Job};
use crate::rest::consumers::response::{ReadRequest, Records};
use crate::rest::consumers::settings::Settings;
use crate::rest::error::RestError;
use crate::rest::media::Format;
use crate::rights::{UserRights, on_group};
use ottla_client::Cluster;
use ottla_node::schemas::Schemas;
use ottla_security::acl::Operation;
use ottla_types::watch;

/// The most instances.
const MAX_INSTANCES: usize = 100;
/// The most requests that wait for one instance.
const MAX_COMMANDS: usize = 8;

/// The longest time until all instances have committed and left their groups when the node stops.
const ENDING: Duration = Duration::from_secs(2);

#[derive(Debug)]
pub(crate) struct Instances {
    running: Mutex<Running>,
    is_ending: watch::Sender<bool>,
}

impl Default for Instances {
    fn default() -> Self {
        Instances { running: Mutex::default(), is_ending: watch::Sender::new(false) }
    }
}

#[derive(Debug, Default)]
struct Running {
    /// By group and name.
    handles: BTreeMap<(String, String), Handle>,
    tasks: JoinSet<()>,
}

/// Sends requests to an instance.
#[derive(Debug, Clone)]
pub(super) struct Handle {
    pub format: Format,
    /// The principal as which it reads and commits.
    owner: String,
    commands: mpsc::Sender<Command>,
}

impl Handle {
    /// Has the instance do something, and returns the outcome.
    pub async fn ask<T: Send + 'static>(
        &self,
        job: impl for<'a> FnOnce(&'a mut Instance) -> BoxFuture<'a, Result<T, RestError>>
        + Send
        + 'static,
    ) -> Result<T, RestError> {
        let (reply, outcome) = oneshot::channel();
        let job: Job = Box::new(move |instance| {
            Box::pin(async move {
                // The client may have gone.
                let _ = reply.send(job(instance).await);
            })
        });
        self.send(Command::Do(job)).await?;
        outcome.await.map_err(|_| ended())?
    }

    /// Waits for records, as JSON.
    pub async fn read(
        &self,
        request: impl FnOnce(oneshot::Sender<Result<Records, RestError>>) -> ReadRequest,
    ) -> Result<Records, RestError> {
        let (reply, records) = oneshot::channel();
        self.send(Command::Read(request(reply))).await?;
        records.await.map_err(|_| ended())?
    }

    async fn send(&self, command: Command) -> Result<(), RestError> {
        self.commands.send(command).await.map_err(|_| ended())
    }
}

fn ended() -> RestError {
    RestError::new(40_403, "the consumer instance has ended; create it again")
}

impl Instances {
    /// Starts a consumer instance.
    pub(super) fn start(
        &self,
        rights: &UserRights,
        (group, name): (&str, &str),
        settings: Settings,
        (cluster, schemas, memory): (Arc<Cluster>, Arc<Schemas>, Arc<Memory>),
    ) -> Result<(), RestError> {
        if *self.is_ending.borrow() {
            return Err(RestError::new(50_302, "this node stops; ask another one"));
        }
        let mut running = self.running.lock();
        running.handles.retain(|_, handle| !handle.commands.is_closed());
        while running.tasks.try_join_next().is_some() {}
        let key = (group.to_owned(), name.to_owned());
        if running.handles.contains_key(&key) {
            let message = format!("group '{group}' has a consumer instance '{name}' already");
            return Err(RestError::new(40_902, message));
        }
        if running.handles.len() >= MAX_INSTANCES {
            let message = format!(
                "this node has {MAX_INSTANCES} consumer instances: delete one, or ask another node"
            );
            return Err(RestError::new(50_302, message));
        }
        let (commands, received) = mpsc::channel(MAX_COMMANDS);
        running.handles.insert(
            key,
            Handle { format: settings.format, owner: rights.principal().to_owned(), commands },
        );
        let instance = Instance::new(cluster, schemas, memory, settings);
        running.tasks.spawn(instance.run(received, self.is_ending.subscribe()));
        Ok(())
    }

    /// Finds a consumer instance of this node.
    pub(super) fn find(
        &self,
        rights: &UserRights,
        group: &str,
        name: &str,
    ) -> Result<Handle, RestError> {
        let handle = self.find_anybodys(rights, group, name)?;
        if handle.owner != rights.principal() {
            let message = "another user has created this consumer instance, and it reads as that user: \
                           create one of your own";
            return Err(RestError::new(40_301, message));
        }
        Ok(handle)
    }

    fn find_anybodys(
        &self,
        rights: &UserRights,
        group: &str,
        name: &str,
    ) -> Result<Handle, RestError> {
        rights.check(&on_group(Operation::Read, group))?;
        let running = self.running.lock();
        let found = running.handles.get(&(group.to_owned(), name.to_owned()));
        found.filter(|handle| !handle.commands.is_closed()).cloned().ok_or_else(|| {
            let message = format!(
                "this node has no consumer instance '{name}' of group '{group}'. Instances live on the \
                 node that made them (base_uri), and end after 5 minutes without a request"
            );
            RestError::new(40_403, message)
        })
    }

    /// Ends a consumer instance, and waits until it has committed and left its group.
    pub(super) async fn end(
        &self,
        rights: &UserRights,
        group: &str,
        name: &str,
    ) -> Result<(), RestError> {
        // In Kafka too, Read on a group is enough to remove its members.
        let handle = self.find_anybodys(rights, group, name)?;
        let (closed, done) = oneshot::channel();
        handle.send(Command::Close(closed)).await?;
        // An error means that it has ended by itself.
        let _ = done.await;
        Ok(())
    }

    /// Ends all instances. They commit and leave their groups, so the brokers must still be there.
    pub(crate) async fn end_all(&self) {
        self.is_ending.send_replace(true);
        let mut tasks = std::mem::take(&mut self.running.lock().tasks);
        let ended = async { while tasks.join_next().await.is_some() {} };
        if tokio::time::timeout(ENDING, ended).await.is_err() {
            tracing::warn!("some consumer instances could not leave their groups");
        }
    }
}
