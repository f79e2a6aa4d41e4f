//! Queues of rows for PostgreSQL, held as JSON in capped Redis streams.

use cluster::{Failure, claims::ports::StoreResult};
use kit::kv::{Cmd, Kv, Reply};
use proto::keys::QUEUE_MAX;
use serde::{Serialize, de::DeserializeOwned};

const BATCH: u32 = 500;

/// The command that adds a row.
pub fn add(queue: &str, row: &impl Serialize) -> Result<Cmd, serde_json::Error> {
    let json = serde_json::to_vec(row)?;
    let add = Cmd::on("XADD", queue).arg("MAXLEN").arg("~").num(QUEUE_MAX);
    Ok(add.arg("*").arg("p").arg(json))
}

/// Moves all queued rows into Postgres. A row may be stored twice.
pub async fn drain<T: DeserializeOwned, F>(kv: &Kv, queue: &str, store: impl Fn(Vec<T>) -> F) -> Result<(), Failure>
where
    F: Future<Output = StoreResult<()>>,
{
    if u64::try_from(kv.one(Cmd::on("XLEN", queue)).await?.int()?)? >= QUEUE_MAX {
        kit::truncation::Limit::QueuedRows.exceeded();
    }
    loop {
        let range = Cmd::on("XRANGE", queue).arg("-").arg("+").arg("COUNT").num(BATCH);
        let entries = kv.one(range).await?.list()?;
        if entries.is_empty() {
            return Ok(());
        }
        let mut rows = Vec::with_capacity(entries.len());
        let mut delete = Cmd::on("XDEL", queue);
        for entry in entries {
            let (id, row) = read(entry)?;
            delete = delete.arg(id);
            rows.extend(row);
        }
        store(rows).await?;
        kv.one(delete).await?;
    }
}

/// An entry's id, and its row if that can be parsed.
fn read<T: DeserializeOwned>(entry: Reply) -> Result<(String, Option<T>), Failure> {
    let mut parts = entry.list()?.into_iter();
    let id = parts.next().and_then(|id| id.text().map(str::to_owned)).ok_or("an entry without id")?;
    let fields = parts.next().unwrap_or(Reply::Nil).list()?;
    let row = fields.get(1).and_then(Reply::bytes).and_then(|json| serde_json::from_slice(json).ok());
    Ok((id, row))
}
