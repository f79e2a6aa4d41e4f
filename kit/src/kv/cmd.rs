//! Commands and replies as plain values.
use super::KvError;
use bytes::Bytes;
use std::{collections::BTreeMap, time::Duration};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Cmd {
    /// For example `GET`.
    pub name: &'static str,
    pub args: Vec<Bytes>,
}

impl Cmd {
    /// A command without a key, such as `PING`.
    pub const fn new(name: &'static str) -> Self {
        Self { name, args: Vec::new() }
    }

    /// A command whose first argument is its key.
    pub fn on(name: &'static str, key: &str) -> Self {
        Self::new(name).arg(key)
    }

    pub fn arg(mut self, arg: impl AsRef<[u8]>) -> Self {
        self.args.push(Bytes::copy_from_slice(arg.as_ref()));
        self
    }

    pub fn num(self, number: impl std::fmt::Display) -> Self {
        self.arg(number.to_string())
    }

    /// `GET`: text or nil.
    pub fn get(key: &str) -> Self {
        Self::on("GET", key)
    }

    /// `SET`, with an optional `ttl` (whole milliseconds, at least one).
    pub fn set(key: &str, value: impl AsRef<[u8]>, ttl: Option<Duration>) -> Self {
        let set = Self::on("SET", key).arg(value);
        match ttl {
            Some(ttl) => set.arg("PX").num(ttl.as_millis().max(1)),
            None => set,
        }
    }

    /// `SET NX PX`: returns `OK`, or nil if the key exists.
    pub fn set_new(key: &str, value: impl AsRef<[u8]>, ttl: Duration) -> Self {
        Self::on("SET", key).arg(value).arg("NX").arg("PX").num(ttl.as_millis().max(1))
    }

    /// `DEL`: returns the number of keys removed.
    pub fn del(key: &str) -> Self {
        Self::on("DEL", key)
    }

    /// `PEXPIRE`.
    pub fn expire(key: &str, ttl: Duration) -> Self {
        Self::on("PEXPIRE", key).num(ttl.as_millis().max(1))
    }

    /// `HSET` of one field.
    pub fn hset(key: &str, field: &str, value: impl AsRef<[u8]>) -> Self {
        Self::on("HSET", key).arg(field).arg(value)
    }

    /// `HDEL` of one field.
    pub fn hdel(key: &str, field: &str) -> Self {
        Self::on("HDEL", key).arg(field)
    }

    /// `HGETALL`: [`Reply::map`].
    pub fn hgetall(key: &str) -> Self {
        Self::on("HGETALL", key)
    }

    /// `ZADD` of one member.
    pub fn zadd(key: &str, score: u64, member: impl AsRef<[u8]>) -> Self {
        Self::on("ZADD", key).num(score).arg(member)
    }

    /// `PUBLISH`: returns the number of receivers.
    pub fn publish(channel: &str, payload: impl AsRef<[u8]>) -> Self {
        Self::new("PUBLISH").arg(channel).arg(payload)
    }

    /// `EVAL` of a script on one key, so that it runs on Redis Cluster too.
    pub fn eval(script: &'static str, key: &str) -> Self {
        Self::new("EVAL").arg(script).arg("1").arg(key)
    }
}

#[derive(Debug, Clone, PartialEq)]
pub enum Reply {
    Nil,
    Int(i64),
    /// Bytes or text.
    Text(Bytes),
    /// An array. A map is sent as alternating keys and values.
    List(Vec<Reply>),
}

impl Reply {
    pub const fn is_nil(&self) -> bool {
        matches!(self, Self::Nil)
    }

    pub const fn bytes(&self) -> Option<&Bytes> {
        match self {
            Self::Text(bytes) => Some(bytes),
            Self::Nil | Self::Int(_) | Self::List(_) => None,
        }
    }

    /// The text, if it is UTF-8 text.
    pub fn text(&self) -> Option<&str> {
        std::str::from_utf8(self.bytes()?).ok()
    }

    /// An integer reply, or a string reply parsed as one.
    pub fn int(&self) -> Result<i64, KvError> {
        match self {
            Self::Int(number) => Ok(*number),
            Self::Text(_) => self.text().and_then(|t| t.parse().ok()).ok_or(KvError::Shape),
            Self::Nil | Self::List(_) => Err(KvError::Shape),
        }
    }

    /// The elements. Nil counts as an empty list.
    pub fn list(self) -> Result<Vec<Reply>, KvError> {
        match self {
            Self::List(items) => Ok(items),
            Self::Nil => Ok(Vec::new()),
            Self::Int(_) | Self::Text(_) => Err(KvError::Shape),
        }
    }

    /// The elements as strings, skipping those that are not UTF-8 text.
    pub fn texts(self) -> Result<Vec<String>, KvError> {
        Ok(self.list()?.iter().filter_map(|item| item.text().map(str::to_owned)).collect())
    }

    /// A map of strings to bytes (`HGETALL`).
    pub fn map(self) -> Result<BTreeMap<String, Bytes>, KvError> {
        let items = self.list()?;
        let pairs = items.as_chunks().0.iter();
        let pairs = pairs.filter_map(|[key, value]| Some((key.text()?.to_owned(), value.bytes()?.clone())));
        Ok(pairs.collect())
    }

    /// Parses the reply as JSON. `None` for nil or a parse error.
    pub fn json<T: serde::de::DeserializeOwned>(&self) -> Result<Option<T>, KvError> {
        match self {
            Self::Nil => Ok(None),
            Self::Text(bytes) => Ok(match serde_json::from_slice(bytes) {
                Ok(value) => Some(value),
                Err(error) => {
                    tracing::warn!(%error, wanted = std::any::type_name::<T>(), "cannot parse a Redis value");
                    None
                }
            }),
            Self::Int(_) | Self::List(_) => Err(KvError::Shape),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_to_live_is_at_least_a_millisecond() {
        let set = Cmd::set("k", "v", Some(Duration::from_micros(1)));
        assert_eq!(set.args, ["k", "v", "PX", "1"].map(Bytes::from));
    }

    #[test]
    fn replies_are_converted_by_type() {
        let pairs = Reply::List(vec![Reply::Text("a".into()), Reply::Text("1".into())]);
        assert_eq!(pairs.map().unwrap()["a"], Bytes::from("1"));
        assert_eq!(Reply::Text("12".into()).int(), Ok(12));
        assert_eq!(Reply::Nil.int(), Err(KvError::Shape));
        assert_eq!(Reply::Text("{".into()).json::<u8>(), Ok(None));
    }
}
