//! Limits on the memory and the work that large bodies take in this process, in total and for each sender.

use super::Limits;
use crate::shares::{Permit, Share, Shares};
use crate::{domain::captions::JSON_BYTES_MAX, error::ApiError};
use proto::{EdgeId, UserId};
use std::time::Duration;

const MIB: usize = 1024 * 1024;
/// Pictures, captions, and lists of cameras or people.
const ACCOUNT_BYTES_MAX: Share = Share { all: 64 * MIB, each: 4 * MIB };
/// The reports of edges.
const REPORT_BYTES_MAX: Share = Share { all: 32 * MIB, each: 8 * MIB };
/// The captions that edges read back.
const READ_BYTES_MAX: Share = Share { all: 8 * JSON_BYTES_MAX, each: 4 * JSON_BYTES_MAX };
/// Bodies that are being parsed or stored. Each takes up to about 30 MiB, a core and a database connection.
const TURNS_MAX: Share = Share { all: 2, each: 1 };
/// Requests that wait for memory. The server buffers up to about 700 KiB for each. One sender may queue a file for every language.
const WAITING_MAX: Share = Share { all: 64, each: proto::api::CAPTION_LANGUAGES_MAX };
/// What the smallest body counts as, which limits their number.
const CHARGE_BYTES_MIN: usize = 16 * 1024;
/// How long a request waits for memory, and again for a turn. Both together leave time for the work within
/// [`crate::routes::ANSWER_MAX`].
const QUEUE_TIMEOUT: Duration = Duration::from_secs(3);

/// Whose share a body takes. Each kind has limits of its own, so that neither accounts nor viewers can delay what edges report.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Sender {
    Account(UserId),
    Report(EdgeId),
    Read(EdgeId),
}

struct Lane {
    bytes: Shares<Sender>,
    waiting: Shares<Sender>,
    turns: Shares<Sender>,
}

impl Lane {
    fn new(bytes: Share) -> Self {
        Self { bytes: Shares::new(bytes), waiting: Shares::new(WAITING_MAX), turns: Shares::new(TURNS_MAX) }
    }

    async fn reserve(&self, sender: &Sender, bytes: usize) -> Option<Permit> {
        let charge = u32::try_from(bytes.max(CHARGE_BYTES_MIN)).ok()?;
        // A full queue must not keep out a sender that need not wait.
        if let Some(permit) = self.bytes.try_take(sender, charge) {
            return Some(permit);
        }
        let _place = self.waiting.try_take(sender, 1)?;
        self.bytes.take(sender, charge, QUEUE_TIMEOUT).await
    }
}

pub(super) struct UploadState {
    accounts: Lane,
    reports: Lane,
    reads: Lane,
}

impl Default for UploadState {
    fn default() -> Self {
        Self {
            accounts: Lane::new(ACCOUNT_BYTES_MAX),
            reports: Lane::new(REPORT_BYTES_MAX),
            reads: Lane::new(READ_BYTES_MAX),
        }
    }
}

impl Limits {
    /// Reserves the memory of a body before it is read.
    pub async fn reserve(&self, sender: &Sender, bytes: usize) -> Result<Permit, ApiError> {
        self.lane(sender).reserve(sender, bytes).await.ok_or_else(|| self.refuse_upload())
    }

    /// Waits for a turn to parse and store a body. Take it once the body is complete, so that a slow sender holds none.
    pub async fn turn(&self, sender: &Sender) -> Result<Permit, ApiError> {
        self.lane(sender).turns.take(sender, 1, QUEUE_TIMEOUT).await.ok_or_else(|| self.refuse_upload())
    }

    fn lane(&self, sender: &Sender) -> &Lane {
        match sender {
            Sender::Account(_) => &self.uploads.accounts,
            Sender::Report(_) => &self.uploads.reports,
            Sender::Read(_) => &self.uploads.reads,
        }
    }

    fn refuse_upload(&self) -> ApiError {
        self.metrics.api.limited.with_label_values(&["upload"]).inc();
        ApiError::TooManyUploads
    }
}
