//! AlterClientQuotas (key 49), versions 0-1.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::constants::CONTROLLER_TIMEOUT;
use crate::dispatch::{Call, Handler, Outcome};
use ottla_controller::machine::{AlterAccess, Command, ControllerRefusal, Reply};
use ottla_metadata::{AccessRecord, Image, Limit};
use ottla_node::controller_link::ControllerLink;
use ottla_protocol::messages::alter_client_quotas::{
    AlterClientQuotasEntry, AlterClientQuotasRequest, AlterClientQuotasResponse,
    AlteredQuotaEntity, AlteredQuotaEntry,
};
use ottla_security::quota::{Entity, Named, Quantity};
use ottla_types::ErrorCode;

pub(crate) struct AlterClientQuotas {
    pub link: Arc<ControllerLink>,
}

impl Handler for AlterClientQuotas {
    type Request = AlterClientQuotasRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<AlterClientQuotasRequest>,
    ) -> Outcome<AlterClientQuotasResponse> {
        let mut seen = BTreeSet::new();
        let mut changes: Vec<Result<Vec<AccessRecord>, ControllerRefusal>> =
            call.request.entries.iter().map(|entry| read(entry, &mut seen)).collect();
        Outcome::later(async move {
            let records: Vec<AccessRecord> =
                changes.iter().filter_map(|it| it.as_ref().ok()).flatten().cloned().collect();
            if let Err(refusal) = self.alter(records, &call).await {
                let accepted = changes.iter_mut().filter(|change| change.is_ok());
                accepted.for_each(|change| *change = Err(refusal.clone()));
            }
            let entries = call.request.entries.iter().zip(changes);
            let entries = entries.map(|(entry, change)| entry_result(entry, change.err()));
            AlterClientQuotasResponse { throttle_time_ms: 0, entries: entries.collect() }
        })
    }
}

/// Says what became of an entity's changes.
pub(super) fn entry_result(
    entry: &AlterClientQuotasEntry,
    refusal: Option<ControllerRefusal>,
) -> AlteredQuotaEntry {
    let entity = entry.entity.iter().map(|part| AlteredQuotaEntity {
        entity_type: part.entity_type.clone(),
        entity_name: part.entity_name.clone(),
    });
    AlteredQuotaEntry {
        entity: entity.collect(),
        error_code: refusal.as_ref().map_or(0, |refusal| refusal.code.code()),
        error_message: refusal.map(|refusal| refusal.message.into()),
    }
}

impl AlterClientQuotas {
    async fn alter(
        &self,
        records: Vec<AccessRecord>,
        call: &Call<AlterClientQuotasRequest>,
    ) -> Result<(), ControllerRefusal> {
        if records.is_empty() || call.request.validate_only {
            return Ok(());
        }
        let wanted = records.clone();
        let set = AlterAccess::Set { records, validate_only: false };
        match self.link.submit(Command::AlterAccess(set), &call.context, CONTROLLER_TIMEOUT).await?
        {
            Reply::AlteredAccess(_) => {
                let are_done = |image: &Image| wanted.iter().all(|it| is_done(image, it));
                self.link.await_image(CONTROLLER_TIMEOUT, are_done).await;
                Ok(())
            }
            Reply::Refused(refusal) => Err(refusal),
            _ => Err(ErrorCode::UnknownServerError.into()),
        }
    }
}

fn is_done(image: &Image, record: &AccessRecord) -> bool {
    match record {
        AccessRecord::Quota { entity, quantity, limit } => {
            image.access.quotas.get(&(entity.clone(), *quantity)) == limit.as_ref()
        }
        _ => true,
    }
}

/// Checks one entity's changes, in Kafka's words.
fn read(
    entry: &AlterClientQuotasEntry,
    seen: &mut BTreeSet<Entity>,
) -> Result<Vec<AccessRecord>, ControllerRefusal> {
    let invalid = |message: String| ControllerRefusal::new(ErrorCode::InvalidRequest, message);
    let mut entity = Entity::default();
    for part in &entry.entity {
        let name = part.entity_name.as_ref();
        let name = name.map_or(Named::Default, |name| Named::Name(name.as_str().to_owned()));
        let place = match part.entity_type.as_str() {
            "user" => &mut entity.user,
            "client-id" => &mut entity.client_id,
            "ip" => &mut entity.ip,
            other => return Err(invalid(format!("Unhandled client quota entity type: {other}"))),
        };
        if place.replace(name).is_some() {
            return Err(invalid(format!("{} is named twice", part.entity_type.as_str())));
        }
    }
    entity.check().map_err(invalid)?;
    if !seen.insert(entity.clone()) {
        return Err(invalid("Duplicate quota entity in the same request".to_owned()));
    }
    let changes = entry.ops.iter().map(|op| {
        let quantity = Quantity::for_entity(&op.key, &entity).map_err(invalid)?;
        let limit = match op.remove {
            true => None,
            false => {
                quantity.check(op.value).map_err(invalid)?;
                Some(Limit(op.value))
            }
        };
        Ok(AccessRecord::Quota { entity: entity.clone(), quantity, limit })
    });
    changes.collect()
}
