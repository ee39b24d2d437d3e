//! A record's bytes as JSON, in Avro's own encoding: a union's value other than null stands in an
//! object that names its branch, and bytes are a text of the letters U+0000 to U+00FF. The
//! readable form differs in logical types, and leaves out the object around an optional value.

use std::fmt::Write;

use super::binary::Input;
use super::logical::is_never_escaped;
use super::path::{Path, Step};
use super::types::{Kind, Logical, Primitive, TypeId, Types};
use crate::{Invalid, Notation};

/// How deep the JSON may be nested. Readers of JSON go no deeper.
const MAX_DEPTH: usize = 127;
/// How much longer than the record and its schema the text may be: names of fields take more room
/// than their values, and an array of nulls takes no room at all.
const MAX_GROWTH: usize = 64;
/// What every record may have in any case.
const MIN_TEXT_BYTES: usize = 64 * 1024;

/// The text of a whole record.
pub fn decode(
    types: &Types,
    root: TypeId,
    bytes: &[u8],
    schema_bytes: usize,
    notation: Notation,
) -> Result<String, Invalid> {
    let max_text_bytes = bytes.len() * MAX_GROWTH + schema_bytes + MIN_TEXT_BYTES;
    let (input, path) = (Input::new(bytes), Path::default());
    let mut decoder =
        Decoder { types, input, path, depth: 0, text: String::new(), max_text_bytes, notation };
    if let Kind::Primitive(Primitive::Bytes) = types.kind(root) {
        // Java's serializer leaves out the length where the whole record is one value of bytes.
        decoder.bytes(bytes, decoder.logical(root));
        return Ok(decoder.text);
    }
    decoder.any(root)?;
    match decoder.input.remaining_bytes() {
        0 => Ok(decoder.text),
        left => Err(Invalid(format!(
            "bytes left over behind the record: {left}; perhaps it was written with another schema"
        ))),
    }
}

struct Decoder<'a> {
    types: &'a Types,
    input: Input<'a>,
    path: Path<'a>,
    depth: usize,
    text: String,
    max_text_bytes: usize,
    notation: Notation,
}

