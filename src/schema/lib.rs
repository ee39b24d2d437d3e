//! Schemas: the languages in which people write them, and the registry that keeps them.
//!
//! - [`document`]: JSON text whose keys keep their order; schemas are written in it
//! - [`source`]: a schema's text with the schemas that it refers to; [`language`]: the three languages;
//!   [`layout`]: the text for people
//! - [`difference`]: a place in which the reader of a record cannot understand its writer
//! - [`avro`], [`json`], [`protobuf`]: one language each: parse, compare, encode and decode;
//!   [`parsed`]: a schema in any of them
//! - `notation`: records as the language's own JSON, or as people type them, with `decimal` and `calendar`
//! - [`registry`]: the state of the registry
//! - [`framing`]: how a record names its schema; [`subject_strategy`]: the subject of that;
//!   [`reader`]: reads what they name; `editing`: writes what people type
//!
//! This room never reads a clock, a file or the network: a reference to another place is found among
//! the given texts, or refused.

pub mod avro;
mod calendar;
mod decimal;
pub mod difference;
pub mod document;
mod editing;
pub mod framing;
pub mod json;
pub mod language;
pub mod layout;
mod notation;
pub mod parsed;
pub mod protobuf;
pub mod reader;
pub mod registry;
pub mod source;

pub use difference::{Difference, Roles};
pub use language::SchemaType;
pub use notation::Notation;
pub use ottla_types::{SubjectStrategy, subject_strategy};
pub use parsed::Parsed;
pub use source::{Invalid, Referenced, Rules};
