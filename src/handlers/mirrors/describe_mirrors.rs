//! DescribeMirrors (key 10006), version 0, Ottla's own and not advertised: the mirrors, the partitions of
//! theirs that this broker leads, and what it has found out if it is the driver. It asks no other node.

use std::sync::Arc;

use crate::dispatch::{Call, Handler, Outcome};
use ottla_mirror::MirrorDriver;
use ottla_protocol::own::describe_mirrors::{DescribeMirrorsRequest, DescribeMirrorsResponse};

pub(crate) struct DescribeMirrors {
    pub driver: Arc<MirrorDriver>,
}

impl Handler for DescribeMirrors {
    type Request = DescribeMirrorsRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<DescribeMirrorsRequest>,
    ) -> Outcome<DescribeMirrorsResponse> {
        Outcome::in_turn(async move { self.driver.describe(call.request.sources_only) })
    }
}
