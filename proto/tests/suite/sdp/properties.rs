//! Properties that hold for arbitrary input.

use super::{hosts, options, parts, play, publish, vector};
use proptest::prelude::*;
use proto::{
    session::Role,
    wire::sdp::{ANSWER_BYTES_MAX, NodeAnswer, Offer, TrickleFragment},
};

const OFFERS: [&str; 8] = [
    "rules/pub.sdp",
    "rules/play.sdp",
    "rules/play-dc.sdp",
    "rules/pub-sendrecv.sdp",
    "chromium/pub.sdp",
    "chromium/play-dc.sdp",
    "srs/whip.offer.sdp",
    "srs/whep.offer.sdp",
];

/// Runs every parser and operation on one input.
fn drive(bytes: &[u8], role: Role) -> Result<(), TestCaseError> {
    drop(TrickleFragment::parse(bytes));
    drop(NodeAnswer::read(bytes));
    match Offer::inspect(bytes, role) {
        Err(error) => prop_assert!(!error.to_string().is_empty()),
        Ok(offer) => {
            let Ok(answer) = offer.answer(&options(&hosts())) else { return Ok(()) };
            prop_assert_eq!(parts(&answer.text).len(), offer.mids().len() + 1);
            let mids = answer.text.lines().filter_map(|line| line.strip_prefix("a=mid:"));
            prop_assert!(mids.eq(offer.mids().flatten()), "order");
            prop_assert!(answer.text.len() <= ANSWER_BYTES_MAX);
            prop_assert!(!answer.text.contains("a=setup:actpass"));
            prop_assert_eq!((answer.audio.is_some(), answer.video.is_some()), (offer.has_audio(), offer.has_video()));
        }
    }
    Ok(())
}

/// Removes, duplicates, swaps and corrupts lines.
fn damage(text: &str, edits: &[(prop::sample::Index, u8, prop::sample::Index)]) -> String {
    let mut lines: Vec<String> = text.lines().map(str::to_owned).collect();
    for (at, what, other) in edits {
        let at = at.index(lines.len());
        let other = other.index(lines.len());
        match what % 6 {
            0 if lines.len() > 1 => drop(lines.remove(at)),
            1 => lines.insert(other, lines[at].clone()),
            2 => lines.swap(at, other),
            3 => {
                let cut = lines[at].len() * usize::from(*what) / 256;
                lines[at].truncate(cut);
            }
            4 => lines[at].push_str(" 7"),
            _ => lines[at] = lines[at].replace(['0', '1'], "2"),
        }
    }
    lines.join("\r\n")
}

proptest! {
    #[test]
    fn any_bytes_are_answered_without_panic(bytes in prop::collection::vec(any::<u8>(), 0..400)) {
        drive(&bytes, Role::Publish)?;
    }

    #[test]
    fn any_lines_are_answered_without_panic(lines in prop::collection::vec("[a-z]=[ -~]{0,40}", 0..60)) {
        drive(format!("v=0\r\n{}", lines.join("\r\n")).as_bytes(), Role::Play)?;
    }

    #[test]
    fn damaged_offers_keep_every_promise(
        which in 0..OFFERS.len(),
        publisher: bool,
        edits in prop::collection::vec(any::<(prop::sample::Index, u8, prop::sample::Index)>(), 0..4),
    ) {
        let offer = damage(&String::from_utf8_lossy(&vector(OFFERS[which])), &edits);
        drive(offer.as_bytes(), if publisher { Role::Publish } else { Role::Play })?;
    }
}

#[test]
fn every_valid_vector_gets_an_answer() {
    let taken = OFFERS.iter().flat_map(|name| [publish(&vector(name)), play(&vector(name))]).flatten();
    let answers: Vec<_> = taken.map(|offer| offer.answer(&options(&hosts())).unwrap()).collect();
    assert!(answers.len() >= OFFERS.len());
}
