//! The windows of a stream's renditions. They live in the parent's window, so they are replicated and expire with it.

use super::{Error, Event, Layout, Window};
use crate::{
    format::cmaf::Init,
    hls::{
        Variant,
        event::{Header, Part},
    },
};
use proto::api::Rendition;

/// A rendition is removed when its parent is this many segments ahead. Its players then get an error, and switch to another.
const LAG_SEGMENTS_MAX: u64 = 4;
/// New players wait for the announced renditions until the parent has this many segments.
const AWAIT_SEGMENTS_MAX: usize = 3;
/// The same for the offer of an H.264 copy, which may never come.
const AWAIT_OFFER_SEGMENTS_MAX: usize = 2;

impl Window {
    /// The window that a variant's files come from.
    pub fn variant(&self, variant: Variant) -> Option<&Self> {
        match variant.rendition {
            Some(name) => self.rendition(name),
            None => Some(self),
        }
    }

    pub(in crate::hls) fn rendition(&self, name: Rendition) -> Option<&Self> {
        self.renditions.get(&name)
    }

    /// The width and height of the H.264 copy, if it runs or a request would start it.
    pub const fn copy_offer(&self) -> Option<(u32, u32)> {
        self.copy_offer
    }

    pub fn has_ladder(&self) -> bool {
        self.renditions.keys().any(|name| *name != Rendition::Source)
    }

    /// The main video, and the copy and renditions that a player can switch to now, largest first.
    pub(in crate::hls) fn variants(&self, layout: Layout) -> impl Iterator<Item = (Option<Rendition>, &Self)> {
        let is_usable = move |(_, window): &(_, &Self)| window.is_playable(layout) && window.ended == self.ended;
        let renditions = self.renditions.iter().map(|(name, window)| (Some(*name), window)).filter(is_usable);
        std::iter::once((None, self)).chain(renditions)
    }

    /// Whether a multivariant playlist would lack renditions that are about to start. Players load it only once.
    pub fn awaits_renditions(&self, layout: Layout) -> bool {
        let ready = self.variants(layout).filter(|(name, _)| *name > Some(Rendition::Source));
        self.listed().count() < AWAIT_SEGMENTS_MAX && ready.count() < self.announced.into()
    }

    /// The same for the H.264 copy.
    pub fn awaits_copy_offer(&self) -> bool {
        self.listed().count() < AWAIT_OFFER_SEGMENTS_MAX
            && self.copy_offer.is_none()
            && self.init().is_some_and(Init::needs_copy)
    }

    pub(super) fn apply_to_rendition(&mut self, name: Rendition, event: Event) -> Result<(), Error> {
        if matches!(event, Event::Rendition { .. }) {
            return Err(Error::Malformed);
        }
        let mut window = self.renditions.remove(&name);
        if event == Event::Withdraw {
            return Ok(());
        }
        if let Event::Part { header: Some(header), part, .. } = &event {
            let continues = window.as_ref().is_some_and(|window| window.is_continued_by(header, part));
            if !continues {
                window = Some(Self::default());
            }
        }
        // A rendition that cannot continue is dropped. That must not disturb the parent.
        if let Some(mut window) = window
            && window.apply(event).is_ok()
        {
            self.renditions.insert(name, window);
        }
        Ok(())
    }

    /// A new run continues a rendition after a discontinuity of the parent, as when another edge takes over. Otherwise it replaces the window.
    fn is_continued_by(&self, header: &Header, part: &Part) -> bool {
        if self.check(Some(header), part).is_err() {
            return false;
        }
        header.is_discontinuity() || self.newest().is_some_and(|newest| newest.header.init_run == header.init_run)
    }

    pub(super) fn drop_lagging_renditions(&mut self) {
        let sequence = |window: &Self| window.position().map_or(0, |(sequence, _)| sequence);
        let own = sequence(self);
        let keeps_copy = self.can_copy_catch_up();
        self.renditions.retain(|name, window| {
            let keeps_up = own <= sequence(window) + LAG_SEGMENTS_MAX;
            keeps_up || (*name == Rendition::Source && keeps_copy)
        });
    }

    /// The copy's players have nothing to switch to. So it may lag while its packager has the segments that it still needs.
    fn can_copy_catch_up(&self) -> bool {
        let Some(copied) = self.rendition(Rendition::Source).and_then(Self::newest) else { return false };
        let Some(newest) = self.newest() else { return false };
        let run = newest.header.run;
        self.entries().any(|entry| entry.header.sequence == copied.header.sequence && entry.header.run == run)
    }
}
