//! The only place that prints. Tables and JSON lines go to standard output, everything else to standard error.

use std::io::{IsTerminal as _, Write as _};

/// Moves the cursor to the start of the line and clears it.
const CLEAR_LINE: &str = "\r\x1b[K";

/// Prints a line to standard output.
pub fn out(line: &str) {
    write(line);
}

/// The same. Returns false if the reader has closed it, as with `| head`.
pub fn write(line: &str) -> bool {
    writeln!(std::io::stdout(), "{line}").is_ok()
}

/// Prints a line that the next one overwrites. Prints nothing and returns false unless standard output is a terminal.
pub fn status(line: &str) -> bool {
    let mut out = std::io::stdout();
    // If the terminal has closed, SIGHUP ends the program.
    out.is_terminal() && write!(out, "{CLEAR_LINE}{line}").and_then(|()| out.flush()).is_ok()
}

/// Prints progress or an error to standard error.
pub fn note(line: &str) {
    let clear = if std::io::stderr().is_terminal() { CLEAR_LINE } else { "" };
    #[expect(clippy::print_stderr, reason = "progress does not belong into a pipe")]
    {
        eprintln!("{clear}{line}");
    }
}

/// Prints a prompt, without a newline.
pub fn ask(question: &str) {
    #[expect(clippy::print_stderr, reason = "a question does not belong into a pipe")]
    {
        eprint!("{question}");
    }
}
