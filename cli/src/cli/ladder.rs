//! The value of `keystone ladder --set`.

/// A stream's ladder setting.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Ladder {
    Default,
    /// Rendition names. control-api validates them, because it may know more than this program.
    Own(Vec<String>),
}

impl From<&str> for Ladder {
    fn from(text: &str) -> Self {
        match text {
            "default" => Self::Default,
            "none" => Self::Own(Vec::new()),
            _ => Self::Own(text.split(',').map(|name| name.trim().to_owned()).collect()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn none_is_not_the_default() {
        let own = Ladder::Own(vec!["720p".to_owned(), "240p".to_owned()]);
        assert_eq!(
            ["default", "none", "720p, 240p"].map(Ladder::from),
            [Ladder::Default, Ladder::Own(Vec::new()), own]
        );
    }
}
