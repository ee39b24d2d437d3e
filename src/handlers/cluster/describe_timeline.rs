//! DescribeTimeline (key 10002), version 0, Ottla's own and not advertised: the events of the
//! cluster in order, with their causes. Answered from this broker's copy of the metadata.

use std::sync::Arc;

use crate::dispatch::{Call, Handler, Outcome};
use crate::large::Describe;
use crate::topics::metadata::topic_bytes;
use ottla_metadata::MetadataSource;
use ottla_metadata::timeline::{Burst, Existence, TimelinePage, TimelineQuery};
use ottla_protocol::Estimate;
use ottla_protocol::own::describe_timeline::{
    DescribeTimelineRequest, DescribeTimelineResponse, DescribedEvent, TimelineEvent,
};
use ottla_security::acl::Operation;

/// No answer has more events, whatever the request's limit.
const MOST_EVENTS: usize = 1_000;

/// The approximate size of an event with its sentence.
const EVENT_BYTES: usize = 256;

pub struct DescribeTimeline {
    pub metadata: Arc<dyn MetadataSource>,
}

impl Handler for DescribeTimeline {
    type Request = DescribeTimelineRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<DescribeTimelineRequest>,
    ) -> Outcome<DescribeTimelineResponse> {
        let image = self.metadata.image();
        let DescribeTimelineRequest { before_id, after_id, limit, topic, in_bursts } = call.request;
        let topic = topic.as_deref();
        let in_bursts = in_bursts && topic.is_none();
        let TimelinePage { events, has_more } = image.events(&TimelineQuery {
            before: Some(before_id).filter(|id| *id >= 0),
            after: Some(after_id).filter(|id| *id >= 0),
            topic,
            in_bursts,
            limit: usize::try_from(limit).unwrap_or(0).min(MOST_EVENTS),
        });
        let may_describe_configs = |resource_type, name: &str| {
            call.rights
                .as_ref()
                .is_none_or(|it| it.sees(Operation::DescribeConfigs, resource_type, name))
        };
        let events = events.iter().map(|event| {
            let event = event.redacted(may_describe_configs);
            let burst = event.collapsed_burst().filter(|_| in_bursts).map(Burst::to_facts);
            let facts = match burst {
                None => event.to_facts(),
                // An event about many topics names none of them.
                Some(burst) => {
                    TimelineEvent { topic: None, burst: Some(burst), ..event.to_facts() }
                }
            };
            DescribedEvent { sentence: event.sentence(in_bursts).into(), facts }
        });
        let leaders = topic.map(|topic| image.leaders_now(topic)).unwrap_or_default();
        Outcome::Now(DescribeTimelineResponse {
            events: events.collect(),
            has_more,
            topic_state: match topic.map(|topic| image.existence(topic)) {
                None => 0,
                Some(Existence::Exists) => 1,
                Some(Existence::WasDeleted) => 2,
                Some(Existence::Unheard) => 3,
            },
            leaders_now: leaders.into_iter().map(Into::into).collect(),
            ..DescribeTimelineResponse::default()
        })
    }
}

impl Describe for DescribeTimeline {
    fn estimate(&self, request: &DescribeTimelineRequest, _: i16, size: &mut Estimate) {
        size.add([usize::try_from(request.limit).unwrap_or(0).min(MOST_EVENTS) * EVENT_BYTES]);
        let image = self.metadata.image();
        size.add(request.topic.iter().filter_map(|name| image.topic(name)).map(topic_bytes));
    }
}
