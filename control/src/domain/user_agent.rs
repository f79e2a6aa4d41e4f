//! Derives familiar browser and operating system names from a `User-Agent` header.

/// Pairs of a substring and its display name. The first match wins, because most browsers also name other browsers.
type Names = &'static [(&'static str, &'static str)];

const BROWSERS: Names = &[
    ("Edg", "Edge"),
    ("OPR/", "Opera"),
    ("SamsungBrowser/", "Samsung Internet"),
    ("Firefox/", "Firefox"),
    ("FxiOS/", "Firefox"),
    ("Chrome/", "Chrome"),
    ("CriOS/", "Chrome"),
    ("Safari/", "Safari"),
    ("curl/", "curl"),
];

const SYSTEMS: Names = &[
    ("Android", "Android"),
    ("iPhone", "iOS"),
    ("iPad", "iPadOS"),
    ("Windows", "Windows"),
    ("CrOS", "ChromeOS"),
    ("Macintosh", "macOS"),
    ("Linux", "Linux"),
];

fn find(names: Names, header: &str) -> Option<&'static str> {
    names.iter().find(|(text, _)| header.contains(text)).map(|(_, name)| *name)
}

/// The device of a sign-in, as far as it is known.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Device {
    /// The browser, or another program.
    pub browser: Option<&'static str>,
    pub system: Option<&'static str>,
}

impl Device {
    pub fn of(header: &str) -> Self {
        Self { browser: find(BROWSERS, header), system: find(SYSTEMS, header) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn devices_have_the_names_that_people_know() {
        let chrome = "AppleWebKit/537.36 (KHTML, like Gecko) Chrome/131.0.0.0";
        let webkit = "AppleWebKit/605.1.15 (KHTML, like Gecko)";
        for (header, is) in [
            ("Mozilla/5.0 (X11; Linux x86_64; rv:133.0) Gecko/20100101 Firefox/133.0".to_owned(), ["Firefox", "Linux"]),
            (format!("Mozilla/5.0 (Windows NT 10.0; Win64; x64) {chrome} Safari/537.36"), ["Chrome", "Windows"]),
            (
                format!("Mozilla/5.0 (Windows NT 10.0; Win64; x64) {chrome} Safari/537.36 Edg/131.0"),
                ["Edge", "Windows"],
            ),
            (format!("Mozilla/5.0 (X11; CrOS x86_64 14541.0.0) {chrome} Safari/537.36"), ["Chrome", "ChromeOS"]),
            (format!("Mozilla/5.0 (Linux; Android 10; K) {chrome} Mobile Safari/537.36"), ["Chrome", "Android"]),
            (
                format!("Mozilla/5.0 (Macintosh; Intel Mac OS X 10_15_7) {webkit} Version/18.1 Safari/605.1.15"),
                ["Safari", "macOS"],
            ),
            (
                format!(
                    "Mozilla/5.0 (iPhone; CPU iPhone OS 18_1 like Mac OS X) {webkit} Version/18.1 Mobile/15E148 Safari/604.1"
                ),
                ["Safari", "iOS"],
            ),
            (
                format!(
                    "Mozilla/5.0 (iPad; CPU OS 18_1 like Mac OS X) {webkit} FxiOS/133.0 Mobile/15E148 Safari/605.1.15"
                ),
                ["Firefox", "iPadOS"],
            ),
        ] {
            let Device { browser, system } = Device::of(&header);
            assert_eq!([browser, system], is.map(Some), "{header}");
        }
        assert_eq!(Device::of("curl/8.14.1"), Device { browser: Some("curl"), system: None });
        assert_eq!(Device::of("something else"), Device { browser: None, system: None });
    }
}
