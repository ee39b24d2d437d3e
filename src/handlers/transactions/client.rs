//! Names the client behind a request to a transaction coordinator.

use ottla_coordinator::transaction::interruption::ClientName;
use ottla_net::server::RequestContext;
use ottla_types::text::client_name;

/// The client's name for people.
pub(super) fn client(context: &RequestContext) -> ClientName {
    client_name(context.client_id.as_deref(), context.peer.ip()).into()
}
