//! Delegation tokens (KIP-48): made, renewed, ended, and removed once they have expired. Whether a
//! client may ask for one was checked by the broker that received its request.

use std::time::Duration;

use uuid::Uuid;

use crate::machine::draft::Draft;
use crate::machine::{NewToken, Reply, Situation};
use ottla_metadata::{AccessRecord, MetadataRecord, Token};
use ottla_types::ids::uuid_to_base64;
use ottla_types::{ErrorCode, TimestampMs};

pub(super) fn create(situation: &Situation<'_>, draft: &mut Draft, new: NewToken) -> Reply {
    let now = situation.now.wall;
    let ends_at = after(now, new.lasts_at_most);
    let token = Token {
        owner: new.owner,
        requester: new.requester,
        renewers: new.renewers,
        issued_at: now,
        expires_at: after(now, new.lasts).min(ends_at),
        ends_at,
    };
    // Without the highest bit the text does not begin with '-', so tools take it for a value.
    let id = uuid_to_base64(Uuid::from_u128(situation.seed >> 1));
    keep(draft, id, token)
}

pub(super) fn change(
    situation: &Situation<'_>,
    draft: &mut Draft,
    id: String,
    requester: &str,
    lasts: Option<Duration>,
) -> Reply {
    let now = situation.now.wall;
    let Some(token) = situation.image.access.tokens.get(&id) else {
        return Reply::Refused(ErrorCode::DelegationTokenNotFound.into());
    };
    if token.is_expired(now) {
        return Reply::Refused(ErrorCode::DelegationTokenExpired.into());
    }
    if !token.is_of(requester) {
        return Reply::Refused(ErrorCode::DelegationTokenOwnerMismatch.into());
    }
    match lasts {
        Some(lasts) => {
            let expires_at = after(now, lasts).min(token.ends_at);
            keep(draft, id, Token { expires_at, ..token.clone() })
        }
        None => {
            let record = AccessRecord::Token { id: id.clone(), token: None };
            draft.push(MetadataRecord::Access(record));
            Reply::Token { id, token: token.clone() }
        }
    }
}

pub(super) fn remove_expired(situation: &Situation<'_>, draft: &mut Draft) {
    let now = situation.now.wall;
    let tokens = situation.image.access.tokens.iter();
    let expired = tokens.filter(|(_, token)| token.is_expired(now));
    draft.push_access(expired.map(|(id, _)| AccessRecord::Token { id: id.clone(), token: None }));
}

fn keep(draft: &mut Draft, id: String, token: Token) -> Reply {
    let record = AccessRecord::Token { id: id.clone(), token: Some(token.clone()) };
    draft.push(MetadataRecord::Access(record));
    Reply::Token { id, token }
}

fn after(now: TimestampMs, lasts: Duration) -> TimestampMs {
    TimestampMs(now.0.saturating_add(i64::try_from(lasts.as_millis()).unwrap_or(i64::MAX)))
}
