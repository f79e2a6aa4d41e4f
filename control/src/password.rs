//! Argon2id password hashes, computed on blocking threads with bounded concurrency.

use crate::error::ApiError;
use actix_web::web;
use argon2::{Algorithm, Argon2, Block, Params, PasswordHash, Version, password_hash::Error};
use aws_lc_rs::constant_time::verify_slices_are_equal;
use std::{
    num::NonZeroUsize,
    sync::{
        Arc,
        atomic::{AtomicU64, AtomicUsize, Ordering},
    },
};
use tokio::sync::Semaphore;

/// OWASP's second choice (Password Storage Cheat Sheet, read 2026-11): 19 MiB, 2 passes, 1 lane; about 15 ms of one core.
const MEMORY_KIB: u32 = 19 * 1024;
const PASSES: u32 = 2;
const SALT_BYTES: usize = 16;
const OUTPUT_BYTES: usize = 32;
/// Requests that may wait for a hash: about a second of work for one core.
const WAITING_MAX: usize = 64;
/// glibc returns allocations over 32 MiB to the kernel when they are freed. Smaller ones fragment its heaps, which then keep hundreds of MiB after a burst
/// of sign-ins. The unused part is never touched.
const RESERVED_KIB: usize = 33 * 1024;

/// Runs at most one hash per core, because each needs a core and 19 MiB.
#[derive(Clone)]
pub struct Hasher {
    turns: Arc<Semaphore>,
    waiting: Arc<AtomicUsize>,
    checked: Arc<AtomicU64>,
}

proto::debug_fields!(Hasher { turns });

fn derive(argon2: &Argon2<'_>, password: &str, salt: &[u8], len: usize) -> Result<Vec<u8>, Error> {
    let mut memory = Vec::with_capacity(RESERVED_KIB);
    let mut output = vec![0; len];
    memory.resize(argon2.params().block_count(), Block::default());
    argon2.hash_password_into_with_memory(password.as_bytes(), salt, &mut output, &mut memory)?;
    Ok(output)
}

fn phc_string(salt: &[u8], output: &[u8]) -> String {
    let [salt, output] = [salt, output].map(|bytes| data_encoding::BASE64_NOPAD.encode(bytes));
    format!("$argon2id$v=19$m={MEMORY_KIB},t={PASSES},p=1${salt}${output}")
}

fn create(password: &str) -> Result<String, Error> {
    let argon2 = Argon2::new(Algorithm::Argon2id, Version::V0x13, Params::new(MEMORY_KIB, PASSES, 1, None)?);
    let salt = kit::random::bytes::<SALT_BYTES>();
    Ok(phc_string(&salt, &derive(&argon2, password, &salt, OUTPUT_BYTES)?))
}

/// Uses the parameters that the hash names.
fn matches(password: &str, hash: &str) -> Result<bool, Error> {
    let hash = PasswordHash::new(hash)?;
    let Some(salt) = &hash.salt else { return Ok(false) };
    let Some(expected) = &hash.hash else { return Ok(false) };
    let version = hash.version.map(Version::try_from).transpose()?.unwrap_or_default();
    let argon2 = Argon2::new(Algorithm::try_from(hash.algorithm.as_str())?, version, Params::try_from(&hash)?);
    let output = derive(&argon2, password, salt, expected.len())?;
    Ok(verify_slices_are_equal(&output, expected.as_bytes()).is_ok())
}

impl Hasher {
    pub fn new(cores: NonZeroUsize) -> Self {
        Self { turns: Arc::new(Semaphore::new(cores.get())), waiting: Arc::default(), checked: Arc::default() }
    }

    /// Hashes a new password into a PHC string with a random salt.
    pub async fn hash(&self, password: String) -> Result<String, ApiError> {
        self.in_turn(move || create(&password)).await?.map_err(|error| ApiError::internal(error.to_string()))
    }

    /// A hash that no known password has. It is random, so it costs nothing to make, and the same as any other to check.
    pub fn unusable() -> String {
        phc_string(&kit::random::bytes::<SALT_BYTES>(), &kit::random::bytes::<OUTPUT_BYTES>())
    }

    /// Whether `password` matches `hash`. An unknown account has no hash, and is refused after the same work.
    pub async fn verify(&self, password: String, hash: Option<String>) -> Result<bool, ApiError> {
        self.checked.fetch_add(1, Ordering::Relaxed);
        let hash = hash.unwrap_or_else(Self::unusable);
        self.in_turn(move || matches(&password, &hash)).await?.map_err(|error| ApiError::internal(error.to_string()))
    }

    /// Passwords checked since the start, each at a hash's full cost.
    pub fn checked(&self) -> u64 {
        self.checked.load(Ordering::Relaxed)
    }

    async fn in_turn<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> Result<T, ApiError> {
        let waiting = Waiting::enter(&self.waiting)?;
        let turn = Arc::clone(&self.turns).acquire_owned().await.map_err(ApiError::internal)?;
        drop(waiting);
        let work = move || {
            // A cancelled request keeps its permit until the hash is complete.
            let _turn = turn;
            work()
        };
        web::block(work).await.map_err(ApiError::internal)
    }
}

/// A queue slot, released on drop.
struct Waiting<'a>(&'a AtomicUsize);

impl<'a> Waiting<'a> {
    fn enter(count: &'a AtomicUsize) -> Result<Self, ApiError> {
        let place = Self(count);
        if count.fetch_add(1, Ordering::Relaxed) < WAITING_MAX { Ok(place) } else { Err(ApiError::Busy) }
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use argon2::{PasswordHasher as _, PasswordVerifier as _};

    #[test]
    fn hashes_are_interchangeable_with_the_librarys() {
        let argon2 = Argon2::from(Params::new(64, 3, 2, Some(24)).unwrap());
        let theirs = argon2.hash_password(b"correct horse").unwrap().to_string();
        assert!(matches("correct horse", &theirs).unwrap() && !matches("battery", &theirs).unwrap());
        let ours = PasswordHash::new(&create("correct horse").unwrap()).unwrap();
        argon2.verify_password(b"correct horse", &ours).unwrap();
    }

    #[actix_web::test]
    async fn a_password_matches_its_own_hash_only() {
        let hasher = Hasher::new(NonZeroUsize::MIN);
        let hash = hasher.hash("correct horse".into()).await.unwrap();
        assert!(hash.starts_with("$argon2id$v=19$m=19456,t=2,p=1$"), "{hash}");
        assert!(hasher.verify("correct horse".into(), Some(hash.clone())).await.unwrap());
        assert!(!hasher.verify("battery".into(), Some(hash)).await.unwrap());
        assert!(!hasher.verify("battery".into(), Some(Hasher::unusable())).await.unwrap());
        assert!(!hasher.verify("battery".into(), None).await.unwrap());
    }

    #[actix_web::test]
    async fn the_queue_is_bounded() {
        let hasher = Hasher::new(NonZeroUsize::MIN);
        let held = Arc::clone(&hasher.turns).acquire_owned().await.unwrap();
        let waiting = hasher.waiting.clone();
        let queued: Vec<_> = (0..WAITING_MAX)
            .map(|_| {
                actix_web::rt::spawn({
                    let hasher = hasher.clone();
                    async move { hasher.verify("x".into(), None).await }
                })
            })
            .collect();
        while waiting.load(Ordering::Relaxed) < WAITING_MAX {
            tokio::task::yield_now().await;
        }
        assert!(matches!(hasher.verify("x".into(), None).await, Err(ApiError::Busy)));
        queued.iter().for_each(|task| task.abort());
        drop(held);
    }
}
