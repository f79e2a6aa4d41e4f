//! A command's output: human-readable text, or the API's JSON response.

use super::read::pretty;
use crate::cli::ApiArgs;
use serde_json::Value;
use supervisor::say;

/// Whether a command prints its progress while it works.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Progress {
    Shown,
    Hidden,
}

impl Progress {
    pub(crate) const fn of(args: &ApiArgs) -> Self {
        if args.json { Self::Hidden } else { Self::Shown }
    }
}

/// The result of a command.
#[derive(Debug)]
pub(crate) struct CommandOutput {
    /// Printed to standard error, so that they do not reach a pipe.
    notes: Vec<String>,
    lines: Vec<String>,
    value: Value,
}

impl CommandOutput {
    pub(crate) const fn lines(lines: Vec<String>, value: Value) -> Self {
        Self { notes: Vec::new(), lines, value }
    }

    pub(crate) fn line(line: impl Into<String>, value: Value) -> Self {
        Self::lines(vec![line.into()], value)
    }

    pub(crate) fn with_note(mut self, note: impl Into<String>) -> Self {
        self.notes.push(note.into());
        self
    }

    pub(crate) fn print(self, json: bool) {
        if json {
            say::out(&pretty(&self.value));
        } else {
            self.notes.iter().for_each(|note| say::note(note));
            self.lines.iter().for_each(|line| say::out(line));
        }
    }
}
