//! Tells PostgreSQL's refusals from the errors that callers expect, and records them.

use proto::internal::Store;
use tokio_postgres::Error;

/// Starts of SQLSTATEs that are no fault of the installation: a failed connection, a duplicate, a row that was deleted meanwhile, the rest
/// of a failed transaction, a conflict, a cancellation or shutdown, and a node that has its share of the streams.
const EXPECTED: [&str; 7] = ["08", "23505", "23503", "25P02", "40", "57", "KS001"];
/// Classes whose messages name only objects and limits. Others may quote a parameter.
const QUOTABLE: [&str; 7] = ["21", "25", "28", "3D", "42", "53", "55"];

/// `operation` is a statement, whose values are parameters.
pub(in crate::store::pg) fn record(operation: &str, error: &Error) {
    let Some(error) = error.as_db_error() else { return };
    let code = error.code().code();
    let is_among = |starts: &[&str]| starts.iter().any(|start| code.starts_with(start));
    if is_among(&EXPECTED) {
        return;
    }
    let message = if is_among(&QUOTABLE) { error.message() } else { error.constraint().unwrap_or_default() };
    kit::refusals::record(Store::Postgres, operation, &format!("SQLSTATE {code} {message}"));
}
