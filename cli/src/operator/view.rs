//! Reads a response as its `proto` type, one field at a time.
//!
//! The cluster may be older or newer than this tool. Parsing a whole response would reject a state that a newer release adds, and show
//! a default for a figure that an older one does not report. A [`View`] keeps the JSON as it was sent, and `field!` selects a part of
//! it. The compiler checks each name and type against `proto`, so a renamed field fails the build.

use super::read::cell;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::{collections::BTreeMap, marker::PhantomData};
use time::{OffsetDateTime, format_description::well_known::Rfc3339};

/// The view of a field, such as `field!(node.info?.version)`.
///
/// A `?` enters an `Option`, and never returns early: the fields of something absent are absent. A field must have the same name in
/// JSON, so this does not fit one that serde renames or flattens.
macro_rules! field {
    (@at $view:expr;) => { $view };
    (@at $view:expr; ? $($rest:tt)*) => { field!(@at $view.inner(); $($rest)*) };
    (@at $view:expr; . $name:ident $($rest:tt)*) => {
        field!(@at $view.member(stringify!($name), |parent| &parent.$name); $($rest)*)
    };
    ($view:ident $($path:tt)+) => { field!(@at $view; $($path)+) };
}
pub(crate) use field;

/// JSON that the server made from its own version of `T`. It may be absent.
#[derive(Debug)]
pub(crate) struct View<'a, T> {
    json: &'a Value,
    shape: PhantomData<fn() -> T>,
}

// Deriving these would need `T: Copy`.
impl<T> Copy for View<'_, T> {}

impl<T> Clone for View<'_, T> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<'a, T> View<'a, T> {
    pub(crate) const fn new(json: &'a Value) -> Self {
        Self { json, shape: PhantomData }
    }

    pub(crate) fn each(items: &'a [Value]) -> impl DoubleEndedIterator<Item = Self> {
        items.iter().map(Self::new)
    }

    /// For `field!`. The function only gives the field its type.
    pub(crate) fn member<F>(self, name: &str, _field: fn(&T) -> &F) -> View<'a, F> {
        View::new(&self.json[name.trim_start_matches("r#")])
    }

    pub(crate) const fn json(self) -> &'a Value {
        self.json
    }

    pub(crate) fn is_present(self) -> bool {
        !self.json.is_null()
    }

    pub(crate) fn present(self) -> Option<Self> {
        self.is_present().then_some(self)
    }

    /// The value, unless it is absent or unknown to this release.
    pub(crate) fn get(self) -> Option<T>
    where
        T: DeserializeOwned,
    {
        T::deserialize(self.json).ok()
    }

    pub(crate) fn is(self, expected: T) -> bool
    where
        T: DeserializeOwned + PartialEq,
    {
        self.get() == Some(expected)
    }

    /// A text, id or enum value as it was sent.
    pub(crate) fn as_str(self) -> Option<&'a str> {
        self.json.as_str()
    }

    /// Shows the value as it was sent, a list with commas, and `-` for nothing.
    pub(crate) fn text(self) -> String {
        match self.json {
            Value::Null => "-".to_owned(),
            Value::String(text) => cell(text),
            Value::Array(items) => items.iter().map(plain).collect::<Vec<_>>().join(", "),
            Value::Bool(_) | Value::Number(_) | Value::Object(_) => self.json.to_string(),
        }
    }

    pub(crate) fn optional_text(self) -> Option<String> {
        self.present().map(Self::text)
    }
}

impl<'a, T> View<'a, Option<T>> {
    /// For the `?` of `field!`.
    pub(crate) const fn inner(self) -> View<'a, T> {
        View::new(self.json)
    }
}

impl<'a, T> View<'a, Vec<T>> {
    pub(crate) fn items(self) -> impl DoubleEndedIterator<Item = View<'a, T>> {
        self.json.as_array().into_iter().flatten().map(View::new)
    }

    pub(crate) fn is_empty(self) -> bool {
        self.items().next().is_none()
    }
}

impl<'a, T> View<'a, BTreeMap<String, T>> {
    pub(crate) fn entry(self, key: &str) -> View<'a, T> {
        View::new(&self.json[key])
    }
}

impl View<'_, OffsetDateTime> {
    /// The API's times are RFC 3339, which is not the format that [`Self::get`] expects of this type.
    pub(crate) fn time(self) -> Option<OffsetDateTime> {
        OffsetDateTime::parse(self.as_str()?, &Rfc3339).ok()
    }
}

fn plain(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::View;
    use proto::api::{Delivery, DeliveryState, Node, Retention};
    use serde_json::json;

    #[test]
    fn a_later_enum_value_is_shown_and_equals_no_known_one() {
        let sent = json!({ "type": "stream.later", "state": "paused", "tries": 3, "at": "1970-01-01T00:01:00Z" });
        let delivery = View::<Delivery>::new(&sent);
        assert_eq!(field!(delivery.r#type).text(), "stream.later");
        assert!(!field!(delivery.state).is(DeliveryState::Pending));
        assert_eq!(field!(delivery.tries).get(), Some(3));
        assert_eq!(field!(delivery.at).time().unwrap().unix_timestamp(), 60);
    }

    #[test]
    fn what_an_older_server_does_not_report_is_absent() {
        let sent = json!({ "days": 7 });
        let retention = View::<Retention>::new(&sent);
        assert_eq!(field!(retention.days?).get(), Some(7));
        assert_eq!(field!(retention.grace_hours).get(), None);
        assert_eq!(field!(retention.expiry_paused?.reason).text(), "-");
    }

    #[test]
    fn lists_have_commas_and_an_empty_text_is_a_dash() {
        let sent = json!({ "zone": "", "info": { "clients": 7, "endpoints": { "api": ["x", "y"] } } });
        let node = View::<Node>::new(&sent);
        assert_eq!(field!(node.info?.endpoints).entry("api").text(), "x, y");
        assert_eq!(field!(node.info?.clients).text(), "7");
        assert_eq!(field!(node.zone).text(), "-");
        assert!(field!(node.checks).is_empty());
    }
}
