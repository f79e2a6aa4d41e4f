//! `EDGE_RATE_LIMIT` and `EDGE_VIEWER_RATE_LIMIT`.

use std::str::FromStr;

/// How many requests of one kind an address may make.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RateLimit {
    /// As many as it likes.
    Off,
    On {
        /// The sustained rate; at least 1.
        per_second: u32,
        /// At once; at least 1.
        burst: u32,
    },
}

impl Default for RateLimit {
    fn default() -> Self {
        Self::On { per_second: 50, burst: 200 }
    }
}

impl FromStr for RateLimit {
    type Err = &'static str;
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        const WHY: &str = "must be `off` or {per second}:{burst}, e.g. 50:200";
        if text == "off" {
            return Ok(Self::Off);
        }
        let (per_second, burst) = text.split_once(':').ok_or(WHY)?;
        match (per_second.parse(), burst.parse()) {
            (Ok(per_second @ 1..=1_000_000), Ok(burst @ 1..=1_000_000)) => Ok(Self::On { per_second, burst }),
            _ => Err(WHY),
        }
    }
}

impl RateLimit {
    /// The viewers' default, which admits a company behind one address.
    pub(crate) const VIEWERS: Self = Self::On { per_second: 500, burst: 10_000 };
}
