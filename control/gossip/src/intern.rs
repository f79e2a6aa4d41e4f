//! Interns names that many sessions share, so that a session holds only a 4-byte index.

use crate::slab::Slab;
use hashbrown::HashTable;
use std::hash::{Hash, Hasher};
use xxhash_rust::xxh3::xxh3_64_with_seed;

pub(crate) const NONE: u32 = u32::MAX;

/// Buffers a value's hash input, so that short names are hashed in one call.
#[derive(Default)]
struct Bytes(Vec<u8>);

impl Hasher for Bytes {
    fn finish(&self) -> u64 {
        0
    }
    fn write(&mut self, bytes: &[u8]) {
        self.0.extend_from_slice(bytes);
    }
}

/// The hash of a value under a seed.
pub(crate) fn hash_of<T: Hash + ?Sized>(value: &T, seed: u64) -> u64 {
    let mut bytes = Bytes::default();
    value.hash(&mut bytes);
    xxh3_64_with_seed(&bytes.0, seed)
}

#[derive(Debug)]
struct Item<T, D> {
    name: T,
    users: u32,
    data: D,
}

/// Reference-counted interned names, each with associated data.
#[derive(Debug)]
pub(crate) struct Names<T, D = ()> {
    items: Slab<Item<T, D>>,
    index: HashTable<u32>,
    seed: u64,
}

impl<T: Hash + Eq + Clone, D: Default> Names<T, D> {
    pub(crate) const fn new(seed: u64) -> Self {
        Self { items: Slab::new(), index: HashTable::new(), seed }
    }

    /// The index of an existing name.
    pub(crate) fn find(&self, name: &T) -> Option<u32> {
        let hash = hash_of(name, self.seed);
        self.index.find(hash, |at| self.items.get(*at).is_some_and(|item| item.name == *name)).copied()
    }

    /// Interns a name, adds a reference, and returns its index.
    pub(crate) fn take(&mut self, name: &T) -> u32 {
        let at = self.find(name).unwrap_or_else(|| self.insert(name));
        self.hold(at);
        at
    }

    fn insert(&mut self, name: &T) -> u32 {
        let at = self.items.insert(Item { name: name.clone(), users: 0, data: D::default() });
        let items = &self.items;
        let seed = self.seed;
        let hash = |at: &u32| items.get(*at).map_or(0, |item| hash_of(&item.name, seed));
        self.index.insert_unique(hash_of(name, seed), at, hash);
        at
    }

    pub(crate) fn hold(&mut self, at: u32) {
        if let Some(item) = self.items.get_mut(at) {
            item.users = item.users.saturating_add(1);
        }
    }

    /// Drops a reference, and removes the name with the last one. Ignores [`NONE`].
    pub(crate) fn release(&mut self, at: u32) {
        let Some(item) = self.items.get_mut(at) else { return };
        item.users = item.users.saturating_sub(1);
        if item.users > 0 {
            return;
        }
        let hash = hash_of(&item.name, self.seed);
        if let Ok(found) = self.index.find_entry(hash, |other| *other == at) {
            found.remove();
        }
        self.items.remove(at);
    }

    pub(crate) fn name(&self, at: u32) -> Option<&T> {
        self.items.get(at).map(|item| &item.name)
    }

    pub(crate) fn data(&self, at: u32) -> Option<&D> {
        self.items.get(at).map(|item| &item.data)
    }

    pub(crate) fn data_mut(&mut self, at: u32) -> Option<&mut D> {
        self.items.get_mut(at).map(|item| &mut item.data)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (u32, &T, &D)> {
        self.items.iter().map(|(at, item)| (at, &item.name, &item.data))
    }

    #[cfg(test)]
    pub(crate) fn len(&self) -> usize {
        self.index.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_is_kept_while_it_has_users() {
        let mut names: Names<String, u8> = Names::new(1);
        let a = names.take(&"a".into());
        let b = names.take(&"b".into());
        assert_eq!(names.take(&"a".into()), a);
        names.release(a);
        assert_eq!(names.name(a).map(String::as_str), Some("a"));
        names.release(a);
        assert_eq!((names.find(&"a".into()), names.len()), (None, 1));
        assert_eq!(names.take(&"c".into()), a, "its number is used again");
        assert_eq!(names.find(&"b".into()), Some(b));
    }
}
