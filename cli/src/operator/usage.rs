//! `keystone usage`.

use super::{
    client::ApiClient,
    read::{size, text},
    shown::CommandOutput,
    table::Table,
    users,
};
use crate::cli::UsageArgs;
use proto::api::Usage;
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
    let rows = client.list(&format!("/v1/usage?limit=200&{query}"), ROWS_MAX).await?;
    anyhow::ensure!(
        !rows.is_truncated,
        "there are more than {ROWS_MAX} rows; choose a shorter period, or --by account"
    );
    let lines = if args.csv { csv(&rows.items) } else { table(&rows.items) };
    CommandOutput::lines(lines, rows.json).print(args.api.json);
    Ok(ExitCode::SUCCESS)
}

fn csv(rows: &[Usage]) -> Vec<String> {
    std::iter::once(Usage::CSV_HEAD.to_owned()).chain(rows.iter().map(Usage::csv_line)).collect()
}

fn table(rows: &[Usage]) -> Vec<String> {
    let mut table = Table::new(&["day", "account", "stream", "kind", "region", "hours", "bytes"]);
    for row in rows {
        table.row(vec![
            text(&row.day),
            text(&row.account),
            text(&row.stream),
            text(&row.kind),
            text(&row.region),
            format!("{:.2}", row.seconds as f64 / 3_600.0),
            size(row.bytes),
        ]);
    }
    table.lines()
}
