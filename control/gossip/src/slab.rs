//! A slab of fixed-size chunks. Growing it copies nothing, and never leaves a half-empty vector of a million slots.

const CHUNK_LEN: usize = 4_096;

#[derive(Debug)]
pub(crate) struct Slab<T> {
    chunks: Vec<Vec<Option<T>>>,
    free: Vec<u32>,
    len: usize,
}

impl<T> Slab<T> {
    pub(crate) const fn new() -> Self {
        Self { chunks: Vec::new(), free: Vec::new(), len: 0 }
    }

    fn place(at: u32) -> (usize, usize) {
        let at = at as usize;
        (at.checked_div(CHUNK_LEN).unwrap_or(0), at.checked_rem(CHUNK_LEN).unwrap_or(0))
    }

    pub(crate) fn get(&self, at: u32) -> Option<&T> {
        let (chunk, within) = Self::place(at);
        self.chunks.get(chunk)?.get(within)?.as_ref()
    }

    pub(crate) fn get_mut(&mut self, at: u32) -> Option<&mut T> {
        let (chunk, within) = Self::place(at);
        self.chunks.get_mut(chunk)?.get_mut(within)?.as_mut()
    }

    /// Inserts a value, and returns its index.
    pub(crate) fn insert(&mut self, value: T) -> u32 {
        self.len = self.len.saturating_add(1);
        if let Some(at) = self.free.pop() {
            let (chunk, within) = Self::place(at);
            if let Some(place) = self.chunks.get_mut(chunk).and_then(|chunk| chunk.get_mut(within)) {
                *place = Some(value);
            }
            return at;
        }
        if self.chunks.last().is_none_or(|last| last.len() >= CHUNK_LEN) {
            self.chunks.push(Vec::with_capacity(CHUNK_LEN));
        }
        let full = self.chunks.len().saturating_sub(1).saturating_mul(CHUNK_LEN);
        let Some(last) = self.chunks.last_mut() else { return u32::MAX };
        last.push(Some(value));
        u32::try_from(full.saturating_add(last.len()).saturating_sub(1)).unwrap_or(u32::MAX)
    }

    pub(crate) fn remove(&mut self, at: u32) -> Option<T> {
        let (chunk, within) = Self::place(at);
        let value = self.chunks.get_mut(chunk)?.get_mut(within)?.take()?;
        self.free.push(at);
        self.len = self.len.saturating_sub(1);
        Some(value)
    }

    #[cfg(test)]
    pub(crate) const fn len(&self) -> usize {
        self.len
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (u32, &T)> {
        self.chunks.iter().flatten().zip(0_u32..).filter_map(|(value, at)| Some((at, value.as_ref()?)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slots_are_reused_and_indexes_span_chunks() {
        let mut slab = Slab::new();
        let n = CHUNK_LEN * 2 + 3;
        for i in 0..n {
            assert_eq!(slab.insert(i), u32::try_from(i).unwrap());
        }
        assert_eq!(slab.remove(5000), Some(5000));
        assert_eq!(slab.remove(5000), None);
        assert_eq!((slab.get(5000), slab.len()), (None, n - 1));
        assert_eq!(slab.insert(7), 5000);
        assert_eq!(slab.get(u32::MAX), None);
        assert_eq!(slab.iter().count(), n);
    }
}
