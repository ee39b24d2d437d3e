//! Restores an empty cluster from what a lost one has left in the store (rule `restore`).
//!
//! - `source`: chooses the lost cluster, and its manifest
//! - `objects`: lists a partition's objects; `history`: finds the log in them (no I/O)
//! - `plan`: reads and judges all that; `steps`: carries it out
//! - `adopt`: a restored partition's leader enters the objects into `__remote_log_metadata`
//! - `handover`: lets this cluster delete them
//!
//! # A restore
//!
//! 1. The broker that gets the request reads the newest manifest and the end of every object. A refusal has changed
//!    nothing.
//! 2. It sets the ACLs first, then the schemas, the topics, and the groups' offsets. Each step may be repeated, so after
//!    any failure the operator runs the command again.
//! 3. Topics keep their ids. The metadata has where each partition's records end, and every replica begins there by
//!    itself, with abort markers for the transactions that are open (`replication::partition::restored`).
//! 4. Leader epochs go on far above those of the lost cluster. So an object's key tells in whose folder it lies: the
//!    lost cluster's objects stay where they are, and new ones go into this cluster's folder.

pub(super) mod adopt;
mod handover;
mod history;
mod objects;
mod plan;
mod source;
mod steps;

use std::sync::Arc;
use std::time::Duration;

use crate::Tiering;
use crate::context::TieringContext;
use ottla_controller::machine::{Command, Reply};
use ottla_metadata::MetadataSource;
use ottla_net::server::RequestContext;
use ottla_node::controller_link::ControllerLink;
use ottla_protocol::own::restore_cluster::{RestoreClusterRequest, RestoreClusterResponse};
use ottla_remote_store::{Owner, Owners, StoreError};
use ottla_types::ErrorCode;
use ottla_types::remote::ObjectKey;

/// The controller's time to decide, and this broker's to learn of it.
const DECISION_WAIT: Duration = Duration::from_secs(20);

/// One request. Each error has a line for each fault.
struct Restore<'a> {
    context: &'a TieringContext,
    link: &'a ControllerLink,
    client: &'a RequestContext,
    request: &'a RestoreClusterRequest,
    response: RestoreClusterResponse,
}

impl Tiering {
    pub async fn restore(
        &self,
        link: &ControllerLink,
        client: &RequestContext,
        request: &RestoreClusterRequest,
    ) -> RestoreClusterResponse {
        let _turn = self.restoring.lock().await;
        let response = RestoreClusterResponse::default();
        let mut restore = Restore { context: &self.context, link, client, request, response };
        if let Err(faults) = restore.run().await {
            restore.response.error_code = ErrorCode::InvalidRequest.code();
            restore.response.error_message = Some(faults.into());
        }
        restore.response
    }
}

impl Restore<'_> {
    async fn run(&mut self) -> Result<(), String> {
        if !self.link.catch_up().await {
            return Err("this cluster has no active controller".to_owned());
        }
        if self.request.hands_over {
            return self.hand_over().await;
        }
        let Some((series, manifest)) = self.choose_source().await? else { return Ok(()) };
        let plan = self.plan(series, manifest).await?;
        if self.request.validate_only {
            return Ok(());
        }
        self.carry_out(&plan).await.map_err(|fault| {
            format!(
                "{fault}\nthe restore is not finished: run the same command again, and it goes on"
            )
        })
    }

    async fn submit(&self, command: Command) -> Result<(), String> {
        match self.link.submit(command, self.client, DECISION_WAIT).await {
            Ok(Reply::Refused(refusal)) => Err(refusal.message),
            Ok(_) => Ok(()),
            Err(ErrorCode::UnsupportedVersion) => {
                Err("the active controller runs a release that cannot restore: upgrade it"
                    .to_owned())
            }
            Err(code) => Err(format!("the controller does not answer: {}", code.message())),
        }
    }

    fn warn(&mut self, sentence: String) {
        self.response.warnings.push(sentence.into());
    }
}

fn in_store(error: StoreError) -> String {
    error.to_string()
}

/// Tells the bucket where the objects of restored partitions lie.
pub(super) struct RestoredOwners(pub Arc<dyn MetadataSource>);

impl Owners for RestoredOwners {
    fn owner_of(&self, key: &ObjectKey) -> Option<Owner> {
        let image = self.0.image();
        let origin = image.restored.partitions.get(&key.partition)?.origin_of(key.leader_epoch)?;
        let has_handed_over = image.restored.is_handed_over_to(image.cluster_id.as_deref());
        Some(Owner { cluster_id: origin.cluster_id.clone(), has_handed_over })
    }
}

impl std::fmt::Debug for RestoredOwners {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("RestoredOwners")
    }
}
