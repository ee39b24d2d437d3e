//! Which requests count towards which quota, and when a client may go on.

use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;

use super::world::{Still, context, image};
use ottla_handlers::dispatch::{Bounds, Call, DispatchRow, Handler, Outcome};
use ottla_metadata::{AccessRecord, Limit, MetadataRecord};
use ottla_net::server::{Handled, RequestContext, ServiceResponse};
use ottla_node::security::limits::Limits;
use ottla_protocol::ApiKey;
use ottla_protocol::codec::{Message, Writer};
use ottla_protocol::header::RequestHeader;
use ottla_protocol::messages::fetch::{FetchRequest, FetchResponse};
use ottla_security::quota::{Entity, Named, Quantity};
use ottla_types::TimestampMs;
use ottla_types::clock::ManualClock;

const MIB: usize = 1 << 20;

/// Limits as the metadata has them, and the clock by which they count.
fn limits(quotas: &[(Entity, Quantity, f64)]) -> (Arc<Limits>, Arc<ManualClock>) {
    let mut image = (*image(&[("t", &[1, 1, 1])])).clone();
    for (entity, quantity, limit) in quotas {
        let (entity, quantity, limit) = (entity.clone(), *quantity, Some(Limit(*limit)));
        let record = AccessRecord::Quota { entity, quantity, limit };
        image.apply(&MetadataRecord::Access(record)).unwrap();
    }
    let clock = Arc::new(ManualClock::at(TimestampMs(0)));
    let limits = Arc::new(Limits::new(clock.clone(), Arc::new(Still(Arc::new(image)))));
    // One poll reads the quotas; the metadata do not change afterwards.
    let _ = Arc::clone(&limits).follow(|_| ()).now_or_never();
    (limits, clock)
}

fn user(name: &str) -> Entity {
    Entity { user: Some(Named::Name(name.to_owned())), ..Entity::default() }
}

fn of(user: &str) -> RequestContext {
    let context = context();
    RequestContext { principal: format!("User:{user}").into(), ..(*context).clone() }
}

#[test]
fn each_request_counts_towards_its_own_quota() {
    let rates = [(Quantity::ProducerByteRate, 1024.0), (Quantity::ConsumerByteRate, 1024.0)];
    let (limits, clock) = limits(&rates.map(|(quantity, limit)| (user("ada"), quantity, limit)));
    for (who, api, sent, received, is_throttled) in [
        ("ada", ApiKey::Produce, MIB, 0, true),
        ("ada", ApiKey::Produce, 10, MIB, false),
        ("ada", ApiKey::Fetch, 10, MIB, true),
        ("ada", ApiKey::Fetch, MIB, 10, false),
        ("ada", ApiKey::Metadata, MIB, MIB, false),
        ("bob", ApiKey::Produce, MIB, MIB, false),
    ] {
        clock.advance(Duration::from_secs(60));
        let charge = limits.begin(&of(who), api, sent).unwrap();
        let throttle_time = charge.answered(received, charge.worked());
        assert_eq!(
            !throttle_time.is_zero(),
            is_throttled,
            "{who} {api:?} {sent} {received}: {throttle_time:?}"
        );
    }
}

struct EmptyFetch;

impl Handler for EmptyFetch {
    type Request = FetchRequest;

    async fn handle(self: Arc<Self>, _: Call<FetchRequest>) -> Outcome<FetchResponse> {
        Outcome::Now(FetchResponse::default())
    }
}

#[tokio::test]
async fn consumer_byte_rate_throttles_consumers_but_not_followers() {
    let (limits, _) = limits(&[(user("ada"), Quantity::ConsumerByteRate, 0.001)]);
    for (api_version, replica_id) in [(12, -1), (12, 2), (15, -1), (15, 2)] {
        let (mut request, mut body) = (FetchRequest::default(), Writer::new());
        match api_version {
            15.. => request.replica_state.replica_id = replica_id,
            _ => request.replica_id = replica_id,
        }
        request.encode(&mut body, api_version).unwrap();
        let header = RequestHeader { api_key: 1, api_version, correlation_id: 0, client_id: None };
        let bounds = Bounds { rights: None, charge: limits.begin(&of("ada"), ApiKey::Fetch, 0) };
        let row = DispatchRow::new(EmptyFetch);
        let handled = row.run(Arc::new(of("ada")), header, body.into_bytes(), bounds).await;
        let Handled::Now(response) = handled else { panic!("the response waits") };
        let is_throttled = matches!(response, ServiceResponse::Throttled(..));
        assert_eq!(is_throttled, replica_id < 0, "version {api_version}, replica {replica_id}");
    }
}

#[test]
fn request_time_quota_counts_for_all_requests() {
    let (limits, clock) = limits(&[(user("ada"), Quantity::RequestPercentage, 1.0)]);
    for (who, is_throttled) in [("ada", true), ("bob", false)] {
        let charge = limits.begin(&of(who), ApiKey::Metadata, 0).unwrap();
        clock.advance(Duration::from_secs(1));
        assert_eq!(!charge.worked().is_zero(), is_throttled, "{who}");
    }
}

#[test]
fn controller_mutation_quota_allows_a_burst_then_throttles() {
    let (limits, clock) = limits(&[(user("ada"), Quantity::ControllerMutationRate, 1.0)]);
    let begin = |who: &str| limits.begin(&of(who), ApiKey::CreateTopics, 0).unwrap();
    // As in Kafka, a burst that begins within the quota may go beyond it.
    let first = begin("ada");
    assert!(first.changes(100, true));
    assert_eq!(first.answered(0, Duration::ZERO), Duration::ZERO);
    let second = begin("ada");
    assert!(!second.changes(1, true), "a client that knows the error gets it");
    let throttle_time = second.answered(0, Duration::ZERO);
    assert!(!throttle_time.is_zero());
    let old = begin("ada");
    assert!(old.changes(1, false), "an old client only has to rest");
    assert!(old.answered(0, Duration::ZERO) >= throttle_time);
    assert!(begin("bob").changes(1_000, true));
    clock.advance(Duration::from_secs(200));
    assert!(begin("ada").changes(1, true));
    assert_eq!(first.partitions_of("t"), 3);
}

#[test]
fn no_request_is_charged_without_quotas() {
    let (limits, _) = limits(&[]);
    assert!(limits.begin(&of("ada"), ApiKey::Produce, MIB).is_none());
}
