//! The usage ledger against what clients have counted themselves.

mod all_only;
