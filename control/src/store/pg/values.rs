//! Database representations: names and enums as text, random ids as UUIDs, and counts as signed integers.

use crate::domain::account::Email;
use bytes::BytesMut;
use proto::{
    BroadcastId, ClientId, EdgeId, NodeId, RecordingId, ServiceId, SessionId, StreamId, TokenId, UserId,
    api::{Audience, DeliveryState, EventType, Quota, Rendition, UserRole},
    session::{EndReason, Protocol, Role},
    stream::{Latency, VideoMode, Visibility},
};
use serde::{
    Deserialize as _,
    de::value::{Error, StrDeserializer},
};
use serde_json::Value;
use std::{collections::BTreeMap, net::IpAddr};
use time::OffsetDateTime;
use tokio_postgres::types::{FromSql, IsNull, ToSql, Type, to_sql_checked};
use uuid::Uuid;

/// A parameter of a statement with its type.
type Typed<'a> = (Box<dyn ToSql + Sync + Send + 'a>, Type);

pub trait Param: Sync {
    fn kind() -> Type
    where
        Self: Sized;
    fn value(&self) -> Typed<'_>;
}

pub trait Column: Sized {
    type Raw<'a>: FromSql<'a>;
    /// `None` if the value is invalid.
    fn read(raw: Self::Raw<'_>) -> Option<Self>;
}

macro_rules! params {
    ($($type:ident: $($of:ty)|+, |$value:ident| $raw:expr;)+) => {$($(
        impl Param for $of {
            fn kind() -> Type {
                Type::$type
            }
            fn value(&self) -> Typed<'_> {
                let $value = self;
                (Box::new($raw), Type::$type)
            }
        }
    )+)+};
}

params! {
    TEXT: StreamId | NodeId | ServiceId | ClientId | EdgeId | Email, |id| id.as_str();
    TEXT: Role | Protocol | EndReason | Visibility | Latency | VideoMode, |label| label.as_str();
    TEXT: UserRole, |role| if *role == UserRole::Admin { "admin" } else { "user" };
    UUID: SessionId | UserId | TokenId | BroadcastId | RecordingId, |id| id.uuid();
    INT8: u64, |count| i64::try_from(*count).unwrap_or(i64::MAX);
    INT4: u32, |count| i32::try_from(*count).unwrap_or(i32::MAX);
    INT2: u8, |count| i16::from(*count);
    TEXT: &str | String, |text| text;
    BYTEA: &[u8] | Vec<u8>, |bytes| bytes;
    TEXT_ARRAY: Vec<&str> | Vec<String>, |all| all;
    TEXT_ARRAY: &[NodeId] | &[StreamId], |ids| ids.iter().map(|id| id.as_str()).collect::<Vec<_>>();
    TEXT_ARRAY: &[Rendition], |ladder| ladder.iter().map(|rendition| rendition.as_str()).collect::<Vec<_>>();
    UUID_ARRAY: &[RecordingId] | &[TokenId], |ids| ids.iter().map(|id| id.uuid()).collect::<Vec<_>>();
    UUID_ARRAY: &[Uuid], |ids| ids;
    INT8_ARRAY: Vec<i64> | &[i64], |all| all;
    INT8: i64, |number| number;
    BOOL: bool, |is| is;
    UUID: Uuid, |id| id;
    INET: IpAddr, |ip| ip;
    JSONB: Value, |json| json;
    JSONB: BTreeMap<String, String>, |map| serde_json::json!(map);
    TIMESTAMPTZ: OffsetDateTime, |at| at;
}

impl<T: Param> Param for &T {
    fn kind() -> Type {
        T::kind()
    }
    fn value(&self) -> Typed<'_> {
        (**self).value()
    }
}

impl<T: Param> Param for Option<T> {
    fn kind() -> Type {
        T::kind()
    }
    fn value(&self) -> Typed<'_> {
        self.as_ref().map_or_else(|| (Box::new(Null) as _, T::kind()), T::value)
    }
}

/// A NULL of any type.
#[derive(Debug)]
struct Null;

impl ToSql for Null {
    fn to_sql(&self, _: &Type, _: &mut BytesMut) -> Result<IsNull, Box<dyn std::error::Error + Sync + Send>> {
        Ok(IsNull::Yes)
    }
    fn accepts(_: &Type) -> bool {
        true
    }
    to_sql_checked!();
}

macro_rules! columns {
    ($($raw:ty: $($of:ty)|+, |$value:ident| $read:expr;)+) => {$($(
        impl Column for $of {
            type Raw<'a> = $raw;
            fn read($value: $raw) -> Option<Self> {
                $read
            }
        }
    )+)+};
}

columns! {
    Uuid: SessionId | UserId | TokenId | BroadcastId | RecordingId, |id| Some(Self::from_uuid(id));
    i64: u64, |count| count.try_into().ok();
    i32: u32, |count| count.try_into().ok();
    i16: u8, |count| count.try_into().ok();
    String: String, |text| Some(text);
    Vec<u8>: Vec<u8>, |bytes| Some(bytes);
    Vec<String>: Vec<String>, |all| Some(all);
    Vec<String>: Vec<Rendition>, |names| names.iter().map(|name| Rendition::parse(name)).collect();
    Vec<Uuid>: Vec<RecordingId>, |ids| Some(ids.into_iter().map(RecordingId::from_uuid).collect());
    Vec<Uuid>: Vec<UserId>, |ids| Some(ids.into_iter().map(UserId::from_uuid).collect());
    i64: i64, |number| Some(number);
    f64: f64, |number| Some(number);
    bool: bool, |is| Some(is);
    Uuid: Uuid, |id| Some(id);
    IpAddr: IpAddr, |ip| Some(ip);
    Value: Value, |json| Some(json);
    Value: BTreeMap<String, String> | Audience | proto::api::Invitation | proto::api::ClusterProblem, |json| serde_json::from_value(json).ok();
    OffsetDateTime: OffsetDateTime, |at| Some(at);
}

/// Types that are parsed from text as in JSON.
macro_rules! texts {
    ($($of:ty)+) => {$(
        impl Column for $of {
            type Raw<'a> = &'a str;
            fn read(text: &str) -> Option<Self> {
                Self::deserialize(StrDeserializer::<Error>::new(text)).ok()
            }
        }
    )+};
}
texts!(StreamId NodeId ServiceId ClientId EdgeId Role Protocol EndReason Visibility UserRole DeliveryState EventType Quota Rendition Latency VideoMode);
texts!(proto::api::UsageKind crate::domain::quota::Traffic);
texts!(proto::api::GapReason proto::api::PublishedFor proto::api::ExpiryPauseReason);
texts!(proto::api::RecordingState proto::api::RecordingProblem proto::api::StorageProblem proto::api::EncoderRole);
texts!(proto::api::SourceMode proto::api::SourceState proto::api::SkipReason proto::api::AnnouncementKind);

impl<T: Column> Column for Option<T> {
    type Raw<'a> = Option<T::Raw<'a>>;
    fn read(raw: Self::Raw<'_>) -> Option<Self> {
        raw.map_or(Some(None), |raw| T::read(raw).map(Some))
    }
}
