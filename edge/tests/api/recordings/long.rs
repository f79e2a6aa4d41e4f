//! A recording of 24 hours, served by an edge in a process of its own.

use super::{Folder, ID, decoded::Decoded, durability::edge_program};
use crate::helpers::{World, header, live::clip, until};
use std::{fs, io::Read as _};

const SEGMENTS: usize = 43_200;
/// For the list of segments, the playlist and the caches. The MP4 has several gigabytes.
const MEMORY_GROWTH_MAX_KB: u64 = 96 * 1024;

/// Replaces the recording by a day of hard links to its first segment.
fn repeat_first_segment(folder: &Folder) {
    let root = folder.recording();
    let mut index = String::new();
    let part = fs::read_to_string(fs::read_dir(root.join("parts")).unwrap().next().unwrap().unwrap().path()).unwrap();
    let line = |prefix: &str| part.lines().find(|line| line.starts_with(prefix)).unwrap();
    let details = line("#KEYSTONE-SEGMENT").rsplit_once(',').unwrap().0;
    let samples = line("#KEYSTONE-SAMPLES");
    let original = samples.split(':').nth(1).unwrap();
    let duration = line("#EXTINF");
    for (id, numbers) in Vec::from_iter(0..SEGMENTS).chunks(128).enumerate() {
        let mut part = String::new();
        for number in numbers {
            let name = format!("0-{number}-{}", original.splitn(3, '-').last().unwrap());
            fs::hard_link(root.join(original), root.join(&name)).unwrap();
            index += &format!("{details},{id:016x}\n{duration}\n{name}\n");
            part += &(samples.replacen(original, &name, 1) + "\n");
        }
        fs::write(root.join(format!("parts/{id:016x}.m3u8")), part).unwrap();
    }
    fs::write(root.join("index.m3u8"), index).unwrap();
}

fn peak_memory_kb(pid: u32) -> u64 {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).unwrap();
    status.split_once("VmHWM:").unwrap().1.split_whitespace().next().unwrap().parse().unwrap()
}

#[actix_web::test]
async fn a_day_is_served_within_bounded_memory() {
    let folder = Folder::new();
    let tags = clip(3, "-an -bf 0 -s 128x96 -vf noise=alls=60:allf=t -qp 10");
    let world = World::recorded(&folder, &[], &[&tags]).await;
    repeat_first_segment(&folder);
    let address = format!("127.0.0.1:{}", kit::testing::free_port());
    let http = reqwest::Client::builder().pool_max_idle_per_host(0).build().unwrap();
    let edge = edge_program(&world).env("EDGE_LISTEN", &address).spawn().unwrap();
    let is_ready = async || http.get(format!("http://{address}/readyz")).send().await?.error_for_status();
    until("the edge is ready", || async { is_ready().await.is_ok() }).await;
    let url = format!("http://{address}/live/cam/{ID}");
    let idle_kb = peak_memory_kb(edge.id().unwrap());

    let playlist = http.get(format!("{url}.m3u8")).header("accept-encoding", "gzip").send().await.unwrap();
    assert_eq!(header(&playlist, "content-encoding"), "gzip");
    let compressed = playlist.bytes().await.unwrap();
    let mut text = String::new();
    flate2::read::GzDecoder::new(&*compressed).read_to_string(&mut text).unwrap();
    assert_eq!(text.matches("#EXTINF:2.000,").count(), SEGMENTS);

    let mut download = http.get(format!("{url}.mp4")).header("range", "bytes=100000000-").send().await.unwrap();
    let mut received = 0;
    assert!(download.content_length() > Some(u32::MAX.into()), "offsets need 64 bits");
    while received < 2 * MEMORY_GROWTH_MAX_KB * 1024 {
        received += download.chunk().await.unwrap().unwrap().len() as u64;
    }
    let last_gop = Decoded::from_url(format!("{url}.mp4"), &["-ss", "86398"]).await;
    assert_eq!(last_gop.video(), Decoded::from_tags(&tags).video()[..20]);
    let growth_kb = peak_memory_kb(edge.id().unwrap()) - idle_kb;
    assert!(growth_kb < MEMORY_GROWTH_MAX_KB, "memory grew by {growth_kb} kB");
}
