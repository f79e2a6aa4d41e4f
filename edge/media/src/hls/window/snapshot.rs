//! Turns a window back into events, from which another edge builds its copy.

use super::{Event, Header, Window};
use proto::stream::Latency;

impl Window {
    /// The events that turn an empty window into this one.
    pub fn snapshot(&self) -> Vec<Event> {
        let mut events = self.part_events();
        if !events.is_empty() {
            if self.trailing_gaps() > 0 {
                events.push(Event::Gaps { total: self.gaps });
            }
            if self.open.is_none() {
                events.push(if self.ended { Event::End } else { Event::Complete });
            }
            let keyframe = self.expired_keyframe.clone();
            let keyframe_ms = self.expired_keyframe_ms;
            events.push(Event::Restore { listed_from: self.listed_from, keyframe, keyframe_ms });
            events.push(Event::Cues(self.index.clone()));
        }
        if self.latency != Latency::default() {
            events.push(Event::Latency(self.latency));
        }
        if self.announced_kbps > 0 {
            events.push(Event::Bitrate { kbps: self.announced_kbps });
        }
        self.push_rendition_events(&mut events);
        events
    }

    /// The events that add every part. They leave the last segment open.
    fn part_events(&self) -> Vec<Event> {
        let mut events = Vec::new();
        let mut previous: Option<&Header> = None;
        for entry in self.entries() {
            if previous.is_some_and(|previous| entry.header.resumes(previous)) {
                events.push(Event::Complete);
            }
            previous = Some(&entry.header);
            let mut header = Some(entry.header.clone());
            events.extend(entry.parts.iter().map(|part| Event::Part {
                header: header.take(),
                part: part.clone(),
                last: false,
            }));
        }
        events
    }

    fn push_rendition_events(&self, events: &mut Vec<Event>) {
        for (name, window) in &self.renditions {
            for event in window.snapshot() {
                events.push(Event::Rendition { name: *name, event: Box::new(event) });
            }
        }
        if self.copy_offer.is_some() {
            events.push(Event::CopyOffer(self.copy_offer));
        }
        if self.announced > 0 {
            events.push(Event::Announce { renditions: self.announced });
        }
    }
}
