//! Turns a refusal into the reject reason that an SRT caller gets. docs/srt.md has the same table; a test compares them.

use crate::error::ApiError;
use proto::wire::srt::reject;

/// The reason a caller is given for a refusal.
pub(super) fn reason(error: &ApiError) -> u32 {
    match error.row().code {
        "token-missing" | "token-invalid" => reject::UNAUTHORIZED,
        "token-scope" | "session-refused" | "quota-exceeded" | "callback-refused" => reject::FORBIDDEN,
        "stream-not-found" | "stream-not-live" | "session-not-found" | "route-not-found" => reject::NOT_FOUND,
        "stream-busy" => reject::CONFLICT,
        "rate-limited" | "edge-full" | "stream-full" => reject::OVERLOAD,
        "node-unavailable" | "media-late" | "edge-leaving" | "dependency-unavailable" => reject::DOWN,
        "upstream-refused" => reject::GATEWAY,
        "bad-request" => reject::BAD_REQUEST,
        // None of the others comes from a grant.
        _ => reject::INTERNAL,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn the_documented_reasons_are_the_ones_in_code() {
        let docs = include_str!("../../../../docs/srt.md");
        let documented: BTreeSet<(String, u32)> = docs
            .lines()
            .filter_map(|line| {
                let mut cells = line.strip_prefix("| `")?.split('|').map(str::trim);
                Some((cells.next()?.trim_end_matches('`').to_owned(), cells.next()?.parse().ok()?))
            })
            .collect();
        let coded: BTreeSet<(String, u32)> = ApiError::all()
            .iter()
            .map(|error| (error.row().code.to_owned(), reason(error)))
            .filter(|(_, reason)| *reason != reject::INTERNAL)
            .chain([("internal".to_owned(), reject::INTERNAL)])
            .collect();
        assert_eq!(documented, coded);
    }
}
