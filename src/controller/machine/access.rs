//! Changes of ACLs, credentials and quotas. What a request says was checked by the broker that
//! received it; here only what depends on the present state is.

use std::collections::BTreeSet;

use crate::machine::draft::Draft;
use crate::machine::{AlterAccess, ControllerRefusal, Decision, Reply, Situation, tokens};
use ottla_metadata::AccessRecord;
use ottla_metadata::features::{ACCESS_IS_STORED, METADATA_VERSION, level_name};
use ottla_security::acl::{Acl, AclFilter};
use ottla_types::ErrorCode;

pub(super) fn alter(situation: &Situation<'_>, change: AlterAccess) -> Decision {
    let mut draft = Draft::default();
    if situation.image.metadata_level() < ACCESS_IS_STORED {
        let message = format!(
            "{METADATA_VERSION} is {}, and ACLs, credentials and quotas need {}: upgrade all \
             nodes, then run ottla features upgrade",
            level_name(METADATA_VERSION, situation.image.metadata_level()),
            level_name(METADATA_VERSION, ACCESS_IS_STORED),
        );
        return draft.reply(Reply::refused(ErrorCode::UnsupportedVersion, message));
    }
    let reply = match change {
        AlterAccess::CreateAcls(acls) => {
            // Brokers of 0.2.0 check no ranges of addresses.
            if let Some(message) = acls.iter().find_map(|acl| acl.check_range().err()) {
                return draft.reply(Reply::refused(ErrorCode::InvalidRequest, message));
            }
            let known = &situation.image.access.acls;
            let new = acls.into_iter().filter(|acl| !known.contains(acl));
            let records = new.map(|acl| AccessRecord::Acl { acl, is_there: true });
            draft.push_access(records);
            Reply::Done
        }
        AlterAccess::DeleteAcls(filters) => {
            Reply::DeletedAcls(delete(situation, &mut draft, &filters))
        }
        AlterAccess::Set { records, validate_only } => {
            let results: Vec<_> = records.iter().map(|it| check(situation, it)).collect();
            let wanted = records.into_iter().zip(&results).filter(|(_, result)| result.is_ok());
            if !validate_only {
                draft.push_access(wanted.map(|(record, _)| record));
            }
            Reply::AlteredAccess(results)
        }
        AlterAccess::Notices(texts) => {
            draft.push_access(texts.into_iter().map(AccessRecord::Notice));
            Reply::Done
        }
        AlterAccess::CreateToken(new) => tokens::create(situation, &mut draft, new),
        AlterAccess::ChangeToken { id, requester, lasts } => {
            tokens::change(situation, &mut draft, id, &requester, lasts)
        }
    };
    draft.reply(reply)
}

/// Returns the rules that each filter selects. A rule that several select is removed once.
fn delete(situation: &Situation<'_>, draft: &mut Draft, filters: &[AclFilter]) -> Vec<Vec<Acl>> {
    let known = &situation.image.access.acls;
    let selected: Vec<Vec<Acl>> = filters
        .iter()
        .map(|filter| known.iter().filter(|acl| filter.matches(acl)).cloned().collect())
        .collect();
    let all: BTreeSet<&Acl> = selected.iter().flatten().collect();
    let gone = all.into_iter().map(|acl| AccessRecord::Acl { acl: acl.clone(), is_there: false });
    draft.push_access(gone);
    selected
}

fn check(situation: &Situation<'_>, record: &AccessRecord) -> Result<(), ControllerRefusal> {
    let access = &situation.image.access;
    match record {
        AccessRecord::Scram { user, mechanism, credential: None }
            if !access.credentials.contains_key(&(user.clone(), *mechanism)) =>
        {
            let message = "Attempt to delete a user credential that does not exist";
            Err(ControllerRefusal::new(ErrorCode::ResourceNotFound, message))
        }
        _ => Ok(()),
    }
}
