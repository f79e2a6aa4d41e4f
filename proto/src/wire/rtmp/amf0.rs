//! AMF0, the encoding of RTMP's commands.
//!
//! Values are parsed into a tree of bounded depth and size. The parser uses an explicit stack, so no input can overflow
//! the call stack. Invalid UTF-8 gets replacement characters, so it cannot match any name that we use.
//!
//! Our output must parse the same here and in SRS. SRS treats a length of 32,768 or more as an empty string, and any
//! value that starts with the bytes 0, 0, 9 as an object's end. Either would make it parse string content as values.
//!
//! Source: Adobe's AMF0 specification (2007-12-13); srs 5.0.216, `srs_protocol_amf0.cpp`.

use super::{Bytes, Short};

/// Deepest nesting of objects and arrays.
pub const DEPTH_MAX: usize = 16;
/// Maximum number of values per message, including nested ones.
pub const VALUES_MAX: usize = 1024;
/// Maximum length of a string or property name, in bytes.
pub const TEXT_LEN_MAX: usize = 16 * 1024;

const NUMBER: u8 = 0;
const BOOLEAN: u8 = 1;
const TEXT: u8 = 2;
const OBJECT: u8 = 3;
const NULL: u8 = 5;
const UNDEFINED: u8 = 6;
const ECMA_ARRAY: u8 = 8;
const OBJECT_END: u8 = 9;
const STRICT_ARRAY: u8 = 10;
const DATE: u8 = 11;
const LONG_TEXT: u8 = 12;
const XML: u8 = 15;
const TYPED_OBJECT: u8 = 16;

#[derive(Debug, Clone, PartialEq)]
pub enum Value {
    /// Also what dates are read as: milliseconds since 1970.
    Number(f64),
    /// True or false.
    Boolean(bool),
    Text(String),
    /// The properties, in order, of an object, typed object or ECMA array.
    Object(Vec<(String, Value)>),
    /// A strict array.
    Array(Vec<Value>),
    Null,
}

/// Invalid or unsupported AMF0.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum AmfError {
    /// The bytes end inside a value.
    #[error(transparent)]
    Short(#[from] Short),
    /// A type that has no meaning in a command.
    #[error("AMF0 type {0} is not taken")]
    Marker(u8),
    /// Nested deeper than [`DEPTH_MAX`].
    #[error("values are nested deeper than {DEPTH_MAX}")]
    Depth,
    /// More than [`VALUES_MAX`] values.
    #[error("more than {VALUES_MAX} values")]
    Count,
    /// A string longer than [`TEXT_LEN_MAX`].
    #[error("a text of {got} bytes, at most {TEXT_LEN_MAX} are taken")]
    TextLen { got: usize },
}

impl Value {
    /// The text, if it is one.
    pub fn text(&self) -> Option<&str> {
        if let Self::Text(text) = self { Some(text) } else { None }
    }

    /// The number, if it is one.
    pub const fn number(&self) -> Option<f64> {
        if let Self::Number(number) = self { Some(*number) } else { None }
    }

    /// The value of that name, if this is an object that has it.
    pub fn get(&self, name: &str) -> Option<&Self> {
        let Self::Object(fields) = self else { return None };
        fields.iter().find(|(known, _)| known == name).map(|(_, value)| value)
    }

    /// An object with these string properties.
    pub fn texts(fields: &[(&str, &str)]) -> Self {
        Self::Object(fields.iter().map(|(n, v)| ((*n).to_owned(), Self::Text((*v).to_owned()))).collect())
    }

