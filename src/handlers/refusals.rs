//! Encodes refusals, for all responses that have a result for each item.

use ottla_controller::machine::ControllerRefusal;
use ottla_protocol::codec::Str;

/// Returns Kafka's error code, 0 if nothing was refused, and a sentence for people.
pub(super) fn code_and_message(result: Result<(), ControllerRefusal>) -> (i16, Option<Str>) {
    match result {
        Ok(()) => (0, None),
        Err(ControllerRefusal { code, message }) => (code.code(), Some(message.into())),
    }
}
