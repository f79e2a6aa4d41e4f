//! The `param` of a hook: the client's query string, in one of three formats.
//!
//! RTMP, FLV and HLS begin it with `?` (and double it when the token came in tcUrl: `?token=X?token=X`); WHIP and WHEP
//! have no `?` and include `app` and `stream`; SRT has no `?` and sorts its keys. Nothing is percent-decoded. The first
//! occurrence of a name wins, which is what undoes the doubling. SRS lets the last win and also splits at `;` and `,`, so a
//! client could hide `;dtls=false` in a value. [`Param::gateway_only`] finds such names.

/// Maximum length of `param` in bytes. SRS accepts 70 kB; ours are under 1 KiB.
pub const PARAM_LEN_MAX: usize = 8 * 1024;

/// Values that change what SRS does and that only a gateway may send, with a ticket beside them.
const GATEWAY_ONLY: [&str; 11] =
    ["ice-ufrag", "ice-pwd", "eip", "candidate", "action", "encrypt", "dtls", "vhost", "domain", "callback", "method"];

/// A hook's `param`, split but not copied.
#[derive(Debug, Clone, Copy)]
pub struct Param<'a>(&'a str);

impl<'a> Param<'a> {
    /// Wraps the raw string. One longer than [`PARAM_LEN_MAX`] is treated as empty, so it has no credential.
    pub fn new(raw: &'a str) -> Self {
        if raw.len() > PARAM_LEN_MAX { Self("") } else { Self(raw.trim_start_matches('?')) }
    }

    /// Name and value pairs in order; a name alone has an empty value.
    pub fn pairs(&self) -> impl Iterator<Item = (&'a str, &'a str)> + use<'a> {
        self.0.split(['?', '&']).filter(|part| !part.is_empty()).map(|part| part.split_once('=').unwrap_or((part, "")))
    }

    /// The first value of a name.
    pub fn get(&self, name: &str) -> Option<&'a str> {
        self.pairs().find(|(n, _)| *n == name).map(|(_, value)| value)
    }

    /// The names present that only a gateway may set.
    pub fn gateway_only(&self) -> impl Iterator<Item = &'static str> {
        GATEWAY_ONLY.into_iter().filter(|name| self.smuggles(name))
    }

    /// Whether SRS could read `name` out of the text, by its own splitter (`=`, `,`, `&`, `;`).
    fn smuggles(&self, name: &str) -> bool {
        self.0.split(['?', '&', '=', ',', ';']).any(|part| part == name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn parses_all_three_formats_and_a_doubled_token() {
        assert_eq!(Param::new("?token=T1&x=1").get("token"), Some("T1"));
        assert_eq!(Param::new("app=live&stream=w1&token=WT1").get("token"), Some("WT1"));
        assert_eq!(Param::new("vhost=v&token=T&x=2").get("token"), Some("T"));
        assert_eq!(Param::new("?token=X?token=X").get("token"), Some("X"));
        assert_eq!(Param::new("?k=S?token=T?token=T").get("token"), Some("T"));
        assert_eq!(Param::new("?token=a=b==").get("token"), Some("a=b=="));
        assert_eq!(Param::new("").get("token"), None);
    }

    #[test]
    fn smuggled_gateway_parameters_are_detected() {
        let names = |text| Param::new(text).gateway_only().collect::<Vec<_>>();
        assert_eq!(names("app=live&stream=x&ice-ufrag=abcd"), ["ice-ufrag"]);
        assert_eq!(names("?token=a;dtls=false"), ["dtls"]);
        assert_eq!(names("vhost=v&domain=d"), ["vhost", "domain"]);
        assert!(names("?token=abc").is_empty());
    }

    proptest! {
        #[test]
        fn never_panics(text: String, name: String) {
            let param = Param::new(&text);
            let _ = (param.get(&name), param.gateway_only().count(), param.pairs().count());
        }
    }
}
