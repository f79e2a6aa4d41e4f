//! The only place that prints. Tables and JSON lines go to standard output, everything else to standard error.

use std::io::{IsTerminal as _, Write as _};

/// Goes to the begin of a terminal's line and clears it.
const ANEW: &str = "\r\x1b[K";

/// One line for the reader of standard output.
pub fn out(line: &str) {
    write(line);
}

/// The same. False: nobody reads it any more, as after `| head`.
pub fn write(line: &str) -> bool {
    writeln!(std::io::stdout(), "{line}").is_ok()
}

/// A line that the next one replaces, where standard output is a terminal. False: it is none, and nothing was printed.
pub fn status(line: &str) -> bool {
    let mut out = std::io::stdout();
    // A terminal that is gone ends the program by its signal.
    out.is_terminal() && write!(out, "{ANEW}{line}").and_then(|()| out.flush()).is_ok()
}

/// One line beside the output: progress, or what went wrong.
pub fn note(line: &str) {
    let anew = if std::io::stderr().is_terminal() { ANEW } else { "" };
    #[expect(clippy::print_stderr, reason = "progress does not belong into a pipe")]
    {
        eprintln!("{anew}{line}");
    }
}

/// A question whose answer is typed behind it.
pub fn ask(question: &str) {
    #[expect(clippy::print_stderr, reason = "a question does not belong into a pipe")]
    {
        eprint!("{question}");
    }
}
