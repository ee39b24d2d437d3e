//! Kafka's wire protocol: its types, and its messages in all their versions. Does no I/O.
//!
//! - [`codec`]: the encoding of the types; the `message!` macro; [`Message`], [`Request`]
//! - [`messages`]: one file per API
//! - [`own`]: the same for Ottla's own APIs
//! - [`header`]: request and response headers, flexible and not
//! - [`consumer_protocol`]: the consumers' data in the classic group protocol's opaque fields
//! - `api_key`: [`ApiKey`], the APIs by number
//! - `estimate`: [`Estimate`], the size of a response before it is built

mod api_key;
pub mod codec;
pub mod consumer_protocol;
mod estimate;
pub mod header;
pub mod messages;
pub mod own;

pub use api_key::ApiKey;
pub use codec::{DecodeError, EncodeError, Message, Part, Reader, Records, Request, Str, Writer};
pub use estimate::{Estimate, LARGE_RESPONSE_BYTES};
