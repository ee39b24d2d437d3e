//! AlterUserScramCredentials (key 51), version 0.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::constants::CONTROLLER_TIMEOUT;
use crate::dispatch::{Call, Handler, Outcome};
use ottla_controller::machine::{AlterAccess, Command, ControllerRefusal, Reply};
use ottla_metadata::{AccessRecord, Image};
use ottla_node::controller_link::ControllerLink;
use ottla_protocol::messages::alter_user_scram_credentials::{
    AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse,
    AlterUserScramCredentialsResult, ScramCredentialUpsertion,
};
use ottla_security::sasl::scram::{MAX_ITERATIONS, MIN_ITERATIONS};
use ottla_security::sasl::{Mechanism, ScramCredential};
use ottla_types::ErrorCode;

pub(crate) struct AlterUserScramCredentials {
    pub link: Arc<ControllerLink>,
}

/// The changes of each user, or the reason why there are none.
type Changes = BTreeMap<String, Result<Vec<AccessRecord>, ControllerRefusal>>;

impl Handler for AlterUserScramCredentials {
    type Request = AlterUserScramCredentialsRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<AlterUserScramCredentialsRequest>,
    ) -> Outcome<AlterUserScramCredentialsResponse> {
        let mut changes = read(&call.request);
        Outcome::later(async move {
            self.alter(&mut changes, &call).await;
            let results = changes.into_iter().map(|(user, result)| {
                let refusal = result.err();
                AlterUserScramCredentialsResult {
                    user: user.into(),
                    error_code: refusal.as_ref().map_or(0, |refusal| refusal.code.code()),
                    error_message: refusal.map(|refusal| refusal.message.into()),
                }
            });
            AlterUserScramCredentialsResponse { throttle_time_ms: 0, results: results.collect() }
        })
    }
}

impl AlterUserScramCredentials {
    async fn alter(&self, changes: &mut Changes, call: &Call<AlterUserScramCredentialsRequest>) {
        let records: Vec<AccessRecord> =
            changes.values().filter_map(|it| it.as_ref().ok()).flatten().cloned().collect();
        if records.is_empty() {
            return;
        }
        let wanted = records.clone();
        let set = AlterAccess::Set { records, validate_only: false };
        let reply =
            self.link.submit(Command::AlterAccess(set), &call.context, CONTROLLER_TIMEOUT).await;
        let results = match reply {
            Ok(Reply::AlteredAccess(results)) => results,
            Ok(Reply::Refused(refusal)) => vec![Err(refusal); wanted.len()],
            Ok(_) => vec![Err(ErrorCode::UnknownServerError.into()); wanted.len()],
            Err(code) => vec![Err(code.into()); wanted.len()],
        };
        let done: Vec<&AccessRecord> =
            wanted.iter().zip(&results).filter(|(_, it)| it.is_ok()).map(|(it, _)| it).collect();
        self.link
            .await_image(CONTROLLER_TIMEOUT, |image| done.iter().all(|it| is_done(image, it)))
            .await;
        for (record, result) in wanted.iter().zip(results) {
            let AccessRecord::Scram { user, .. } = record else { continue };
            if let (Err(refusal), Some(change)) = (result, changes.get_mut(user)) {
                *change = Err(refusal);
            }
        }
    }
}

fn is_done(image: &Image, record: &AccessRecord) -> bool {
    match record {
        AccessRecord::Scram { user, mechanism, credential } => {
            image.access.credentials.get(&(user.clone(), *mechanism)) == credential.as_ref()
        }
        _ => true,
    }
}

/// Checks a request, in Kafka's words.
fn read(request: &AlterUserScramCredentialsRequest) -> Changes {
    let mut changes = Changes::new();
    let mut seen = std::collections::BTreeSet::new();
    let deletions = request.deletions.iter().map(|it| (&it.name, it.mechanism, None));
    let upsertions = request.upsertions.iter().map(|it| (&it.name, it.mechanism, Some(it)));
    for (user, code, upsertion) in deletions.chain(upsertions) {
        let user = user.as_str().to_owned();
        let record = match seen.insert((user.clone(), code)) {
            true => change(&user, code, upsertion),
            false => Err(ControllerRefusal::new(
                ErrorCode::DuplicateResource,
                "A user credential cannot be altered twice in the same request",
            )),
        };
        let of_user = changes.entry(user).or_insert_with(|| Ok(Vec::new()));
        match record {
            Err(refusal) => *of_user = Err(refusal),
            Ok(record) => {
                if let Ok(records) = of_user {
                    records.push(record);
                }
            }
        }
    }
    changes
}

fn change(
    user: &str,
    code: i8,
    upsertion: Option<&ScramCredentialUpsertion>,
) -> Result<AccessRecord, ControllerRefusal> {
    let unacceptable =
        |message: &str| ControllerRefusal::new(ErrorCode::UnacceptableCredential, message);
    if user.is_empty() {
        return Err(unacceptable("Username must not be empty"));
    }
    let mechanism = Mechanism::from_scram_code(code).ok_or_else(|| {
        ControllerRefusal::new(ErrorCode::UnsupportedSaslMechanism, "Unknown SCRAM mechanism")
    })?;
    let credential = upsertion.map(|it| {
        let iterations = u32::try_from(it.iterations).unwrap_or(0);
        if iterations < MIN_ITERATIONS {
            return Err(unacceptable("Too few iterations"));
        }
        if iterations > MAX_ITERATIONS {
            return Err(unacceptable("Too many iterations"));
        }
        Ok(ScramCredential::of_salted(mechanism, &it.salt, iterations, &it.salted_password))
    });
    let credential = credential.transpose()?;
    Ok(AccessRecord::Scram { user: user.to_owned(), mechanism, credential })
}