    /// Appends the value. Strings and names are truncated to [`TEXT_LEN_MAX`], which parsed ones never exceed.
    pub fn push(&self, out: &mut Vec<u8>) {
        match self {
            Self::Number(number) => push_number(*number, out),
            Self::Boolean(yes) => out.extend_from_slice(&[BOOLEAN, u8::from(*yes)]),
            Self::Text(text) => push_text(text, out),
            Self::Null => out.push(NULL),
            Self::Object(fields) => {
                out.push(OBJECT);
                for (name, value) in fields {
                    push_name(name, out);
                    value.push(out);
                }
                out.extend_from_slice(&[0, 0, OBJECT_END]);
            }
            Self::Array(values) => {
                out.push(STRICT_ARRAY);
                out.extend_from_slice(&u32::try_from(values.len()).unwrap_or(u32::MAX).to_be_bytes());
                values.iter().for_each(|value| value.push(out));
            }
        }
    }
}

/// Appends a number. One very close to 0 becomes 0, because its bytes could be mistaken for an object's end.
pub fn push_number(number: f64, out: &mut Vec<u8>) {
    out.push(NUMBER);
    out.extend_from_slice(&if number.is_subnormal() { 0.0 } else { number }.to_be_bytes());
}

pub fn push_text(text: &str, out: &mut Vec<u8>) {
    out.push(TEXT);
    push_name(text, out);
}

fn push_name(name: &str, out: &mut Vec<u8>) {
    let end = name.floor_char_boundary(TEXT_LEN_MAX);
    out.extend_from_slice(&u16::try_from(end).unwrap_or_default().to_be_bytes());
    out.extend(name.bytes().take(end));
}

/// Reads all values of a message.
pub fn read_all(input: &[u8]) -> Result<Vec<Value>, AmfError> {
    read_first(input, usize::MAX)
}

/// Parses up to `count` values, and ignores the rest of the message.
pub fn read_first(input: &[u8], count: usize) -> Result<Vec<Value>, AmfError> {
    ValueReader { bytes: Bytes::new(input), count: 0, open: Vec::new() }.run(count)
}

/// A container that is still being parsed.
enum Open {
    /// Fields so far, and the name of the one being read.
    Object(Vec<(String, Value)>, String),
    /// Values so far, and how many are still to come.
    Array(Vec<Value>, u32),
}

struct ValueReader<'a> {
    bytes: Bytes<'a>,
    count: usize,
    open: Vec<Open>,
}

/// The result of parsing one type marker.
enum Step {
    Value(Value),
    Opened(Open),
}

impl ValueReader<'_> {
    fn run(mut self, count: usize) -> Result<Vec<Value>, AmfError> {
        let mut top = Vec::new();
        while !self.open.is_empty() || (self.bytes.left() > 0 && top.len() < count) {
            let Some(mut value) = self.next()? else { continue };
            // A value may complete its array, which may in turn complete its parent.
            loop {
                match self.open.last_mut() {
                    None => {
                        top.push(value);
                        break;
                    }
                    Some(Open::Object(fields, name)) => {
                        fields.push((std::mem::take(name), value));
                        break;
                    }
                    Some(Open::Array(values, left)) => {
                        values.push(value);
                        *left = left.saturating_sub(1);
                        if *left > 0 {
                            break;
                        }
                        value = Value::Array(std::mem::take(values));
                        self.open.pop();
                    }
                }
            }
        }
        Ok(top)
    }

    /// One whole value, or nothing when a container was opened.
    fn next(&mut self) -> Result<Option<Value>, AmfError> {
        if let Some(Open::Object(fields, name)) = self.open.last_mut() {
            let len = usize::from(self.bytes.u16()?);
            *name = text(&mut self.bytes, len)?;
            if name.is_empty() && ended(&mut self.bytes)? {
                let fields = std::mem::take(fields);
                self.open.pop();
                return Ok(Some(Value::Object(fields)));
            }
        }
        self.count = self.count.saturating_add(1);
        if self.count > VALUES_MAX {
            return Err(AmfError::Count);
        }
        match self.step()? {
            Step::Value(value) => Ok(Some(value)),
            Step::Opened(Open::Array(values, 0)) => Ok(Some(Value::Array(values))),
            Step::Opened(open) => {
                if self.open.len() >= DEPTH_MAX {
                    return Err(AmfError::Depth);
                }
                self.open.push(open);
                Ok(None)
            }
        }
    }

    fn step(&mut self) -> Result<Step, AmfError> {
        let object = || Step::Opened(Open::Object(Vec::new(), String::new()));
        let value = match self.bytes.u8()? {
            NUMBER => Value::Number(self.bytes.f64()?),
            BOOLEAN => Value::Boolean(self.bytes.u8()? != 0),
            TEXT => {
                let len = usize::from(self.bytes.u16()?);
                Value::Text(text(&mut self.bytes, len)?)
            }
            LONG_TEXT | XML => {
                let len = usize::try_from(self.bytes.u32()?).unwrap_or(usize::MAX);
                Value::Text(text(&mut self.bytes, len)?)
            }
            NULL | UNDEFINED => Value::Null,
            DATE => {
                let at = self.bytes.f64()?;
                self.bytes.u16()?;
                Value::Number(at)
            }
            OBJECT => return Ok(object()),
            ECMA_ARRAY => {
                // The count is a hint that encoders get wrong; the end marker decides.
                self.bytes.u32()?;
                return Ok(object());
            }
            TYPED_OBJECT => {
                let len = usize::from(self.bytes.u16()?);
                self.bytes.take(len)?;
                return Ok(object());
            }
            STRICT_ARRAY => return Ok(Step::Opened(Open::Array(Vec::new(), self.bytes.u32()?))),
            other => return Err(AmfError::Marker(other)),
        };
        Ok(Step::Value(value))
    }
}

