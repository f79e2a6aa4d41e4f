//! Keeps the streams' [copies](kit::kv::copies) in Redis equal to PostgreSQL.

use super::pg::{Pg, stream_keys::copies as rows};
use cluster::Failure;
use kit::kv::{
    Cmd, Kv,
    copies::{STATE, TRUSTED, read_state, remove},
};
use proto::{StreamId, internal::StreamCopy, keys};
use std::collections::BTreeSet;

/// The limit on streams per statement and per round trip.
const BATCH_MAX: usize = 250;
/// The limit on comparisons of streams that keep changing.
const ROUNDS_MAX: usize = 4;

/// Ends a comparison, unless somebody has distrusted the copies since it began.
const TRUST: &str = "
if redis.call('HGET', KEYS[1], ARGV[1]) ~= ARGV[2] then return 0 end
return redis.call('HSET', KEYS[1], ARGV[1], ARGV[3])";

/// Compares all copies, and then has them trusted. It also repairs what a control-api left behind that ended between a commit and its write to Redis.
pub async fn compare_all(pg: &Pg, kv: &Kv) -> Result<(), Failure> {
    let begin = Cmd::on("HSETNX", keys::COPIES).arg(STATE).arg(kit::random::letters(16));
    kv.one(begin).await?;
    let state = kv.one(read_state()).await?;
    let mut streams = BTreeSet::from_iter(rows::ids(pg).await?);
    let fields = kv.one(Cmd::on("HKEYS", keys::COPIES)).await?.texts()?;
    streams.extend(fields.iter().filter_map(|field| StreamId::parse(field).ok()));
    for batch in Vec::from_iter(streams).chunks(BATCH_MAX) {
        compare(pg, kv, batch).await?;
    }
    if let Some(comparison) = state.text().filter(|state| *state != TRUSTED) {
        kv.one(Cmd::eval(TRUST, keys::COPIES).arg(STATE).arg(comparison).arg(TRUSTED)).await?;
    }
    Ok(())
}

/// Corrects the copies of these streams.
///
/// A revocation may be committed between the read and the write. So each write is checked by another read, and removed if that fails.
pub async fn compare(pg: &Pg, kv: &Kv, streams: &[StreamId]) -> Result<(), Failure> {
    let mut unchecked: Vec<StreamId> = Vec::new();
    let mut outcome = Ok(());
    for round in 0..ROUNDS_MAX {
        let wanted = if round == 0 { streams } else { &unchecked };
        let differences = match differences(pg, kv, wanted).await {
            Ok(differences) if differences.is_empty() => return Ok(()),
            Ok(differences) => differences,
            Err(error) => {
                outcome = Err(error);
                break;
            }
        };
        let (changed, writes) = differences.into_iter().unzip();
        unchecked = changed;
        if let Err(error) = kv.run(writes).await {
            outcome = Err(error.into());
            break;
        }
    }
    kv.run(unchecked.iter().map(remove).collect()).await?;
    outcome
}

/// The streams whose copy is wrong, each with the command that corrects it.
async fn differences(pg: &Pg, kv: &Kv, streams: &[StreamId]) -> Result<Vec<(StreamId, Cmd)>, Failure> {
    let read = streams.iter().fold(Cmd::on("HMGET", keys::COPIES), |read, stream| read.arg(stream.as_str()));
    let held = kv.one(read).await?.list()?;
    let stored = rows::of(pg, streams).await?;
    let mut differences = Vec::new();
    for (stream, held) in streams.iter().zip(held) {
        let correction = match stored.get(stream) {
            None if held.is_nil() => continue,
            None => remove(stream),
            Some(copy) if held.json::<StreamCopy>()?.as_ref() == Some(copy) => continue,
            Some(copy) => Cmd::hset(keys::COPIES, stream.as_str(), serde_json::to_vec(copy)?),
        };
        differences.push((stream.clone(), correction));
    }
    Ok(differences)
}
