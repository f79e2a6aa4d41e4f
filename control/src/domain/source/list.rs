//! Reads a list of cameras: CSV, as spreadsheets save it.

use super::{address, pinned, zone};
use crate::domain::{metadata, recordings::check_retention, stream::title};
use cluster::Invalid;
use proto::{
    api::{CreateStream, PutRetention, SourceMode},
    internal::SourceAddress,
    stream::Visibility,
    wire::text,
};
use std::collections::HashMap;

pub const BYTES_MAX: usize = 1024 * 1024;
const ROWS_MAX: usize = 1_000;
/// As many as a spreadsheet has. Empty cells at the end of a row do not count.
const COLUMNS_MAX: usize = 16_384;
const INVALID_RETENTION: Invalid = Invalid { field: "retention_days", rule: "must be a number from 1 to 36500" };
const DELIMITERS: [u8; 4] = *b",;\t|";

/// The headers of each column, as [`keyword`]s. If a file has several of them, the first here wins.
const COLUMNS: [(&str, &[&str]); 11] = [
    ("name", &["title", "cameraname", "camera", "kameraname", "kamera", "titel"]),
    ("url", &["rtspurl", "streamurl", "cameraurl", "uri", "rtsp", "source", "address", "adresse"]),
    ("user", &["username", "login", "benutzer", "benutzername"]),
    ("password", &["passwort", "kennwort"]),
    ("fingerprint", &[]),
    ("zone", &[]),
    ("mode", &[]),
    ("visibility", &[]),
    ("record", &["recording"]),
    ("retentiondays", &["retention", "aufbewahrung"]),
    ("description", &["beschreibung"]),
];

