//! A worker. It is one member of the group after the other: now and then it stalls, leaves or dies.
//!
//! - [`member`]: the state of one such life
//! - [`heartbeats`]: joins the group, stays and leaves
//! - [`session`]: fetches from one broker, and decides what becomes of the records
//! - [`wire`]: the session's requests and responses in the protocol's form

pub mod heartbeats;
pub mod member;
mod session;
mod wire;

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures::future::try_join_all;

use super::scene::Scene;
use crate::workload::Surroundings;
use heartbeats::Heartbeats;
use member::Member;

/// The longest time until a worker is started again, in milliseconds.
const RESTART_MS: u64 = 300;

/// The time between two draws of a member's fate.
const FATE: Duration = Duration::from_millis(100);

/// The longest stall, in milliseconds. Some outlast the locks, and the member's place in the group.
const STALL_MS: u64 = 1_800;

/// The time for which a member that hangs during a reset outlasts it.
const HANGS_ON: Duration = Duration::from_millis(700);

/// Works until the run ends.
pub async fn run(around: Surroundings, scene: Arc<Scene>, number: u32) -> turmoil::Result {
    let random = around.random(&format!("w{number}"));
    loop {
        scene.until(|progress| progress.is_configured && !progress.is_resetting).await;
        live(&Member::new(&around, &scene, number)).await?;
        tokio::time::sleep(Duration::from_millis(random.below(RESTART_MS))).await;
    }
}

async fn live(member: &Member<'_>) -> turmoil::Result {
    member.scene.progress.lock().members += 1;
    let mut heartbeats = Heartbeats::new(member);
    let sessions = (1..=member.around.nodes).map(|node| session::run(member, node));
    let mut sessions = pin!(try_join_all(sessions));
    let has_left = tokio::select! {
        biased;
        () = until_death(member) => false,
        never = heartbeats.keep() => match never {},
        never = member.follow_leaders() => match never {},
        closed = &mut sessions => closed.map(|_| true)?,
    };
    if has_left {
        heartbeats.leave().await;
    }
    member.scene.progress.lock().members -= 1;
    if !has_left && member.scene.is(|progress| progress.is_resetting) {
        // Its sessions stay open, so the leaders keep what they know from before the reset.
        member.note("hangs");
        member.scene.until(|progress| !progress.is_resetting).await;
        tokio::time::sleep(HANGS_ON).await;
    }
    member.note("is gone");
    Ok(())
}

/// Draws the member's stalls and its end. Returns only if that is a death.
async fn until_death(member: &Member<'_>) {
    loop {
        tokio::time::sleep(FATE).await;
        let (is_resetting, is_ending) =
            (member.scene.is(|it| it.is_resetting), member.scene.is(|it| it.is_ending));
        match member.random.below(120) {
            0..25 if is_resetting => return,
            _ if is_resetting => member.begin_to_leave(),
            _ if is_ending => {}
            0 | 1 => return,
            2 => member.begin_to_leave(),
            3..6 => member.stall(Duration::from_millis(member.random.below(STALL_MS))),
            _ => {}
        }
    }
}
