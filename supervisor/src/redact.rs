//! Keeps a child's secret out of a shared log. SRS logs the URL of a failed hook, which ends with the node's secret, at every log level.

use std::io::{self, BufRead as _, BufReader, PipeWriter, Read, Write};

/// A longer line is copied in pieces.
const LINE_BYTES_MAX: u64 = 64 * 1024;

/// Returns a pipe whose lines reach `log` without `secret`, until all its writers are closed.
pub(crate) fn pipe(secret: String, log: impl Write + Send + 'static) -> io::Result<PipeWriter> {
    let (reader, writer) = io::pipe()?;
    std::thread::Builder::new().name("redact".to_owned()).spawn(move || copy(reader, &secret, log))?;
    Ok(writer)
}

fn copy(output: impl Read, secret: &str, mut log: impl Write) -> io::Result<()> {
    let mut output = BufReader::new(output);
    let mut line = Vec::new();
    while output.by_ref().take(LINE_BYTES_MAX).read_until(b'\n', &mut line)? > 0 {
        // Keep reading if the log fails, or the child would get SIGPIPE.
        log.write_all(String::from_utf8_lossy(&line).replace(secret, "REDACTED").as_bytes()).ok();
        line.clear();
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secret_is_replaced_even_if_it_arrives_in_two_writes() {
        let output = b"on_play /node-0/hun".chain(&b"ter2, url=/hunter2\n\xff\nlast"[..]);
        let mut log = Vec::new();
        copy(output, "hunter2", &mut log).unwrap();
        assert_eq!(String::from_utf8(log).unwrap(), "on_play /node-0/REDACTED, url=/REDACTED\n\u{fffd}\nlast");
    }
}