/// Why a file cannot be read at all.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum ListError {
    #[error(transparent)]
    Text(#[from] text::Error),
    #[error("the file needs a header row with the columns `name` and `url`")]
    NoHeader,
    #[error("the header has the column `{0}` twice")]
    DuplicateColumn(&'static str),
    #[error("the file lists no cameras")]
    Empty,
    #[error("the file lists more than {ROWS_MAX} cameras")]
    TooLong,
    #[error("the header has more than {COLUMNS_MAX} columns")]
    TooWide,
}

#[derive(Debug)]
pub struct List {
    pub rows: Vec<Row>,
    pub ignored_columns: Vec<String>,
}

impl List {
    /// Gives this limit to the cameras whose row has none.
    pub fn default_retention(&mut self, days: u32) -> Result<(), Invalid> {
        let limits = retention(days)?;
        for camera in self.rows.iter_mut().filter_map(|row| row.camera.as_mut().ok()) {
            camera.stream.retention.get_or_insert(limits);
        }
        Ok(())
    }
}

#[derive(Debug)]
pub struct Row {
    pub line: u64,
    pub title: String,
    pub camera: Result<Camera, String>,
}

#[derive(Debug)]
pub struct Camera {
    pub stream: CreateStream,
    pub address: SourceAddress,
    pub server: String,
    pub mode: SourceMode,
    pub zone: Option<String>,
}

impl Camera {
    /// What makes two cameras the same. Networks in different zones may use the same addresses.
    pub fn identity(&self) -> (String, Option<String>) {
        (self.address.url.clone(), self.zone.clone())
    }
}

pub fn parse(bytes: &[u8]) -> Result<List, ListError> {
    let text = text::decode(bytes)?.replace("\r\n", "\n").replace('\r', "\n");
    let is_header = |cells: &[String]| {
        let keywords = keywords(cells);
        COLUMNS.iter().take(2).all(|column| position(&keywords, column).is_some())
    };
    let table = DELIMITERS.into_iter().find_map(|delimiter| {
        let mut records = records(&text, delimiter);
        Some((records.find(|(_, cells)| is_header(cells))?.1, records))
    });
    let (header, records) = table.ok_or(ListError::NoHeader)?;
    if header.len() > COLUMNS_MAX {
        return Err(ListError::TooWide);
    }
    let keywords = keywords(&header);
    let mut columns = HashMap::new();
    for (name, at) in COLUMNS.iter().filter_map(|column| Some((column.0, position(&keywords, column)?))) {
        if keywords[at + 1..].contains(&keywords[at]) {
            return Err(ListError::DuplicateColumn(name));
        }
        columns.insert(name, at);
    }
    let mut rows = Vec::new();
    let mut lines = HashMap::new();
    for (line, cells) in records.filter(|(_, cells)| *cells != header).take(ROWS_MAX + 1) {
        let cell = |name: &str| columns.get(name).and_then(|at| cells.get(*at)).map_or("", String::as_str);
        let camera = if cells.iter().any(|cell| cell.lines().skip(1).any(|line| line.contains("://"))) {
            Err("a quotation mark is not closed".to_owned())
        } else if cells.len() > header.len() {
            Err("it has more cells than the header; put quotation marks around a value with the separator".to_owned())
        } else {
            camera(cell).map_err(|Invalid { field, rule }| format!("{field} {rule}"))
        };
        let camera = camera.and_then(|camera| match *lines.entry(camera.identity()).or_insert(line) {
            first if first == line => Ok(camera),
            first => Err(format!("url is the same as in line {first}")),
        });
        rows.push(Row { line, title: name(cell("name")).unwrap_or_default(), camera });
    }
    let ignored = header
        .into_iter()
        .enumerate()
        .filter(|(at, name)| !name.is_empty() && !columns.values().any(|used| used == at));
    match rows.len() {
        0 => Err(ListError::Empty),
        1..=ROWS_MAX => Ok(List { rows, ignored_columns: ignored.map(|(_, name)| name).collect() }),
        _ => Err(ListError::TooLong),
    }
}

/// The rows that are not empty, with their line numbers, and without empty cells at their end. A row that is too wide is cut off one cell
/// after the limit.
fn records(text: &str, delimiter: u8) -> impl Iterator<Item = (u64, Vec<String>)> {
    let mut reader =
        csv::ReaderBuilder::new().has_headers(false).flexible(true).delimiter(delimiter).from_reader(text.as_bytes());
    // The reader's own iterators copy the buffers of the widest row so far for every row.
    let mut record = csv::StringRecord::new();
    // A flexible reader of valid UTF-8 in memory has no errors.
    std::iter::from_fn(move || reader.read_record(&mut record).ok()?.then(|| row(text, &record))).flatten()
}

fn row(text: &str, record: &csv::StringRecord) -> Option<(u64, Vec<String>)> {
    let width = record.len() - record.iter().rev().position(|cell| !cell.trim().is_empty())?;
    let cells = record.iter().take(width.min(COLUMNS_MAX + 1)).map(|cell| cell.trim().to_owned()).collect();
    // A record's position is before the blank lines above it.
    let position = record.position()?;
    let blank = text.get(usize::try_from(position.byte()).ok()?..)?.bytes().take_while(|byte| *byte == b'\n').count();
    Some((position.line() + blank as u64, cells))
}

fn keywords(cells: &[String]) -> Vec<String> {
    cells.iter().map(|cell| keyword(cell)).collect()
}

fn keyword(text: &str) -> String {
    text.chars().filter(|letter| letter.is_alphanumeric()).flat_map(char::to_lowercase).collect()
}

fn position(keywords: &[String], (name, aliases): &(&str, &[&str])) -> Option<usize> {
    std::iter::once(name).chain(*aliases).find_map(|name| keywords.iter().position(|keyword| keyword == name))
}

/// Viewers see the name, so a misplaced address and its password must not become one.
fn name(text: &str) -> Result<String, Invalid> {
    if text.contains("://") {
        return Err(Invalid { field: "name", rule: "must not be an address" });
    }
    title(&text.split_whitespace().collect::<Vec<_>>().join(" "))
        .map_err(|invalid| Invalid { field: "name", ..invalid })
}

fn retention(days: u32) -> Result<PutRetention, Invalid> {
    let limits = PutRetention { days: Some(days), max_bytes: None };
    check_retention(limits).map(|()| limits).map_err(|_| INVALID_RETENTION)
}

fn camera<'a>(cell: impl Fn(&str) -> &'a str) -> Result<Camera, Invalid> {
    let invalid = |field, rule| Err(Invalid { field, rule });
    let title = name(cell("name"))?;
    let (mut address, server) = address(cell("url"))?;
    match (cell("user"), cell("password")) {
        ("", "") => {}
        ("", _) => return invalid("password", "needs a user"),
        _ if !address.logins.is_empty() => return invalid("user", "is also in the url; remove one of them"),
        (user, password) => address.logins.push((user.to_owned(), password.to_owned())),
    }
    let visibility = match keyword(cell("visibility")).as_str() {
        "" | "private" => Visibility::Private,
        "unlisted" => Visibility::Unlisted,
        "public" => Visibility::Public,
        _ => return invalid("visibility", "must be private, unlisted or public"),
    };
    let record = match cell("record").to_lowercase().as_str() {
        "yes" | "y" | "true" | "on" | "1" | "x" | "ja" | "wahr" => true,
        "" | "no" | "n" | "false" | "off" | "0" | "-" | "nein" | "falsch" => false,
        _ => return invalid("record", "must be yes or no"),
    };
    let mode = match keyword(cell("mode")).as_str() {
        "" | "always" => SourceMode::Always,
        "ondemand" => SourceMode::OnDemand,
        _ => return invalid("mode", "must be always or on_demand"),
    };
    let description = Some(metadata::description(cell("description"))?);
    let retention = match cell("retentiondays") {
        "" => None,
        days => Some(retention(days.parse().map_err(|_| INVALID_RETENTION)?)?),
    };
    let stream = CreateStream { title, retention, description, visibility, record, ..CreateStream::default() };
    Ok(Camera { stream, address: pinned(address, cell("fingerprint"))?, server, mode, zone: zone(Some(cell("zone")))? })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spreadsheets_give_the_same_camera() {
        let plain = "name,url,record\n\"Tür, north\",rtsp://u:p%41@192.0.2.1/1,yes\n";
        let german = "\u{feff}sep=;\r\nCameras, 2026;;\r\n;;\r\n;RECORD;Address; RTSP URL ;Camera Name\r\n\r\n;WAHR;Main St;rtsp://u:p%41@192.0.2.1/1 ;Tür, north;\r\n;;;\r\n";
        let tabs = "\u{feff}Name\tURL\tUser\tPassword\tRecord\rTür, north\trtsp://192.0.2.1/1\tu\tp%41\tx";
        for (bytes, line) in [
            (plain.as_bytes().to_vec(), 2),
            (encoding_rs::WINDOWS_1252.encode(plain).0.into_owned(), 2),
            (german.as_bytes().to_vec(), 6),
            (tabs.encode_utf16().flat_map(u16::to_le_bytes).collect(), 2),
        ] {
            let [row] = <[Row; 1]>::try_from(parse(&bytes).unwrap().rows).unwrap();
            let Camera { stream, address, .. } = row.camera.unwrap();
            assert_eq!(
                (row.line, &*stream.title, stream.record, stream.visibility),
                (line, "Tür, north", true, Visibility::Private)
            );
            assert_eq!(
                (&*address.url, address.logins.last().unwrap()),
                ("rtsp://192.0.2.1/1", &("u".to_owned(), "p%41".to_owned()))
            );
        }
        assert_eq!(parse(german.as_bytes()).unwrap().ignored_columns, ["Address"]);
    }

    #[test]
    fn each_bad_row_is_named_without_its_password() {
        let lines = [
            ("a,rtsp://u:secret@a.example/1", None),
            (",rtsp://a.example/2", Some("name must have")),
            ("b,192.0.2.1", Some("url must be an address")),
            ("c,rtsp://a.example/3,maybe", Some("record must be")),
            ("d,rtsp://a.example/1", Some("url is the same as in line 2")),
            ("e,rtsp://u:sec,ret@a.example/4,no", Some("it has more cells")),
            ("rtsp://u:secret@a.example/5,f", Some("name must not be an address")),
            ("\"g,rtsp://u:secret@a.example/6\nh,rtsp://a.example/7", Some("a quotation mark")),
        ];
        let rows =
            parse(format!("name,url,record\n{}", lines.map(|(line, _)| line).join("\n")).as_bytes()).unwrap().rows;
        assert_eq!(rows.len(), lines.len());
        assert!(!format!("{rows:?}").contains("secret"));
        for (row, (_, expected)) in rows.iter().zip(lines) {
            assert_eq!(row.camera.as_ref().err().map(|error| &error[..expected.unwrap().len()]), expected);
        }
    }

    #[test]
    fn other_files_are_refused() {
        let long = format!("name,url\n{}", "a,b\n".repeat(ROWS_MAX + 1));
        for (text, error) in [
            ("", ListError::NoHeader),
            ("a,rtsp://a.example/1", ListError::NoHeader),
            ("PK\x03\x04", ListError::Text(text::Error::Document)),
            ("name,url\n,\n", ListError::Empty),
            ("name,url,URL\na,b,c", ListError::DuplicateColumn("url")),
            (&long, ListError::TooLong),
        ] {
            assert_eq!(parse(text.as_bytes()).unwrap_err(), error);
        }
    }
}
