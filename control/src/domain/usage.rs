//! The selection of a usage report: its days, account, stream and grouping.

use cluster::Invalid;
use proto::{StreamId, UserId};
use serde::Deserialize;
use std::ops::RangeInclusive;
use time::{Date, macros::format_description};

const DAYS_MAX: i64 = 366;
const YEAR_MIN: i32 = 1970;

/// What has rows of its own, besides each day, kind and region.
#[derive(Debug, Clone, Copy, Default, Deserialize, utoipa::ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum Grouping {
    #[default]
    Stream,
    Account,
    Day,
}

#[derive(Debug)]
pub struct Selection {
    pub days: RangeInclusive<Date>,
    /// `None` for all.
    pub account: Option<UserId>,
    pub stream: Option<StreamId>,
    pub by: Grouping,
}

/// By default the period ends today, and begins with the month in which it ends.
pub fn days(from: Option<&str>, to: Option<&str>, today: Date) -> Result<RangeInclusive<Date>, Invalid> {
    let parse = |field, text| {
        let date = Date::parse(text, format_description!("[year]-[month]-[day]")).ok();
        date.filter(|date| date.year() >= YEAR_MIN).ok_or(Invalid { field, rule: "must be a date such as 2027-01-31" })
    };
    let to = to.map_or(Ok(today), |text| parse("to", text))?;
    let from = from.map_or(Ok(to.replace_day(1).unwrap_or(to)), |text| parse("from", text))?;
    if !(0..DAYS_MAX).contains(&(to - from).whole_days()) {
        return Err(Invalid { field: "from", rule: "must be 0 to 365 days before `to`" });
    }
    Ok(from..=to)
}