/// Consumes an object end marker, if one is next.
fn ended(bytes: &mut Bytes<'_>) -> Result<bool, Short> {
    let mut ahead = *bytes;
    let ends = ahead.u8()? == OBJECT_END;
    if ends {
        *bytes = ahead;
    }
    Ok(ends)
}

/// A string or name of `len` bytes, which replacement characters may make longer.
fn text(bytes: &mut Bytes<'_>, len: usize) -> Result<String, AmfError> {
    if len > TEXT_LEN_MAX {
        return Err(AmfError::TextLen { got: len });
    }
    let text = String::from_utf8_lossy(bytes.take(len)?).into_owned();
    if text.len() > TEXT_LEN_MAX { Err(AmfError::TextLen { got: text.len() }) } else { Ok(text) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn written(values: &[Value]) -> Vec<u8> {
        let mut out = Vec::new();
        values.iter().for_each(|value| value.push(&mut out));
        out
    }

    fn value() -> impl Strategy<Value = Value> {
        let leaf = prop_oneof![
            any::<i32>().prop_map(|n| Value::Number(f64::from(n))),
            any::<bool>().prop_map(Value::Boolean),
            ".{0,20}".prop_map(Value::Text),
            Just(Value::Null),
        ];
        leaf.prop_recursive(4, 40, 5, |inner| {
            prop_oneof![
                prop::collection::vec(("[a-z]{1,5}", inner.clone()), 0..5).prop_map(Value::Object),
                prop::collection::vec(inner, 0..5).prop_map(Value::Array),
            ]
        })
    }

    proptest! {
        #[test]
        fn what_is_written_is_read(values in prop::collection::vec(value(), 0..5)) {
            prop_assert_eq!(read_all(&written(&values)), Ok(values));
        }

        #[test]
        fn no_bytes_break_the_reader(bytes in prop::collection::vec(any::<u8>(), 0..300)) {
            drop(read_all(&bytes));
        }

        #[test]
        fn a_cut_value_is_short(values in prop::collection::vec(value(), 1..4), cut in 1_usize..40) {
            let whole = written(&values);
            let at = whole.len().saturating_sub(cut);
            match read_all(&whole[..at]) {
                Ok(fewer) => prop_assert!(fewer.len() < values.len()),
                Err(error) => prop_assert_eq!(error, AmfError::Short(Short)),
            }
        }
    }

    #[test]
    fn parses_the_connect_command_of_ffmpeg() {
        // The start of ffmpeg's connect, as captured.
        let hex = "02 0007 636f6e6e656374 00 3ff0000000000000 03 0003 617070 02 0004 6c697665 0000 09";
        let bytes = data_encoding::HEXLOWER.decode(hex.replace(' ', "").as_bytes()).unwrap();
        let values = read_all(&bytes).unwrap();
        assert_eq!(values[0].text(), Some("connect"));
        assert_eq!(values[1].number(), Some(1.0));
        assert_eq!(values[2].get("app").and_then(Value::text), Some("live"));
        assert_eq!(written(&values), bytes);
    }

    #[test]
    fn nesting_is_bounded_and_costs_no_stack() {
        let deep = |levels: usize| {
            let mut bytes = Vec::new();
            for _ in 0..levels {
                bytes.extend_from_slice(&[OBJECT, 0, 1, b'a']);
            }
            bytes
        };
        assert_eq!(read_all(&deep(10_000)), Err(AmfError::Depth));
        assert_eq!(read_all(&deep(DEPTH_MAX)), Err(AmfError::Short(Short)));
        let arrays: Vec<u8> = [STRICT_ARRAY, 0, 0, 0, 1].repeat(10_000);
        assert_eq!(read_all(&arrays), Err(AmfError::Depth));
    }

    #[test]
    fn counts_and_lengths_are_checked_against_the_input() {
        assert_eq!(read_all(&[STRICT_ARRAY, 0xFF, 0xFF, 0xFF, 0xFF]), Err(AmfError::Short(Short)));
        let error = AmfError::TextLen { got: 0xFFFF_FFFF };
        assert_eq!(read_all(&[LONG_TEXT, 0xFF, 0xFF, 0xFF, 0xFF]), Err(error));
        assert_eq!(read_all(&[TEXT, 0xFF, 0xFF]), Err(AmfError::TextLen { got: 0xFFFF }));
        assert_eq!(read_all(&vec![NULL; VALUES_MAX + 1]), Err(AmfError::Count));
        assert_eq!(read_all(&[0x11]), Err(AmfError::Marker(0x11)), "AMF3");
        assert_eq!(read_all(&[STRICT_ARRAY, 0, 0, 0, 0]), Ok(vec![Value::Array(vec![])]));
    }

    /// SRS would misparse these, and then read string content as values.
    #[test]
    fn output_avoids_encodings_that_srs_misparses() {
        let end = f64::from_bits(0x0009_0203_0405_0607);
        assert_eq!(
            written(&[Value::Number(end)]),
            [&[NUMBER], [0; 8].as_slice()].concat(),
            "its bytes begin with 0, 0, 9"
        );
        let long = |len: usize| [&[TEXT][..], &u16::try_from(len).unwrap().to_be_bytes(), &vec![0xFF; len]].concat();
        assert_eq!(read_all(&long(11_000)), Err(AmfError::TextLen { got: 33_000 }), "replaced, it is longer");
        let named = [&[OBJECT][..], &long(40_000)[1..], &[NULL, 0, 0, OBJECT_END]].concat();
        assert_eq!(read_all(&named), Err(AmfError::TextLen { got: 40_000 }));
        let cut = written(&[Value::Text("é".repeat(TEXT_LEN_MAX))]);
        assert_eq!(read_all(&cut), Ok(vec![Value::Text("é".repeat(TEXT_LEN_MAX / 2))]));
    }

    #[test]
    fn an_ecma_array_ends_at_its_marker() {
        let bytes = [ECMA_ARRAY, 0, 0, 0, 99, 0, 1, b'a', NULL, 0, 0, OBJECT_END, BOOLEAN, 1];
        let object = Value::Object(vec![("a".to_owned(), Value::Null)]);
        assert_eq!(read_all(&bytes), Ok(vec![object, Value::Boolean(true)]));
    }
}
