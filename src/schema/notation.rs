//! The ways to write a record as JSON.

/// How JSON stands for a record's values.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Notation {
    /// The language's own JSON, as Confluent's tools use it. In Avro's, a date is a number of days
    /// and a decimal is its bytes.
    Standard,
    /// As people type them: `"19.99"`, `"2027-01-31"`.
    Readable,
    /// Both, for input of unknown origin. A value that may mean two things is refused. As output it is the standard
    /// JSON, with escapes where a decimal's bytes would pass for typed text: so it is read again as it was.
    Either,
}
