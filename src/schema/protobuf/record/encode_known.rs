//! JSON as Google's well-known types.

use prost_reflect::MessageDescriptor;
use prost_reflect::prost::Message;
use prost_reflect::prost_types::{Any, Duration, FieldMask, Timestamp};

use super::encode::Encoder;
use super::{Fault, WRAPPERS, scalar};
use crate::calendar;
use crate::document::Document;

impl Encoder {
    pub(super) fn known(
        &mut self,
        message: &MessageDescriptor,
        json: &Document,
        depth: usize,
    ) -> Result<Vec<u8>, Fault> {
        let text = |wanted| json.as_str().ok_or_else(|| scalar::unfit(json, wanted));
        match message.name() {
            "Timestamp" => {
                let wanted = "a time like \"2000-12-31T23:59:59.5Z\"";
                let time: Result<Timestamp, _> = text(wanted)?.parse();
                let time = time.map_err(|_| Fault::new(format!("it has to be {wanted}")))?;
                if self.needs_time_zones {
                    calendar::zoned(text(wanted)?).map_err(Fault::new)?;
                }
                Ok(scalar::timestamp(time)?.encode_to_vec())
            }
            "Duration" => {
                let wanted = "a duration like \"1.5s\"";
                let duration: Result<Duration, _> = text(wanted)?.parse();
                let duration =
                    duration.map_err(|_| Fault::new(format!("it has to be {wanted}")))?;
                Ok(scalar::duration(duration)?.encode_to_vec())
            }
            "FieldMask" => {
                let paths = text("a text like \"user.name,user.id\"")?;
                let paths = paths.split(',').filter(|path| !path.is_empty());
                Ok(FieldMask { paths: paths.map(scalar::to_snake).collect() }.encode_to_vec())
            }
            "Any" => self.any(message, json, depth),
            "Value" => {
                let number = match json {
                    Document::Null => return Ok(vec![1 << 3, 0]),
                    Document::Number(_) => 2,
                    Document::Text(_) => 3,
                    Document::Bool(_) => 4,
                    Document::Object(_) => 5,
                    Document::List(_) => 6,
                };
                self.only(message, number, json, depth)
            }
            name if WRAPPERS.contains(&name) => self.only(message, 1, json, depth),
            _ => match json {
                Document::Object(members) if members.is_empty() => Ok(Vec::new()),
                other => Err(scalar::unfit(other, "an empty object")),
            },
        }
    }

    /// A message of which JSON has only one field's value.
    fn only(
        &mut self,
        message: &MessageDescriptor,
        number: u32,
        json: &Document,
        depth: usize,
    ) -> Result<Vec<u8>, Fault> {
        let field = message.get_field(number).ok_or_else(|| Fault::new("it has no value"))?;
        self.field(&field, json, depth)
    }

    fn any(
        &mut self,
        message: &MessageDescriptor,
        json: &Document,
        depth: usize,
    ) -> Result<Vec<u8>, Fault> {
        let type_url = json.get("@type").and_then(Document::as_str);
        let (Document::Object(members), Some(type_url)) = (json, type_url) else {
            return Err(scalar::unfit(json, "an object with its type as \"@type\""));
        };
        let name = type_url.rsplit('/').next().unwrap_or_default();
        let given = json.get("value");
        let value = match message.parent_pool().get_message_by_name(name) {
            Some(inner) if !super::has_own_json(&inner) => {
                let members = members.iter().filter(|(name, _)| name != "@type");
                super::check_depth(depth)?;
                self.fields(&inner, members, depth + 1)?
            }
            Some(inner) => self.message(&inner, given.unwrap_or(&Document::Null), depth + 1)?,
            None => scalar::bytes(given.unwrap_or(&Document::Null)).map_err(|_| {
                Fault::new(format!(
                    "the schema does not know the type `{name}`, so it needs \"value\" in base64"
                ))
            })?,
        };
        Ok(Any { type_url: type_url.to_owned(), value }.encode_to_vec())
    }
}
