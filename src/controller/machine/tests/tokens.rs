//! Delegation tokens.

use std::time::Duration;

use super::*;
use crate::machine::{AlterAccess, NewToken};

const HOUR: Duration = Duration::from_secs(3600);
const HOUR_MS: i64 = 3_600_000;

fn new_token() -> Command {
    Command::AlterAccess(AlterAccess::CreateToken(NewToken {
        owner: "User:ada".into(),
        requester: "User:admin".into(),
        renewers: vec!["User:bob".into()],
        lasts: HOUR,
        lasts_at_most: 2 * HOUR,
    }))
}

fn change(id: &str, requester: &str, lasts: Option<Duration>) -> Command {
    let (id, requester) = (id.to_owned(), requester.to_owned());
    Command::AlterAccess(AlterAccess::ChangeToken { id, requester, lasts })
}

fn make(world: &mut World) -> String {
    match world.run(new_token()) {
        Reply::Token { id, token } => {
            assert_eq!(world.image.access.tokens.get(&id), Some(&token));
            id
        }
        other => panic!("{other:?}"),
    }
}

/// Returns the time until the token expires, or the error.
fn outcome(world: &mut World, command: Command) -> Result<i64, ErrorCode> {
    let now = i64::try_from(world.elapsed.as_millis()).unwrap();
    match world.run(command) {
        Reply::Token { token, .. } => Ok(token.expires_at.0 - now),
        Reply::Refused(refusal) => Err(refusal.code),
        other => panic!("{other:?}"),
    }
}

#[test]
fn delegation_token_is_renewed_by_owner_and_renewers_until_it_expires() {
    let mut world = World::of(1);
    let id = make(&mut world);
    assert!(!id.starts_with('-') && id.len() == 22, "{id}");
    for requester in ["User:admin", "User:eve"] {
        let refused = outcome(&mut world, change(&id, requester, Some(HOUR)));
        assert_eq!(refused, Err(ErrorCode::DelegationTokenOwnerMismatch), "{requester}");
    }
    world.elapsed += HOUR / 2;
    assert_eq!(outcome(&mut world, change(&id, "User:bob", Some(HOUR))), Ok(HOUR_MS));
    world.elapsed += HOUR;
    let left = outcome(&mut world, change(&id, "User:ada", Some(HOUR)));
    assert_eq!(left, Ok(HOUR_MS / 2), "not beyond its end");
    let unknown = outcome(&mut world, change("x", "User:ada", None));
    assert_eq!(unknown, Err(ErrorCode::DelegationTokenNotFound));
}

#[test]
fn expired_delegation_token_is_removed() {
    let mut world = World::of(1);
    let (ended, expired) = (make(&mut world), make(&mut world));
    assert!(outcome(&mut world, change(&ended, "User:ada", None)).is_ok());
    assert_eq!(world.image.access.tokens.keys().collect::<Vec<_>>(), [&expired]);
    world.run(Command::Tick);
    assert_eq!(world.image.access.tokens.len(), 1);
    world.elapsed += HOUR + Duration::from_millis(1);
    let refused = outcome(&mut world, change(&expired, "User:ada", Some(HOUR)));
    assert_eq!(refused, Err(ErrorCode::DelegationTokenExpired));
    world.run(Command::Tick);
    assert!(world.image.access.tokens.is_empty());
}
