//! `keystone usage`.

use super::{
    client::ApiClient,
    read::size,
    shown::CommandOutput,
    table::Table,
    users,
    view::{View, field},
};
use crate::cli::UsageArgs;
use proto::api::Usage;
use serde_json::Value;
use std::process::ExitCode;
use supervisor::config::Config;

const ROWS_MAX: usize = 100_000;

/// `keystone usage`.
pub async fn usage(args: UsageArgs, config: Config) -> anyhow::Result<ExitCode> {
    let mut client = ApiClient::open(&args.api, &config).await?;
    let account = match args.account {
        Some(email) if email.contains('@') => Some(users::find(&mut client, &email).await?),
        id => id.or_else(|| args.all.then(|| "all".to_owned())),
    };
    let filters =
        [("from", args.from), ("to", args.to), ("account", account), ("stream", args.stream), ("by", Some(args.by))];
    let given = filters.into_iter().filter_map(|(name, value)| Some((name, value?)));
    let query = url::form_urlencoded::Serializer::new(String::new()).extend_pairs(given).finish();
    let (rows, more) = client.all(&format!("/v1/usage?limit=200&{query}"), ROWS_MAX).await?;
    anyhow::ensure!(!more, "there are more than {ROWS_MAX} rows; choose a shorter period, or --by account");
    let lines = if args.csv { csv(&rows)? } else { table(&rows) };
    CommandOutput::lines(lines, Value::Array(rows)).print(args.api.json);
    Ok(ExitCode::SUCCESS)
}

fn csv(rows: &[Value]) -> serde_json::Result<Vec<String>> {
    let lines = rows.iter().map(|row| serde_json::from_value::<Usage>(row.clone()).map(|row| row.csv_line()));
    std::iter::once(Ok(Usage::CSV_HEAD.to_owned())).chain(lines).collect()
}

fn table(rows: &[Value]) -> Vec<String> {
    let mut table = Table::new(&["day", "account", "stream", "kind", "region", "hours", "bytes"]);
    for row in View::<Usage>::each(rows) {
        let mut cells = vec![
            field!(row.day).text(),
            field!(row.account).text(),
            field!(row.stream).text(),
            field!(row.kind).text(),
            field!(row.region).text(),
        ];
        cells.push(format!("{:.2}", field!(row.seconds).get().unwrap_or(0) as f64 / 3_600.0));
        cells.push(size(field!(row.bytes).get().unwrap_or(0)));
        table.row(cells);
    }
    table.lines()
}
