//! Placements in Redis: one of an older epoch never replaces or removes a newer one.

use super::{Cmd, Kv, KvError};
use proto::{StreamId, fleet::Placement, keys};
use std::time::Duration;

/// The limit on commands per round trip.
const PAGE_LEN: usize = 1_000;

/// Writes a placement unless a newer one is there.
const PLACE: &str = "
local was = redis.call('GET', KEYS[1])
if was then
  local ok, it = pcall(cjson.decode, was)
  if ok and tonumber(it.epoch) > tonumber(ARGV[2]) then return 0 end
end
redis.call('SET', KEYS[1], ARGV[1], 'PX', ARGV[3])
return 1";

/// Removes a placement unless a newer one is there.
const UNPLACE: &str = "
local was = redis.call('GET', KEYS[1])
if was then
  local ok, it = pcall(cjson.decode, was)
  if ok and tonumber(it.epoch) > tonumber(ARGV[1]) then return 0 end
end
return redis.call('DEL', KEYS[1])";

/// The commands that store a placement for `ttl`.
pub fn place(placement: &Placement, ttl: Duration) -> [Cmd; 2] {
    let json = serde_json::to_vec(placement).unwrap_or_default();
    let write = Cmd::eval(PLACE, &keys::placement(&placement.stream)).arg(json).num(placement.epoch);
    [write.num(ttl.as_millis()), list([&placement.stream])]
}

/// The command that adds one or more streams to [`keys::PLACED`].
pub fn list<'a>(streams: impl IntoIterator<Item = &'a StreamId>) -> Cmd {
    streams.into_iter().fold(Cmd::on("SADD", keys::PLACED), |add, stream| add.arg(stream.as_str()))
}

/// Reads the placements of all listed streams. The cost does not depend on what else Redis holds.
pub async fn read_all(kv: &Kv) -> Result<Vec<(StreamId, Option<Placement>)>, KvError> {
    let listed = kv.one(Cmd::on("SMEMBERS", keys::PLACED)).await?.texts()?;
    let mut streams: Vec<_> = listed.iter().filter_map(|name| StreamId::parse(name).ok()).collect();
    streams.sort_unstable();
    let mut placements = Vec::with_capacity(streams.len());
    for page in streams.chunks(PAGE_LEN) {
        for reply in kv.run(page.iter().map(|stream| Cmd::get(&keys::placement(stream))).collect()).await? {
            placements.push(reply.json()?);
        }
    }
    Ok(streams.into_iter().zip(placements).collect())
}

/// The command that removes a placement of this epoch or an older one.
pub fn unplace(stream: &StreamId, epoch: u64) -> Cmd {
    Cmd::eval(UNPLACE, &keys::placement(stream)).num(epoch)
}
