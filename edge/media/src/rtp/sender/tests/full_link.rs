//! Tests what viewers get while the edge's own link is full.

use super::*;

/// The edge's link carries one packet of a viewer every 10 ms, for 12 s. Returns its largest lag.
fn share_full_link(world: &mut World) -> MediaTime {
    let mut lag_max = MediaTime::ZERO;
    let mut previous = None;
    for _ in 0..1_200 {
        world.now += 10;
        world.encode();
        let now = Duration::from_millis(world.now);
        let video = Video { original: &world.original, renditions: &world.renditions };
        world.sender.shed_backlog(now, video);
        let Some(Outgoing { packet, .. }) = world.sender.poll(now, video) else { continue };
        if let Some((sequence, timestamp, marker)) =
            previous.replace((packet.sequence, packet.timestamp, packet.marker))
        {
            assert_eq!(packet.sequence, sequence + 1, "a gap would cause NACKs");
            assert!(packet.timestamp.wrapping_sub(timestamp) <= 90 * FRAME_MS as u32 || (marker && packet.keyframe));
        }
        lag_max = lag_max.max(world.sender.lag(video).unwrap_or_default());
    }
    lag_max
}

#[test]
fn a_full_link_at_the_edge_costs_the_end_of_each_gop() {
    let mut world = World::new(true, true, Some(Source));
    assert!(share_full_link(&mut world) < ms(2_000));
    assert!(world.sender.take_skipped() > 0);
}

#[test]
fn a_full_link_at_the_edge_moves_viewers_down_the_ladder() {
    let mut world = World::new(true, true, None);
    share_full_link(&mut world);
    assert_eq!(world.sender.rendition(), Some(P240));
}
