//! The directory of live public streams: its order, search and pages.

use cluster::Invalid;
use proto::api::Stream;
use std::sync::Arc;
use time::OffsetDateTime;
use unicode_normalization::{UnicodeNormalization, char::is_combining_mark};

pub const SEARCH_CHARS_MAX: usize = 80;

/// The sort order.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, serde::Deserialize, utoipa::ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum Sort {
    /// Most recently started first.
    #[default]
    Newest,
    /// Most viewers first.
    Viewers,
}

/// Words that must all occur in the title or streamer's name, ignoring case and accents. An empty search matches everything.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Search(Vec<String>);

impl Search {
    pub fn parse(text: &str) -> Result<Self, Invalid> {
        if text.chars().count() > SEARCH_CHARS_MAX {
            return Err(Invalid { field: "q", rule: "must have at most 80 characters" });
        }
        Ok(Self(plain(text).split_whitespace().map(str::to_owned).collect()))
    }
}

/// A text in lower case and without accents: `Café` as `cafe`.
fn plain(text: &str) -> String {
    text.nfkd().filter(|&letter| !is_combining_mark(letter)).flat_map(char::to_lowercase).collect()
}

/// A stream's sort key: viewers, start and id, in descending order.
pub type Place = (u64, OffsetDateTime, String);

pub fn place(stream: &Stream) -> Place {
    let (viewers, since) = stream.live.as_ref().map_or((0, stream.created_at), |live| (live.viewers, live.since));
    (viewers, since, stream.id.to_string())
}

#[derive(Debug)]
struct Listed {
    stream: Stream,
    place: Place,
    /// Title and streamer, [`plain`].
    text: String,
}

impl Listed {
    fn rank(&self, sort: Sort) -> (u64, OffsetDateTime, &str) {
        rank(&self.place, sort)
    }
}

fn rank((viewers, since, id): &Place, sort: Sort) -> (u64, OffsetDateTime, &str) {
    (if sort == Sort::Viewers { *viewers } else { 0 }, *since, id)
}

/// All streams of the directory at one moment, in both orders.
#[derive(Debug)]
pub struct Listing {
    newest: Vec<Arc<Listed>>,
    by_viewers: Vec<Arc<Listed>>,
}

impl Listing {
    pub fn new(streams: Vec<Stream>) -> Self {
        let listed = |stream: Stream| {
            let text = plain(&format!("{}\n{}", stream.title, stream.owner_name));
            Arc::new(Listed { place: place(&stream), text, stream })
        };
        let mut newest: Vec<_> = streams.into_iter().map(listed).collect();
        let mut by_viewers = newest.clone();
        newest.sort_by(|a, b| b.rank(Sort::Newest).cmp(&a.rank(Sort::Newest)));
        by_viewers.sort_by(|a, b| b.rank(Sort::Viewers).cmp(&a.rank(Sort::Viewers)));
        Self { newest, by_viewers }
    }

    /// Up to `count` matching streams after the given position.
    pub fn page(&self, sort: Sort, search: &Search, after: Option<&Place>, count: usize) -> Vec<Stream> {
        let all = match sort {
            Sort::Newest => &self.newest,
            Sort::Viewers => &self.by_viewers,
        };
        let start = after.map_or(0, |after| all.partition_point(|listed| listed.rank(sort) >= rank(after, sort)));
        let rest = all.iter().skip(start).filter(|listed| search.0.iter().all(|term| listed.text.contains(term)));
        rest.take(count).map(|listed| listed.stream.clone()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::{StreamId, UserId, api::Live, session::Protocol, stream::Visibility};

    fn stream(id: &str, title: &str, owner: &str, viewers: u64, since: i64) -> Stream {
        let at = OffsetDateTime::from_unix_timestamp(since).unwrap();
        let live = Live {
            audience: 0,
            node: None,
            epoch: 1,
            protocol: Protocol::Rtmp,
            session: None,
            viewers,
            since: at,
            media: None,
            health: None,
            stalled: false,
        };
        let created_at = "2026-01-01T00:00:00Z";
        let stream = serde_json::json!({
            "id": StreamId::parse(id).unwrap(), "title": title, "visibility": Visibility::Public, "created_at": created_at, "updated_at": created_at,
            "owner": UserId::from_bytes([1; 16]), "owner_name": owner, "owner_handle": owner.to_lowercase(), "live": live,
        });
        serde_json::from_value(stream).unwrap()
    }

    fn listing() -> Listing {
        Listing::new(vec![
            stream("a", "Chess ÜBUNG", "Ann", 5, 10),
            stream("b", "Cooking", "Bob Chess", 9, 30),
            stream("c", "Quiet", "Ann", 0, 20),
            stream("d", "Late", "Eve", 5, 40),
        ])
    }

    fn ids(streams: &[Stream]) -> String {
        streams.iter().map(|stream| stream.id.as_str()).collect()
    }

    #[test]
    fn titles_and_streamers_are_found_by_all_words_in_any_case_and_without_accents() {
        let found = |text| ids(&listing().page(Sort::Newest, &Search::parse(text).unwrap(), None, 9));
        assert_eq!(found("  "), "dbca");
        assert_eq!(found("chess"), "ba");
        for typed in ["übung ANN", "ubung ann", "U\u{308}bung", "übüng"] {
            assert_eq!(found(typed), "a", "{typed}");
        }
        assert_eq!(found("chess quiet"), "");
        assert_eq!(found("%"), "", "no letter is a pattern");
        assert!(Search::parse(&"x".repeat(81)).is_err());
    }

    #[test]
    fn pages_of_both_orders_leave_nothing_out() {
        for (sort, order) in [(Sort::Newest, "dbca"), (Sort::Viewers, "bdac")] {
            let listing = listing();
            let mut seen = String::new();
            let mut after = None;
            while let Some(next) = listing.page(sort, &Search::default(), after.as_ref(), 1).pop() {
                seen.push_str(next.id.as_str());
                after = Some(place(&next));
            }
            assert_eq!(seen, order);
        }
    }
}
