//! AcknowledgeReceipts (key 10017), version 0, Ottla's own and not advertised. Each receipt has its own result.

use std::sync::Arc;

use futures::future::join_all;

use super::acknowledgements::confirmed;
use super::member::{check_access, error_fields, partition_id, principal};
use crate::dispatch::{Call, Handler, Outcome};
use ottla_metadata::MetadataSource;
use ottla_protocol::own::acknowledge_receipts::{
    AcknowledgeReceiptsRequest, AcknowledgeReceiptsResponse, ReceiptResult, RecordReceipt,
};
use ottla_shares::SharePartitions;
use ottla_shares::in_flight::{AcknowledgeType, ShareError};
use ottla_shares::leases::Receipt;
use ottla_shares::partitions::key_of;
use ottla_types::{ErrorCode, Offset};

/// Each may get a sentence in the response.
const MAX_RECEIPTS: usize = 500;

pub(super) struct AcknowledgeReceipts {
    pub partitions: Arc<SharePartitions>,
    pub metadata: Arc<dyn MetadataSource>,
}

impl Handler for AcknowledgeReceipts {
    type Request = AcknowledgeReceiptsRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<AcknowledgeReceiptsRequest>,
    ) -> Outcome<AcknowledgeReceiptsResponse> {
        self.begin(call).unwrap_or_else(|error| {
            let (error_code, error_message) = error_fields(Some(&error));
            Outcome::Now(AcknowledgeReceiptsResponse {
                error_code,
                error_message,
                ..Default::default()
            })
        })
    }
}

impl AcknowledgeReceipts {
    fn begin(
        &self,
        Call { request, rights, .. }: Call<AcknowledgeReceiptsRequest>,
    ) -> Result<Outcome<AcknowledgeReceiptsResponse>, ShareError> {
        let invalid = |message| ShareError::new(ErrorCode::InvalidRequest, message);
        let kind = AcknowledgeType::from_code(request.acknowledge_type)
            .filter(|kind| *kind != AcknowledgeType::Gap)
            .ok_or_else(|| invalid("The types of acknowledgements are 1 to 4.".to_owned()))?;
        if request.receipts.len() > MAX_RECEIPTS {
            return Err(invalid(format!("A request has at most {MAX_RECEIPTS} receipts.")));
        }
        check_access(rights.as_ref(), &self.metadata.image(), partition_id(request.topic_id, 0))?;
        let (group, principal) = (Arc::from(&*request.group_id), principal(rights.as_ref()));
        let settings = self.partitions.settings(&group);
        let apply = |&RecordReceipt { partition, offset, proof }: &RecordReceipt| {
            let key = key_of(&group, partition_id(request.topic_id, partition));
            let receipt = Receipt { offset: Offset(offset), proof, principal };
            confirmed(self.partitions.acknowledge_receipt(&key, receipt, kind, &settings).map(Some))
        };
        let applied = join_all(request.receipts.iter().map(apply));
        Ok(Outcome::later(async move {
            let results = applied.await.into_iter().map(|error| {
                let (error_code, error_message) = error_fields(error.as_ref());
                ReceiptResult { error_code, error_message }
            });
            AcknowledgeReceiptsResponse { results: results.collect(), ..Default::default() }
        }))
    }
}
