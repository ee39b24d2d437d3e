//! Records what a request asked for, with the outcome that its client is told. It reads both from their bytes, so no
//! handler can forget an event, or a path to one.

use std::marker::PhantomData;
use std::sync::Arc;

use bytes::Bytes;
use futures::FutureExt;

use super::recorder::Recorder;
use crate::dispatch::DispatchRow;
use crate::guards::{Guarded, Verdict};
use ottla_net::server::{Begins, Handled, ServiceResponse};
use ottla_node::audit::AuditLog;
use ottla_node::security::Delegation;
use ottla_protocol::Request;
use ottla_protocol::codec::{Message, Part, Reader};
use ottla_protocol::header::decode_response_header;

/// A request that can change something.
pub(super) trait Audited: Guarded {
    /// False if this one does not, or is no administrative change.
    fn is_change(&self) -> bool {
        true
    }

    /// Records one event for each resource. Without a response the outcome is unknown. Secrets stay out.
    fn record(&self, response: Option<&Self::Response>, recorder: &mut Recorder);
}

pub(super) fn recording<R: Audited>(
    mut row: DispatchRow,
    log: Arc<AuditLog>,
    delegation: Option<Arc<Delegation>>,
) -> DispatchRow {
    let run = row.run;
    row.run = Arc::new(move |context, header, body: Bytes, mut bounds| {
        let version = header.api_version;
        let is_change = |_: &mut _| read::<R>(&body, version).is_some_and(|it| it.is_change());
        let Some(rights) = bounds.rights.take_if(is_change) else {
            return run(context, header, body, bounds);
        };
        let recorder =
            Recorder::new(Arc::clone(&log), &context, rights, delegation.clone(), version);
        bounds.rights = Some(recorder.handler_rights());
        let pending = Pending::<R> { body: Some(body.clone()), recorder, request: PhantomData };
        let handled = run(context, header, body, bounds);
        async move {
            match handled.await {
                Handled::Now(response) => {
                    pending.finish(&response).await;
                    Handled::Now(response)
                }
                Handled::Later(response, begins) => later(pending, response, begins),
            }
        }
        .boxed()
    });
    row
}

fn later<R: Audited>(
    pending: Pending<R>,
    response: impl Future<Output = ServiceResponse> + Send + 'static,
    begins: Begins,
) -> Handled {
    let recorded = async move {
        let response = response.await;
        pending.finish(&response).await;
        response
    };
    Handled::Later(recorded.boxed(), begins)
}

/// A request under way.
struct Pending<R: Audited> {
    /// None once it is recorded.
    body: Option<Bytes>,
    recorder: Recorder,
    request: PhantomData<fn() -> R>,
}

impl<R: Audited> Pending<R> {
    /// Records the outcome. Ends when the events would outlast a crash.
    fn finish(mut self, response: &ServiceResponse) -> impl Future<Output = ()> + Send + use<R> {
        if let Some(response) = read_response::<R>(response, self.recorder.version)
            && let Some(request) = self.take_request()
        {
            request.record(Some(&response), &mut self.recorder);
            self.recorder.record_unnamed_denial();
        }
        self.recorder.until_durable()
    }

    fn take_request(&mut self) -> Option<R> {
        read(&self.body.take()?, self.recorder.version)
    }
}

/// A client that leaves before its response does not take its change back.
impl<R: Audited> Drop for Pending<R> {
    fn drop(&mut self) {
        let Some(mut request) = self.take_request() else { return };
        // The guard records its refusals, and takes out what cannot have been done.
        match request.guard(self.recorder.version, &self.recorder.rights) {
            Verdict::Pass | Verdict::Amend(_) => request.record(None, &mut self.recorder),
            Verdict::Refuse(_) | Verdict::Close(_) => {}
        }
    }
}

fn read<R: Request>(body: &Bytes, version: i16) -> Option<R> {
    R::decode(&mut Reader::new(body.clone()), version).ok()
}

fn read_response<R: Request>(response: &ServiceResponse, version: i16) -> Option<R::Response> {
    match response {
        ServiceResponse::Frame(parts) => {
            let mut reader = Reader::new(Part::join(parts));
            decode_response_header(R::API, version, &mut reader).ok()?;
            R::Response::decode(&mut reader, version).ok()
        }
        ServiceResponse::Throttled(response, _) => read_response::<R>(response, version),
        ServiceResponse::None | ServiceResponse::Close(_) => None,
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;
    use crate::dispatch::{Bounds, Call, Handler, Outcome};
    use ottla_config::security::AccessConfig;
    use ottla_metadata::testing::Seen;
    use ottla_metadata::{AccessRecord, Image, MetadataRecord};
    use ottla_node::audit::AuditParts;
    use ottla_node::security::{Authority, Notices};
    use ottla_node::testing::{context, seams};
    use ottla_protocol::Writer;
    use ottla_protocol::header::RequestHeader;
    use ottla_protocol::messages::delete_topics::{DeleteTopicsRequest, DeleteTopicsResponse};
    use ottla_security::acl::{Acl, Operation, PatternType, Permission, ResourceType};
    use ottla_security::audit::{AuditResult, Stored};
    use ottla_types::NodeId;

    struct NeverResponds;

    impl Handler for NeverResponds {
        type Request = DeleteTopicsRequest;

        async fn handle(self: Arc<Self>, _: Call<Self::Request>) -> Outcome<DeleteTopicsResponse> {
            Outcome::later(std::future::pending())
        }
    }

    #[tokio::test]
    async fn client_that_leaves_before_its_response_is_recorded() {
        let (seams, metadata, node_id) = (seams(), Arc::new(Seen::default()), NodeId(1));
        let acl = Acl {
            resource_type: ResourceType::Topic,
            pattern_type: PatternType::Literal,
            name: "mine".to_owned(),
            principal: Acl::EVERYBODY.to_owned(),
            host: Acl::ANY.to_owned(),
            operation: Operation::Delete,
            permission: Permission::Allow,
        };
        let mut image = Image::default();
        image.apply(&MetadataRecord::Access(AccessRecord::Acl { acl, is_there: true })).unwrap();
        metadata.image.store(Arc::new(image));
        let parts = AuditParts {
            node_id,
            directory: "/".into(),
            past: Default::default(),
            metadata: metadata.clone(),
        };
        let log = AuditLog::open(true, parts, &seams).unwrap().unwrap();
        let notices = Arc::new(Notices::new(node_id));
        let authority = Authority::new(AccessConfig::default(), metadata, seams.clock, notices);
        let rights = Some(Arc::new(authority.with_audit(Some(log.clone()))).rights(&context()));

        let (topic_names, mut body) = (vec!["mine".into(), "yours".into()], Writer::new());
        DeleteTopicsRequest { topic_names, ..Default::default() }.encode(&mut body, 1).unwrap();
        let header =
            RequestHeader { api_key: 20, api_version: 1, correlation_id: 0, client_id: None };
        let row =
            recording::<DeleteTopicsRequest>(DispatchRow::new(NeverResponds), log.clone(), None);
        drop(row.run(context(), header, body.into_bytes(), Bounds { rights, charge: None }).await);

        log.flush().await;
        let spool = seams.disk.read("/ottla-audit-spool".as_ref()).unwrap();
        let events = spool.split(|it| *it == b'\n').filter_map(Stored::decode);
        let found: Vec<_> = events.map(|it| (it.event.resource, it.event.result)).collect();
        let expected = [("yours", AuditResult::Denied), ("mine", AuditResult::Unknown)];
        assert_eq!(found, expected.map(|(name, result)| (name.to_owned(), result)));
    }
}
