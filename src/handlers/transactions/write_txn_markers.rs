//! WriteTxnMarkers (key 27), versions 1-2: writes the markers of ended transactions, for their
//! coordinators, and for tools that end a transaction which no coordinator knows any more.

use std::sync::Arc;

use crate::dispatch::{Call, Handler, Outcome};
use ottla_node::transactions::markers::Markers;
use ottla_protocol::messages::write_txn_markers::{
    WriteTxnMarkersRequest, WriteTxnMarkersResponse,
};

pub(crate) struct WriteTxnMarkers {
    pub markers: Markers,
}

impl Handler for WriteTxnMarkers {
    type Request = WriteTxnMarkersRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<WriteTxnMarkersRequest>,
    ) -> Outcome<WriteTxnMarkersResponse> {
        Outcome::later(async move { self.markers.write(call.request).await })
    }
}