impl<'a> Decoder<'a> {
    fn read<T>(
        &mut self,
        read: impl FnOnce(&mut Input<'a>) -> Result<T, &'static str>,
    ) -> Result<T, Invalid> {
        read(&mut self.input).map_err(|message| self.path.fault(message))
    }

    fn any(&mut self, id: TypeId) -> Result<(), Invalid> {
        match self.types.kind(id) {
            Kind::Primitive(primitive) => self.primitive(*primitive, self.logical(id))?,
            Kind::Array(item) => self.nested('[', ']', |decoder| decoder.items(*item))?,
            Kind::Map(value) => self.nested('{', '}', |decoder| decoder.entries(*value))?,
            Kind::Union(branches) => self.union(branches)?,
            Kind::Record(record) => self.nested('{', '}', |decoder| {
                for (index, field) in record.fields.iter().enumerate() {
                    decoder.separate(index);
                    decoder.name(&field.name);
                    decoder.part(Step::Field(&field.name), field.type_id)?;
                }
                Ok(())
            })?,
            Kind::Enum(symbols) => {
                let place = self.read(Input::int)?;
                let symbol =
                    usize::try_from(place).ok().and_then(|place| symbols.symbols.get(place));
                let Some(symbol) = symbol else {
                    let name = &symbols.named.name;
                    return Err(self.path.fault(format!("`{name}` has no symbol number {place}")));
                };
                self.quoted(symbol.chars());
            }
            Kind::Fixed(fixed) => {
                let bytes = self.read(|input| input.take(fixed.size_bytes))?;
                self.bytes(bytes, self.logical(id));
            }
        }
        self.check_length()
    }

    fn check_length(&self) -> Result<(), Invalid> {
        if self.text.len() <= self.max_text_bytes {
            return Ok(());
        }
        Err(self.path.fault("the record claims far more values than its bytes can hold"))
    }

    fn logical(&self, id: TypeId) -> Option<Logical> {
        self.types.get(id).logical.filter(|_| self.notation != Notation::Standard)
    }

    fn bytes(&mut self, bytes: &[u8], logical: Option<Logical>) {
        let readable = logical.filter(|_| self.notation == Notation::Readable);
        if let Some(json) = readable.and_then(|logical| logical.show_bytes(bytes)) {
            return self.push(json);
        }
        let (start, letters) = (self.text.len(), || bytes.iter().copied().map(char::from));
        self.quoted(letters());
        if self.notation == Notation::Either
            && logical.is_some_and(|it| it.looks_typed(&String::from_iter(letters())))
        {
            let escaped = letters().map(|it| {
                if is_never_escaped(it) || it < ' ' || matches!(it, '"' | '\\') {
                    format!("\\u{:04x}", u32::from(it))
                } else {
                    it.into()
                }
            });
            self.text.replace_range(start + 1..self.text.len() - 1, &String::from_iter(escaped));
        }
    }

    fn number(&mut self, number: i64, logical: Option<Logical>) {
        match logical
            .filter(|_| self.notation == Notation::Readable)
            .and_then(|it| it.show_number(number))
        {
            Some(json) => self.push(json),
            None => self.push(number),
        }
    }

    fn primitive(&mut self, primitive: Primitive, logical: Option<Logical>) -> Result<(), Invalid> {
        match primitive {
            Primitive::Null => self.text.push_str("null"),
            Primitive::Boolean => match self.read(Input::array)? {
                [0] => self.text.push_str("false"),
                [1] => self.text.push_str("true"),
                [other] => {
                    return Err(self.path.fault(format!("a boolean is 0 or 1, not {other}")));
                }
            },
            Primitive::Int => {
                let value = self.read(Input::int)?;
                self.number(value.into(), logical);
            }
            Primitive::Long => {
                let value = self.read(Input::long)?;
                self.number(value, logical);
            }
            Primitive::Float => {
                let value = f32::from_le_bytes(self.read(Input::array)?);
                self.float(value.into(), format_args!("{value:?}"));
            }
            Primitive::Double => {
                let value = f64::from_le_bytes(self.read(Input::array)?);
                self.float(value, format_args!("{value:?}"));
            }
            Primitive::Bytes => {
                let bytes = self.read(Input::bytes)?;
                self.bytes(bytes, logical);
            }
            Primitive::String => {
                let text = self.read(Input::text)?;
                self.quoted(text.chars());
            }
        }
        Ok(())
    }

    fn push(&mut self, value: impl std::fmt::Display) {
        // Writing into a text cannot fail.
        let _ = write!(self.text, "{value}");
    }

    /// JSON has no word for the numbers that are none, so they stand as text.
    fn float(&mut self, value: f64, written: std::fmt::Arguments<'_>) {
        match value {
            value if value.is_finite() => self.push(written),
            value if value.is_nan() => self.text.push_str("\"NaN\""),
            value if value > 0.0 => self.text.push_str("\"Infinity\""),
            _ => self.text.push_str("\"-Infinity\""),
        }
    }

    fn union(&mut self, branches: &[TypeId]) -> Result<(), Invalid> {
        let place = self.read(Input::long)?;
        let branch = usize::try_from(place).ok().and_then(|place| branches.get(place));
        let Some(branch) = branch else {
            return Err(self.path.fault(format!("the union has no branch number {place}")));
        };
        let is_null =
            |id: &&TypeId| matches!(self.types.kind(**id), Kind::Primitive(Primitive::Null));
        let is_plain = self.notation == Notation::Readable
            && branches.len() <= 2
            && branches.len() - branches.iter().filter(is_null).count() == 1;
        match self.types.kind(*branch) {
            Kind::Primitive(Primitive::Null) => self.any(*branch),
            kind if is_plain => self.optional(*branch, kind.label()),
            kind => self.nested('{', '}', |decoder| {
                decoder.name(kind.label());
                decoder.any(*branch)
            }),
        }
    }

    /// Names the branch only before an object whose first key could pass for a branch's name.
    fn optional(&mut self, branch: TypeId, label: &str) -> Result<(), Invalid> {
        let start = self.text.len();
        self.any(branch)?;
        let key = self.text[start..].strip_prefix("{\"").unwrap_or_default();
        let is_key = |name| key.strip_prefix(name).is_some_and(|rest: &str| rest.starts_with('"'));
        if is_key(label) || is_key("null") {
            self.text.insert_str(start, &format!("{{\"{label}\":"));
            self.text.push('}');
        }
        Ok(())
    }

    fn items(&mut self, item: TypeId) -> Result<(), Invalid> {
        self.blocks(|decoder, index| decoder.part(Step::Item(index), item))
    }

    fn entries(&mut self, value: TypeId) -> Result<(), Invalid> {
        self.blocks(|decoder, _| {
            let key = decoder.read(Input::text)?;
            decoder.quoted(key.chars());
            decoder.text.push(':');
            decoder.part(Step::Key(key), value)
        })
    }

    /// Reads the blocks of an array or a map. Each item adds to the text, whose length is limited:
    /// so a block may claim any number of items.
    fn blocks(
        &mut self,
        mut item: impl FnMut(&mut Self, usize) -> Result<(), Invalid>,
    ) -> Result<(), Invalid> {
        let mut index = 0;
        loop {
            let count = self.read(Input::block_count)?;
            if count == 0 {
                return Ok(());
            }
            for _ in 0..count {
                self.separate(index);
                item(self, index)?;
                index += 1;
            }
        }
    }

    fn part(&mut self, step: Step<'a>, id: TypeId) -> Result<(), Invalid> {
        self.path.enter(step);
        self.any(id)?;
        self.path.leave();
        Ok(())
    }

    fn nested(
        &mut self,
        open: char,
        close: char,
        content: impl FnOnce(&mut Self) -> Result<(), Invalid>,
    ) -> Result<(), Invalid> {
        if self.depth == MAX_DEPTH {
            let fault = format!("the record is nested more than {MAX_DEPTH} levels deep");
            return Err(Invalid(fault));
        }
        self.depth += 1;
        self.text.push(open);
        content(self)?;
        self.text.push(close);
        self.depth -= 1;
        Ok(())
    }

    fn separate(&mut self, index: usize) {
        if index > 0 {
            self.text.push(',');
        }
    }

    /// Names have no letters that JSON would have to escape.
    fn name(&mut self, name: &str) {
        self.push(format_args!("\"{name}\":"));
    }

    fn quoted(&mut self, letters: impl Iterator<Item = char>) {
        self.text.push('"');
        for letter in letters {
            match letter {
                '"' => self.text.push_str("\\\""),
                '\\' => self.text.push_str("\\\\"),
                '\n' => self.text.push_str("\\n"),
                '\r' => self.text.push_str("\\r"),
                '\t' => self.text.push_str("\\t"),
                control if control < ' ' => {
                    self.push(format_args!("\\u{:04x}", u32::from(control)));
                }
                other => self.text.push(other),
            }
        }
        self.text.push('"');
    }
}
