//! The documented settings. Each service parses its own in `config.rs`, and tests there compare its defaults with this catalog.

mod catalog;

/// Who reads a setting.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReadBy {
    Control,
    Edge,
    /// control-api and edge-gateway.
    Both,
    /// `keystone` and the development programs.
    Cli,
}

/// What applies if a setting is not set.
#[derive(Debug, Clone, Copy)]
enum Fallback {
    /// The same as setting this value.
    Value(&'static str),
    /// In Markdown.
    Described(#[cfg_attr(not(test), expect(dead_code, reason = "only the page shows it"))] &'static str),
}

/// One row of the reference: the names, their default, and their meaning in Markdown.
#[derive(Debug)]
struct Setting(
    &'static [&'static str],
    Fallback,
    #[cfg_attr(not(test), expect(dead_code, reason = "only the page shows it"))] &'static str,
);

#[derive(Debug)]
struct Topic {
    #[cfg_attr(not(test), expect(dead_code, reason = "only the page shows it"))]
    title: &'static str,
    reader: ReadBy,
    settings: &'static [Setting],
}

fn read_by(readers: &[ReadBy]) -> impl Iterator<Item = &'static Setting> {
    let topics = catalog::GROUPS.iter().flat_map(|(_, topics)| *topics);
    topics.filter(|topic| readers.contains(&topic.reader)).flat_map(|topic| topic.settings)
}

/// The names of the settings of `readers`.
pub fn names(readers: &[ReadBy]) -> impl Iterator<Item = &'static str> {
    read_by(readers).flat_map(|Setting(names, ..)| *names).copied()
}

/// The settings of `readers` whose default is a value, with that value.
pub fn defaults(readers: &[ReadBy]) -> impl Iterator<Item = (&'static str, &'static str)> {
    read_by(readers).filter_map(|Setting(names, fallback, _)| match fallback {
        Fallback::Value(value) => Some((*names.first()?, *value)),
        Fallback::Described(_) => None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/config.md");
    const BEGIN: &str = "<!-- Generated from kit/src/settings/catalog.rs -->\n";
    const END: &str = "<!-- End of the generated part -->\n";

    fn row(Setting(names, fallback, meaning): &Setting) -> String {
        let default = match fallback {
            Fallback::Value(value) => format!("`{value}`"),
            Fallback::Described(text) => (*text).to_owned(),
        };
        format!("| `{}` | {default} | {meaning} |\n", names.join("`, `"))
    }

    fn table(Topic { title, reader, settings }: &Topic) -> String {
        let reader = match reader {
            ReadBy::Control => "control-api",
            ReadBy::Edge => "edge-gateway",
            ReadBy::Both => "both services",
            ReadBy::Cli => "keystone",
        };
        let rows: String = settings.iter().map(row).collect();
        format!("### {title}\n\n| Setting of {reader} | Default | Meaning |\n|---|---|---|\n{rows}\n")
    }

    #[test]
    fn the_reference_page_is_generated_from_the_catalog() {
        let group = |(title, topics): &(&str, &[Topic])| {
            format!("## {title}\n\n{}", topics.iter().map(table).collect::<String>())
        };
        let page = std::fs::read_to_string(PAGE).unwrap();
        let head = page.split_once(BEGIN).unwrap().0;
        let tail = page.split_once(END).unwrap().1;
        let wanted = format!("{head}{BEGIN}\n{}{END}{tail}", catalog::GROUPS.iter().map(group).collect::<String>());
        if std::env::var_os("UPDATE_DOCS").is_some() {
            std::fs::write(PAGE, &wanted).unwrap();
        }
        let is_current = std::fs::read_to_string(PAGE).unwrap() == wanted;
        assert!(is_current, "docs/config.md is outdated: run this test with UPDATE_DOCS=1");
    }
}
