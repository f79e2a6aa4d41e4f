//! Finds the FFmpeg commands with which the README and the manual tell people to publish.

use super::EdgeAddress;
use anyhow::Context as _;
use proto::session::Protocol;
use std::{fs, io, path::Path};

/// What the clip is called in the folder where a command runs.
pub(crate) const INPUT: &str = "in.mp4";

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Command {
    pub(crate) name: String,
    pub(crate) file: String,
    pub(crate) protocol: Protocol,
    pub(crate) line: String,
}

impl Command {
    pub(crate) fn makes_b_frames(&self) -> bool {
        self.line.contains("libx264")
            && !["-bf 0", "zerolatency", "baseline", "ultrafast"].iter().any(|option| self.line.contains(option))
    }
}

pub(crate) fn find(root: &Path) -> io::Result<Vec<Command>> {
    let mut files = vec!["README.md".to_owned()];
    for entry in fs::read_dir(root.join("docs"))? {
        files.push(format!("docs/{}", entry?.file_name().display()));
    }
    files.retain(|file| file.ends_with(".md"));
    files.sort();
    let mut commands = Vec::new();
    for file in files {
        commands.extend(parse(&file, &fs::read_to_string(root.join(&file))?));
    }
    Ok(commands)
}

fn parse(file: &str, markdown: &str) -> Vec<Command> {
    let page = file.trim_start_matches("docs/").trim_end_matches(".md").to_lowercase();
    let formats = [
        ("-f flv", Protocol::Rtmp, "rtmp"),
        ("-f mpegts", Protocol::Srt, "srt"),
        ("-f whip", Protocol::Webrtc, "whip"),
    ];
    let mut commands = Vec::<Command>::new();
    for line in markdown.replace("\\\n", " ").split(['\n', '`']).map(str::trim) {
        let Some(&(_, protocol, label)) = formats.iter().find(|(format, ..)| line.contains(format)) else { continue };
        if line.starts_with("ffmpeg ") && line.contains("://") {
            let name = match commands.iter().filter(|command| command.protocol == protocol).count() {
                0 => format!("docs-{page}-{label}"),
                earlier => format!("docs-{page}-{label}-{}", earlier + 1),
            };
            commands.push(Command { name, file: file.to_owned(), protocol, line: line.to_owned() });
        }
    }
    commands
}

/// FFmpeg's arguments, with the placeholders filled in and the clip in place of files and test sources.
/// Every URL is pointed at `edge`, whatever host the page names.
pub(crate) fn arguments(line: &str, edge: &EdgeAddress, stream: &str, key: &str) -> anyhow::Result<Vec<String>> {
    let fill = |text: &str| -> String {
        let in_name = |c: char| c.is_ascii_alphanumeric() || c == '_' || c == '$';
        let part = |part: &str| {
            let (name, separator) = part.split_at(part.trim_end_matches(|c| !in_name(c)).len());
            match name.trim_start_matches('$') {
                "STREAM" | "ID" => format!("{stream}{separator}"),
                "STREAM_KEY" | "KEY" | "TOKEN" => format!("{key}{separator}"),
                _ => part.to_owned(),
            }
        };
        text.split_inclusive(|c| !in_name(c)).map(part).collect()
    };
    let parts: Vec<_> = line.split_whitespace().map(|part| part.trim_matches(['"', '\''])).collect();
    let argument = |pair: &[&str]| match (pair[0], pair[1].split_once("://")) {
        ("-i", _) if pair[1].starts_with("testsrc") => Ok(format!("movie={INPUT}")),
        ("-i", _) if pair[1].starts_with("sine") => Ok(format!("amovie={INPUT}")),
        ("-i", _) => Ok(INPUT.to_owned()),
        (_, Some((scheme, rest))) => {
            let path = fill(&rest[rest.find(['/', '?']).context("a URL without a path")?..]);
            match scheme {
                "rtmp" => Ok(format!("rtmp://{}{path}", edge.rtmp)),
                "srt" => Ok(format!("srt://{}{path}", edge.srt)),
                "http" | "https" => Ok(format!("{}{path}", edge.http)),
                _ => anyhow::bail!("the test cluster has no {scheme} listener"),
            }
        }
        (_, None) => Ok(fill(pair[1])),
    };
    parts.windows(2).map(argument).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn filled(command: &Command) -> String {
        let edge = EdgeAddress { http: "http://edge:1".into(), rtmp: "edge:2".into(), srt: "edge:3".into() };
        arguments(&command.line, &edge, "cam", "sk_ID").unwrap().join(" ")
    }

    #[test]
    fn commands_in_blocks_and_tables_keep_their_options() {
        let markdown = "```sh\nffmpeg -f lavfi -i testsrc2=rate=30 -c:v libx264 \\\n  -f flv \"rtmp://127.0.0.1/live/$STREAM?token=$STREAM_KEY\"\n```\n\
                        | SRT | `ffmpeg -i FILE -c copy -f mpegts 'srt://HOST:10080?streamid=%23!::r=live/ID,token=KEY'` |";
        let [rtmp, srt] = &parse("docs/index.md", markdown)[..] else { panic!("two commands expected") };
        assert_eq!(filled(rtmp), "-f lavfi -i movie=in.mp4 -c:v libx264 -f flv rtmp://edge:2/live/cam?token=sk_ID");
        assert_eq!(filled(srt), "-i in.mp4 -c copy -f mpegts srt://edge:3?streamid=%23!::r=live/cam,token=sk_ID");
        assert_eq!((rtmp.name.as_str(), rtmp.makes_b_frames(), srt.makes_b_frames()), ("docs-index-rtmp", true, false));
    }

    #[test]
    fn every_command_of_the_manual_can_be_filled_in() {
        let commands = find(&Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")).unwrap();
        for protocol in [Protocol::Rtmp, Protocol::Srt, Protocol::Webrtc] {
            assert!(commands.iter().any(|command| command.protocol == protocol), "{protocol:?}");
        }
        for line in commands.iter().map(filled) {
            assert!(line.contains("://edge:") && line.contains("sk_ID") && !line.contains('$'), "{line}");
        }
    }
}
