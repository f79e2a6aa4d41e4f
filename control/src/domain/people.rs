//! Parses a list of people to invite: a table with a header, rows without one, or recipients from a mail program.

use super::{
    account::{Email, display_name},
    text::is_invisible,
};

pub const BYTES_MAX: usize = 1024 * 1024;
const PEOPLE_MAX: usize = 1_000;
/// A title or Excel's `sep=` line may precede the header.
const HEADER_SEARCH_ROWS: usize = 5;
const DELIMITERS: [char; 3] = ['\t', ';', ','];

/// The headings of each column as [`keyword`]s, best first.
const EMAIL: &[&str] = &[
    "email",
    "emailaddress",
    "mail",
    "emailadresse",
    "mailadresse",
    "adresseemail",
    "courriel",
    "correoelectrónico",
    "primaryemail",
    "workemail",
    "primarysmtpaddress",
    "email1value",
    "userprincipalname",
];
const FULL_NAME: &[&str] = &["displayname", "fullname", "anzeigename"];
const FIRST_NAME: &[&str] = &["firstname", "givenname", "vorname", "prénom", "voornaam"];
const LAST_NAME: &[&str] =
    &["lastname", "surname", "familyname", "nachname", "apellidos", "apellido", "cognome", "sobrenome", "achternaam"];
/// Ambiguous headings. Such a column holds whichever part of the name has no column of its own.
const NAME: &[&str] = &["name", "nom", "nombre", "nome", "naam"];

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum ListError {
    #[error(transparent)]
    Text(#[from] proto::wire::text::Error),
    #[error("the list has no people; write one on each line, like Ann Lee <ann@example.com>")]
    Empty,
    #[error("a list may have {PEOPLE_MAX} people; split it")]
    TooLong,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum RowError {
    #[error("it has no valid email address; in a header, call that column `email`")]
    Email,
    #[error("the name must have at most 80 characters, and no control characters")]
    Name,
    #[error("a quotation mark is not closed")]
    Quote,
    #[error(
        "it is unclear which part is the name; write Ann Lee <ann@example.com>, or add a header with `name` and `email`"
    )]
    Ambiguous,
}

#[derive(Debug)]
pub struct Person {
    pub email: Email,
    pub name: String,
}

#[derive(Debug)]
pub struct Row {
    pub line: u64,
    pub person: Result<Person, RowError>,
}

pub fn parse(bytes: &[u8]) -> Result<Vec<Row>, ListError> {
    let text = proto::wire::text::decode(bytes)?;
    let text = text.replace("\r\n", "\n").replace('\r', "\n");
    let rows = table(&text).unwrap_or_else(|| without_header(&text));
    match rows.len() {
        0 => Err(ListError::Empty),
        1..=PEOPLE_MAX => Ok(rows),
        _ => Err(ListError::TooLong),
    }
}

/// Parses a list without a header, line by line. It stops once the limit is exceeded.
fn without_header(text: &str) -> Vec<Row> {
    let mut rows = Vec::new();
    for (line, content) in (1..).zip(text.lines()) {
        for person in people_in(content) {
            rows.push(Row { line, person });
            if rows.len() > PEOPLE_MAX {
                return rows;
            }
        }
    }
    rows
}

/// Normalizes a heading to lower-case letters and digits. It ends at `[`, since Google Workspace appends `[Required]`.
fn keyword(heading: &str) -> String {
    heading.chars().take_while(|c| *c != '[').filter(|c| c.is_alphanumeric()).flat_map(char::to_lowercase).collect()
}

/// Splits at the delimiters that are not within quotation marks.
fn split<'a>(text: &'a str, delimiters: &'a [char]) -> impl Iterator<Item = &'a str> {
    let mut is_quoted = false;
    text.split(move |c| {
        is_quoted ^= c == '"';
        !is_quoted && delimiters.contains(&c)
    })
}

fn has_open_quote(text: &str) -> bool {
    text.matches('"').count() % 2 == 1
}

fn is_filler(c: char) -> bool {
    is_invisible(c) || DELIMITERS.contains(&c)
}

fn unquote(cell: &str) -> String {
    let cell = cell.trim_matches(is_filler);
    let inner = ['"', '\''].iter().find_map(|quote| cell.strip_prefix(*quote)?.strip_suffix(*quote));
    match inner {
        Some(inner) => inner.trim().replace("\"\"", "\"").replace("\\\"", "\""),
        None => cell.to_owned(),
    }
}

/// A record's most frequent delimiter, if the record is a header: one that has a column for addresses.
fn header_delimiter(record: &str) -> Option<char> {
    let delimiter = DELIMITERS.into_iter().max_by_key(|delimiter| split(record, &[*delimiter]).count())?;
    let has_email = split(record, &[delimiter]).any(|heading| EMAIL.contains(&keyword(heading).as_str()));
    has_email.then_some(delimiter)
}

/// A record's unquoted cell. It is empty if the table or the record lacks that column.
fn cell_at(record: &str, delimiter: &[char], column: Option<usize>) -> String {
    let Some(column) = column else { return String::new() };
    split(record, delimiter).nth(column).map(unquote).unwrap_or_default()
}

