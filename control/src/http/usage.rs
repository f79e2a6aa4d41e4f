//! `/v1/usage`: the usage ledger.

use super::{
    caller::User,
    page::{PageQuery, page},
    query::Query,
    views::{CSV_ROWS_MAX, csv_file, csv_response},
};
use crate::{
    domain::{
        stream::is_owner_or_admin,
        usage::{Grouping, Selection, days},
    },
    error::ApiError,
    store::pg::{Pg, usage},
};
use actix_web::{
    HttpRequest, HttpResponse,
    web::{self, Data},
};
use cluster::Invalid;
use proto::{
    StreamId, UserId,
    api::{Page, Usage},
};
use serde::Deserialize;

#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct UsageQuery {
    /// The first day, in UTC. Default: the first of the month of `to`.
    #[param(format = Date)]
    from: Option<String>,
    /// The last day, at most 365 days later. Default: today.
    #[param(format = Date)]
    to: Option<String>,
    /// `me`, which is the default, or for administrators `all` or an account's id.
    account: Option<String>,
    /// Only this stream, which may have been deleted.
    #[param(value_type = Option<String>)]
    stream: Option<StreamId>,
    /// `account` adds up each account's streams, and `day` also the accounts. Default: `stream`.
    #[param(inline)]
    by: Option<Grouping>,
    /// The `next_cursor` of the previous page.
    cursor: Option<String>,
    /// The page size, 1 to 200. Default: 50, and 50,000 for CSV.
    limit: Option<u32>,
}

/// List usage
///
/// One row for each day, stream, kind and region, oldest first. Rows outlast their stream and account.
#[utoipa::path(get, path = "/v1/usage", tag = "usage", security(("bearer" = [])), params(UsageQuery),
    responses((status = 200, body = Page<Usage>), (status = 403, description = "forbidden"), (status = 422, description = "invalid-value")))]
pub async fn list(user: User, query: Query<UsageQuery>, pg: Data<Pg>) -> Result<web::Json<Page<Usage>>, ApiError> {
    read(&pg, &user, query.into_inner(), proto::api::LIMIT_DEFAULT.into()).await.map(web::Json)
}

/// Export usage as CSV
///
/// Beyond 50,000 rows, the response has `X-Keystone-Truncated: true` and a `Link` to the rest.
#[utoipa::path(get, path = "/v1/usage.csv", tag = "usage", security(("bearer" = [])), params(UsageQuery),
    responses((status = 200, body = String, content_type = "text/csv"), (status = 403, description = "forbidden"),
        (status = 422, description = "invalid-value")))]
pub async fn csv(
    user: User,
    req: HttpRequest,
    query: Query<UsageQuery>,
    pg: Data<Pg>,
) -> Result<HttpResponse, ApiError> {
    let rows = read(&pg, &user, query.into_inner(), CSV_ROWS_MAX).await?;
    let file = csv_file(&format!("{}\n", Usage::CSV_HEAD), rows.items, |row| row.csv_line() + "\n").await?;
    Ok(csv_response(&req, "keystone", "usage", rows.next_cursor.as_deref(), file))
}

/// The cursor is an offset. Only the current day gains rows, and it comes last.
async fn read(pg: &Pg, user: &User, query: UsageQuery, default_limit: i64) -> Result<Page<Usage>, ApiError> {
    let UsageQuery { from, to, account, stream, by, cursor, limit } = query;
    let account = match account.as_deref() {
        None | Some("me") => Some(user.by.user),
        Some("all") => None,
        Some(id) => Some(
            UserId::parse(id).map_err(|_| Invalid { field: "account", rule: "must be me, all or an account's id" })?,
        ),
    };
    if !is_owner_or_admin(account, (user.by.user, user.identity.role)) {
        return Err(ApiError::Forbidden);
    }
    let days = days(from.as_deref(), to.as_deref(), crate::clock::now().date())?;
    let paging = PageQuery { cursor, limit };
    let limit = if limit.is_some() { paging.limit()? } else { default_limit };
    let offset: u64 = paging.after()?.unwrap_or(0);
    let selection = Selection { days, account, stream, by: by.unwrap_or_default() };
    let rows = usage::list(pg, &selection, offset, limit + 1).await.map_err(ApiError::of_report)?;
    Ok(page(rows, limit, |_| offset.saturating_add_signed(limit)))
}
