//! The change from the original to its H.264 copy.

use super::*;

#[test]
fn the_original_stops_while_its_copy_is_awaited_and_resumes_if_none_comes() {
    let mut world = World::new(true, true, None);
    world.stopped = [false, true, true];
    world.run(2, link(10_000));
    let sent = world.frames.len();
    world.renditions.set_converting(Duration::from_millis(world.now), true);
    world.run(1, link(10_000));
    assert!(sent > 0 && world.frames.len() == sent);
    world.run(4, link(10_000));
    assert!(world.frames.len() >= sent + 50);
}
