//! A backup encoder, and the state that its edge reports.

use super::{World, rtmp::Caller, until};
use proto::{internal::StandbyState, session::Role, wire::rtmp::message::kind};
use std::time::Duration;

pub(crate) const GOP_FRAMES: u32 = 10;

pub(crate) async fn backup(world: &World) -> Caller {
    let name = format!("cam?token={}&backup=1", world.token("cam", Role::Publish));
    Caller::connect(world.rtmp(), Role::Publish, "rtmp://edge.example/live", &name).await.accepted()
}

/// Sends numbered frames at 25 fps while `scenario` runs.
pub(crate) async fn while_sending(caller: &mut Caller, scenario: impl Future<Output = ()>) {
    let send = async {
        let mut pace = tokio::time::interval(Duration::from_millis(40));
        for number in 0_u32.. {
            pace.tick().await;
            let head = if number % GOP_FRAMES == 0 { 0x17 } else { 0x27 };
            let frame = [&[head, 1, 0, 0, 0], &number.to_be_bytes()[..]].concat();
            caller.send(6, number * 40, kind::VIDEO, &frame).await.ok();
        }
    };
    tokio::select! {
        () = send => unreachable!(),
        () = scenario => {}
    }
}

pub(crate) async fn standby_is(world: &World, state: StandbyState) {
    until("the standby's state is reported", || async {
        world.truth.publishers(|all| all.standby_states.last() == Some(&state))
    })
    .await;
}
