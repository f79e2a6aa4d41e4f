//! Generated history for a stream: one recording per hour, each a loop of a short real one.
//!
//! A year has 16 million segments, so the database gets every recording, but the store only the hours that a test asks for.

use anyhow::{Context as _, ensure};
use std::{
    collections::HashMap,
    fs,
    path::{Path, PathBuf},
};

const HOUR_MS: u64 = 3_600_000;
/// As many as an edge writes into one partial playlist.
const PART_SEGMENTS: usize = 128;

/// A segment of the template.
#[derive(Debug)]
struct Segment {
    name: String,
    duration_ms: u64,
    /// Its details, between the date and the id of its partial playlist.
    details: String,
    sample_index: String,
    data: Vec<u8>,
}

#[derive(Debug)]
pub struct History {
    folder: PathBuf,
    stream: String,
    /// The first 24 digits of every id. The hour follows.
    id_prefix: String,
    from_ms: u64,
    hours: u64,
    segments: Vec<Segment>,
    inits: Vec<(String, Vec<u8>)>,
}

impl History {
    /// `template` is the folder of a complete recording, which may be deleted afterwards.
    pub fn new(store: &Path, template: &Path, stream: &str, until_ms: u64, hours: u64) -> anyhow::Result<Self> {
        let mut parts = String::new();
        for part in fs::read_dir(template.join("parts"))? {
            parts += &fs::read_to_string(part?.path())?;
        }
        let index = fs::read_to_string(template.join("index.m3u8"))?;
        let mut tags = HashMap::new();
        let mut segments = Vec::new();
        let mut inits = Vec::new();
        for line in index.lines() {
            if let Some(init) = line.strip_prefix("#EXT-X-MAP:URI=").map(|uri| uri.trim_matches('"')) {
                inits.push((init.to_owned(), fs::read(template.join(init))?));
            } else if line.starts_with('#') {
                tags.extend(line.split_once(':'));
            } else {
                let tag = |name: &str| tags.get(name).with_context(|| format!("{line} has no {name}"));
                let samples = format!("#KEYSTONE-SAMPLES:{line}");
                segments.push(Segment {
                    name: line.to_owned(),
                    duration_ms: tag("#EXTINF")?.replace(['.', ','], "").parse()?,
                    details: Vec::from_iter(tag("#KEYSTONE-SEGMENT")?.split(',').skip(1).take(3)).join(","),
                    sample_index: parts.split_inclusive('\n').filter(|line| line.starts_with(&samples)).collect(),
                    data: fs::read(template.join(line))?,
                });
            }
        }
        ensure!(segments.iter().any(|segment| segment.duration_ms > 0), "the template has no media");
        let id_prefix = format!("{:.24}", proto::secret::sha256_hex(format!("{stream}/{until_ms}").as_bytes()));
        let from_ms = until_ms - hours * HOUR_MS;
        Ok(Self { folder: store.join(stream), stream: stream.to_owned(), id_prefix, from_ms, hours, segments, inits })
    }

    /// The statement that inserts all recordings.
    pub fn sql(&self) -> String {
        let Self { stream, id_prefix, from_ms, hours, .. } = self;
        let bytes: usize = self.hour().map(|(_, segment)| segment.data.len()).sum();
        format!(
            "WITH added AS (
                 INSERT INTO recordings (id, next, stream_id, title, started_at, stopped_at, finished_at, duration_ms, bytes)
                 SELECT ('{id_prefix}' || lpad(to_hex(hour), 8, '0'))::uuid,
                     CASE WHEN hour + 1 < {hours} THEN ('{id_prefix}' || lpad(to_hex(hour + 1), 8, '0'))::uuid END,
                     '{stream}', 'History', ended - interval '1 hour', ended, ended, {HOUR_MS}, {bytes}
                 FROM generate_series(0::int8, {hours} - 1) AS hour, ms_to_time({from_ms} + (hour + 1) * {HOUR_MS}) AS ended
                 RETURNING id, started_at, stopped_at
             )
             INSERT INTO recording_spans SELECT id, time_to_ms(started_at), time_to_ms(stopped_at) FROM added;"
        )
    }

    /// The segments of any hour, with their offsets.
    fn hour(&self) -> impl Iterator<Item = (u64, &Segment)> {
        let looped = self.segments.iter().cycle();
        let placed = looped.scan(0, |end, segment| Some((std::mem::replace(end, *end + segment.duration_ms), segment)));
        placed.take_while(|(offset, _)| *offset < HOUR_MS)
    }

    /// Writes the files of the recording at this time, unless they exist.
    pub fn write_hour(&self, at_ms: u64) -> anyhow::Result<()> {
        let hour = at_ms.checked_sub(self.from_ms).map(|ms| ms / HOUR_MS).filter(|hour| *hour < self.hours);
        let hour = hour.context("the time is outside the history")?;
        let folder = self.folder.join(format!("{}{hour:08x}", self.id_prefix));
        if folder.exists() {
            return Ok(());
        }
        fs::create_dir_all(folder.join("parts"))?;
        self.inits.iter().try_for_each(|(name, data)| fs::write(folder.join(name), data))?;
        let mut index = "#EXTM3U\n".to_owned();
        let mut parts = Vec::<String>::new();
        let mut originals = Vec::new();
        for (number, (offset, segment)) in self.hour().enumerate() {
            let checksums = segment.name.splitn(3, '-').last().unwrap_or_default();
            let name = format!("0-{}-{checksums}", hour * HOUR_MS + number as u64);
            if let Some(original) = originals.get(number % self.segments.len()) {
                fs::hard_link(original, folder.join(&name))?;
            } else {
                fs::write(folder.join(&name), &segment.data)?;
                originals.push(folder.join(&name));
            }
            if number.is_multiple_of(self.segments.len()) {
                index += "#EXT-X-DISCONTINUITY\n";
            }
            let date = self.from_ms + hour * HOUR_MS + offset;
            let part = number / PART_SEGMENTS;
            index += &format!("#KEYSTONE-SEGMENT:{date},{},{hour:08x}{part:08x}\n", segment.details);
            index += &format!("#EXTINF:{}.{:03},\n{name}\n", segment.duration_ms / 1_000, segment.duration_ms % 1_000);
            parts.resize(part + 1, String::new());
            parts[part] += &segment.sample_index.replace(&segment.name, &name);
        }
        for (part, text) in parts.iter().enumerate() {
            fs::write(folder.join(format!("parts/{hour:08x}{part:08x}.m3u8")), text)?;
        }
        Ok(fs::write(folder.join("index.m3u8"), index + "#EXT-X-ENDLIST\n")?)
    }

    pub fn write_all(&self) -> anyhow::Result<()> {
        (0..self.hours).try_for_each(|hour| self.write_hour(self.from_ms + hour * HOUR_MS))
    }
}
