//! DescribeSleepers (key 10010) and AlterSleepers (key 10011), version 0, Ottla's own and not advertised.
//! Each may read all pages of a share partition, so a connection has them answered one at a time.

use std::sync::Arc;

use crate::dispatch::{Call, Handler, Outcome};
use ottla_protocol::own::alter_sleepers::{AlterSleepersRequest, AlterSleepersResponse};
use ottla_protocol::own::describe_sleepers::{DescribeSleepersRequest, DescribeSleepersResponse};
use ottla_shares::SharePartitions;

pub(super) struct DescribeSleepers {
    pub partitions: Arc<SharePartitions>,
}

impl Handler for DescribeSleepers {
    type Request = DescribeSleepersRequest;

    async fn handle(
        self: Arc<Self>,
        Call { request, .. }: Call<DescribeSleepersRequest>,
    ) -> Outcome<DescribeSleepersResponse> {
        Outcome::in_turn(async move {
            let described = self.partitions.describe_sleepers(&request).await;
            described.unwrap_or_else(|error| DescribeSleepersResponse {
                error_code: error.code.code(),
                error_message: Some(error.message.into()),
                ..Default::default()
            })
        })
    }
}

pub(super) struct AlterSleepers {
    pub partitions: Arc<SharePartitions>,
}

impl Handler for AlterSleepers {
    type Request = AlterSleepersRequest;

    async fn handle(
        self: Arc<Self>,
        Call { request, .. }: Call<AlterSleepersRequest>,
    ) -> Outcome<AlterSleepersResponse> {
        Outcome::in_turn(async move {
            let altered = self.partitions.alter_sleepers(&request).await;
            altered.unwrap_or_else(|error| AlterSleepersResponse {
                error_code: error.code.code(),
                error_message: Some(error.message.into()),
                ..Default::default()
            })
        })
    }
}
