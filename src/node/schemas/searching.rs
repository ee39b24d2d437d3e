//! Searches records by what they mean to their schemas.

use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;

use super::Schemas;
use ottla_record::{Decode, Header, Record, Search};
use ottla_schema::Notation;
use ottla_schema::framing::{KEY_HEADER, VALUE_HEADER};
use ottla_schema::reader::Reader;
use ottla_schema::registry::Registry;

impl Schemas {
    /// Has a search also find records whose keys or values match once they are decoded.
    pub fn search_decoded(&self, search: Search) -> Search {
        search_decoded_by(search, self.view())
    }
}

/// Like [`Schemas::search_decoded`], for a tool that has read the registry itself.
pub fn search_decoded_by(search: Search, registry: Arc<Registry>) -> Search {
    // Without schemas the search stays as fast as it is.
    match *registry == Registry::default() {
        true => search,
        // A path may name the branches of unions, as Avro's own JSON does.
        false => search
            .decoding(decode(Arc::clone(&registry), Notation::Readable))
            .decoding_for_paths(decode(registry, Notation::Standard)),
    }
}

fn decode(registry: Arc<Registry>, notation: Notation) -> Decode {
    let reader = Mutex::new(Reader::new(registry));
    Arc::new(move |record| {
        let header = |name| Header::last_value(&record.headers, name).map(|value| &**value);
        let mut reader = reader.lock();
        let mut field = |field: &Option<Bytes>, header| {
            reader
                .decode_in(notation, field.as_ref()?, header)
                .map(|decoded| Bytes::from(decoded.json))
        };
        let key = field(&record.key, header(KEY_HEADER));
        let value = field(&record.value, header(VALUE_HEADER));
        if key.is_none() && value.is_none() {
            return None;
        }
        let (key, value) = (key.or(record.key.clone()), value.or(record.value.clone()));
        Some(Record { key, value, ..record.clone() })
    })
}