/// `None` if no header precedes the first address.
fn table(text: &str) -> Option<Vec<Row>> {
    let mut next_line = 1;
    let mut records = split(text, &['\n']).map(|record| {
        let line = next_line;
        next_line += record.split('\n').count() as u64;
        (line, record)
    });
    let mut leading = records.by_ref().take(HEADER_SEARCH_ROWS).take_while(|(_, record)| !record.contains('@'));
    let (delimiter, header) = leading.find_map(|(_, record)| {
        let delimiter = header_delimiter(record)?;
        Some(([delimiter], record))
    })?;
    let column = |names: &[&str]| {
        names.iter().find_map(|name| split(header, &delimiter).position(|heading| keyword(heading) == *name))
    };
    let [first, last] = match column(FIRST_NAME) {
        Some(first) => [Some(first), column(LAST_NAME).or(column(NAME))],
        None => [column(NAME), column(LAST_NAME)],
    };
    let columns = [column(EMAIL), column(FULL_NAME), first, last];
    let width = split(header, &delimiter).count();
    let read = |record: &str| {
        if has_open_quote(record) {
            return Err(RowError::Quote);
        }
        if split(record, &delimiter).skip(width).any(|cell| !unquote(cell).is_empty()) {
            return Err(RowError::Ambiguous);
        }
        let [email, full, first, last] = columns.map(|column| cell_at(record, &delimiter, column));
        let name = if full.is_empty() { format!("{first} {last}") } else { full };
        person(&email, &name)
    };
    let filled = records.filter(|(_, record)| !record.chars().all(|c| is_filler(c) || c == '"'));
    Some(filled.take(PEOPLE_MAX + 1).map(|(line, record)| Row { line, person: read(record) }).collect())
}

/// A line without a header has recipients, only addresses, or one address with a name.
fn people_in(line: &str) -> Vec<Result<Person, RowError>> {
    if has_open_quote(line) {
        return vec![Err(RowError::Quote)];
    }
    if line.contains('<') {
        return recipients(line);
    }
    let mut addresses = Vec::new();
    let mut names = Vec::new();
    for cell in split(line, &DELIMITERS).map(unquote).filter(|cell| !cell.is_empty()).take(PEOPLE_MAX + 1) {
        let words = cell.split_whitespace().take(PEOPLE_MAX + 1).map(str::to_owned);
        let (found, name): (Vec<_>, Vec<_>) = words.partition(|word| word.contains('@'));
        addresses.extend(found.into_iter().take(PEOPLE_MAX + 1 - addresses.len()));
        if !name.is_empty() {
            names.push(name.join(" "));
        }
    }
    match (addresses.as_slice(), names.len()) {
        (_, 0) => addresses.iter().map(|address| person(address, "")).collect(),
        ([], _) => vec![Err(RowError::Email)],
        ([address], 1) => vec![person(address, &names.concat())],
        // First and last name. After a whole name, the other cell could be a department.
        ([address], 2) if !names.concat().contains(' ') => vec![person(address, &names.join(" "))],
        _ => vec![Err(RowError::Ambiguous)],
    }
}

/// Outlook writes `Lee, Ann <ann@example.com>; …`, so a comma ends a recipient only after its address.
fn recipients(line: &str) -> Vec<Result<Person, RowError>> {
    let mut is_quoted = false;
    let mut has_address = false;
    let entries = line.split(|c| {
        is_quoted ^= c == '"';
        let is_end = !is_quoted && (matches!(c, ';' | '>') || has_address && DELIMITERS.contains(&c));
        has_address = !is_end && (has_address || !is_quoted && c == '@');
        is_end
    });
    let entries = entries.filter(|entry| !entry.chars().all(is_filler)).take(PEOPLE_MAX + 1);
    entries
        .map(|entry| {
            let (name, address) = entry.rsplit_once('<').unwrap_or(("", entry));
            person(&unquote(address), &unquote(name))
        })
        .collect()
}

fn person(address: &str, name: &str) -> Result<Person, RowError> {
    let address = address.trim_start_matches(['<', '(']).trim_end_matches(['>', ')']).trim_start_matches("mailto:");
    if address.contains(|c| is_filler(c) || "<>()[]:\"".contains(c)) || address.ends_with('.') {
        return Err(RowError::Email);
    }
    let email = Email::parse(address).map_err(|_| RowError::Email)?;
    // Mail programs repeat the address where they know no name, and names are shown to others.
    let name = name.trim();
    let given = if name.is_empty() || name.eq_ignore_ascii_case(address) { None } else { Some(name) };
    let name = display_name(given, &email).map_err(|_| RowError::Name)?;
    Ok(Person { email, name })
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::{prelude::*, test_runner::RngSeed};

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::with_cases(2_000) })]

        #[test]
        fn any_list_gives_only_its_own_addresses_in_the_order_of_its_lines(
            list in r#"(Name,Email\n)?([\t\n ,;"'<>()\\@]|Zoë|email|mailto:|[a-c]@example\.com){0,24}"#,
        ) {
            let rows = parse(list.as_bytes()).unwrap_or_default();
            prop_assert!(rows.is_sorted_by_key(|row| row.line));
            for Row { line, person } in rows {
                let rest: String = list.split_inclusive('\n').skip(usize::try_from(line).unwrap() - 1).collect();
                prop_assert!(!rest.is_empty());
                if let Ok(person) = person {
                    prop_assert!(rest.contains(person.email.as_str()), "{person:?}");
                }
            }
        }
    }

    #[test]
    fn a_name_column_has_the_part_that_no_other_column_has() {
        for list in [
            "Name,Email\nAnn Lee,a@example.com",
            "Name,Surname,Email\nAnn,Lee,a@example.com",
            "Name,First name,Last name,Email\nalee,Ann,Lee,a@example.com",
            "Name;Vorname;E-Mail\nLee;Ann;a@example.com",
            "Nom;Prénom;E-mail\nLee;Ann;a@example.com",
            "Nombre;Apellidos;Correo electrónico\nAnn;Lee;a@example.com",
        ] {
            let rows = parse(list.as_bytes()).unwrap();
            assert_eq!(rows[0].person.as_ref().unwrap().name, "Ann Lee", "{list}");
        }
    }
}
