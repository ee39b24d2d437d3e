//! The cluster's timeline from its brokers. The API is Ottla's own.

use crate::cluster::Cluster;
use crate::error::ClientFailure;
use ottla_protocol::own::describe_timeline::{
    DescribeTimelineRequest, DescribeTimelineResponse, DescribedEvent,
};

/// The only version of the request. It is not advertised, so no version is negotiated.
const VERSION: i16 = 0;

/// The part of the timeline to fetch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TimelinePart {
    /// The newest events, newest first.
    Newest,
    /// The events before the one with this id, newest first.
    Before(i64),
    /// The events after the one with this id, oldest first.
    After(i64),
}

/// Events in the requested order.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct TimelinePage {
    pub events: Vec<DescribedEvent>,
    /// True if there are more.
    pub has_more: bool,
    /// The state of the topic in the request.
    pub topic: TimelineTopicState,
    /// Sentences about the present leaders of that topic: since when and why they lead.
    pub leaders_now: Vec<String>,
}

/// The state of a topic.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum TimelineTopicState {
    /// No topic was requested, or the broker does not support this.
    #[default]
    NotReported,
    Exists,
    /// It existed, but was deleted.
    WasDeleted,
    /// It does not exist, and no event mentions it.
    Unknown,
}

/// The number of requests in a row without news of a burst before that is reported.
const PATIENCE: u32 = 6;

/// Follows the timeline and returns each event once. A burst, i.e. one client's changes to many
/// topics, is returned once it has paused.
#[derive(Debug, Default)]
pub struct Follower {
    last: i64,
    /// Bursts that may continue, each with the number of requests since its last news.
    bursts: Vec<(DescribedEvent, u32)>,
}

impl Follower {
    /// Starts after the event with this id.
    pub fn after(id: i64) -> Follower {
        Follower { last: id, bursts: Vec::new() }
    }

    /// Returns the events since the last call, oldest first. Fetches at most `limit` events.
    ///
    /// # Errors
    /// No broker answers. The next call returns the missed events.
    pub async fn poll(
        &mut self,
        cluster: &Cluster,
        limit: i32,
        topic: Option<&str>,
    ) -> Result<Vec<DescribedEvent>, ClientFailure> {
        let page = cluster.timeline(TimelinePart::After(self.last), limit, topic).await?;
        Ok(self.settle(page.events))
    }

    fn settle(&mut self, events: Vec<DescribedEvent>) -> Vec<DescribedEvent> {
        self.last = events.last().map_or(self.last, |event| event.facts.id);
        self.bursts.iter_mut().for_each(|(_, quiet)| *quiet += 1);
        let mut due = Vec::new();
        for event in events {
            let Some(burst) = &event.facts.burst else {
                due.push(event);
                continue;
            };
            let begun = (burst.since_ms, event.facts.kind, event.facts.asked_by.clone());
            let is_other = |known: &DescribedEvent| {
                let since = known.facts.burst.as_ref().map_or(0, |burst| burst.since_ms);
                (since, known.facts.kind, known.facts.asked_by.clone()) != begun
            };
            self.bursts.retain(|(known, _)| is_other(known));
            self.bursts.push((event, 0));
        }
        let (over, going_on) =
            std::mem::take(&mut self.bursts).into_iter().partition(|(_, quiet)| *quiet >= PATIENCE);
        self.bursts = going_on;
        due.extend(over.into_iter().map(|(event, _)| event));
        due
    }
}

impl Cluster {
    /// Fetches at most `limit` events from any broker, or only those about `topic`. One client's
    /// changes to many topics within a short time are one event.
    ///
    /// # Errors
    /// No broker answers. One that closes the connection has died or has no timeline, so another
    /// one is tried once.
    pub async fn timeline(
        &self,
        part: TimelinePart,
        limit: i32,
        topic: Option<&str>,
    ) -> Result<TimelinePage, ClientFailure> {
        let request = request(part, limit, topic);
        match self.describe_timeline(&request).await {
            Err(failure) if failure.is_retriable() => self.describe_timeline(&request).await,
            outcome => outcome,
        }
    }

    /// Fetches the last `limit` events before the one with this id, newest first, also those in bursts.
    pub(crate) async fn events_before(
        &self,
        id: i64,
        limit: i32,
    ) -> Result<Vec<DescribedEvent>, ClientFailure> {
        let request = DescribeTimelineRequest { before_id: id, limit, ..Default::default() };
        Ok(self.retry("the timeline", || self.describe_timeline(&request)).await?.events)
    }

    async fn describe_timeline(
        &self,
        request: &DescribeTimelineRequest,
    ) -> Result<TimelinePage, ClientFailure> {
        let response: DescribeTimelineResponse =
            self.any().await?.call_at(VERSION, request).await?;
        ClientFailure::check(response.error_code, response.error_message.as_deref())?;
        Ok(TimelinePage {
            events: response.events,
            has_more: response.has_more,
            topic: match response.topic_state {
                1 => TimelineTopicState::Exists,
                2 => TimelineTopicState::WasDeleted,
                3 => TimelineTopicState::Unknown,
                _ => TimelineTopicState::NotReported,
            },
            leaders_now: response.leaders_now.iter().map(|line| line.as_str().to_owned()).collect(),
        })
    }
}

fn request(part: TimelinePart, limit: i32, topic: Option<&str>) -> DescribeTimelineRequest {
    let (before_id, after_id) = match part {
        TimelinePart::Newest => (-1, -1),
        TimelinePart::Before(id) => (id, -1),
        TimelinePart::After(id) => (-1, id),
    };
    let topic = topic.map(Into::into);
    DescribeTimelineRequest { before_id, after_id, limit, topic, in_bursts: true }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_protocol::own::describe_timeline::{TimelineEvent, ToldBurst};

    #[test]
    fn follower_returns_a_burst_once_it_has_paused() {
        let event = |id, burst| DescribedEvent {
            sentence: format!("event {id}").into(),
            facts: TimelineEvent { id, burst, ..TimelineEvent::default() },
        };
        let burst = |since_ms, events| Some(ToldBurst { since_ms, events, ..ToldBurst::default() });
        let mut follower = Follower::after(3);
        let mut due_ids = |events| -> Vec<i64> {
            follower.settle(events).iter().map(|event| event.facts.id).collect()
        };
        assert_eq!(
            due_ids(vec![event(4, None), event(20, burst(7, 16)), event(21, None)]),
            [4, 21]
        );
        assert_eq!(due_ids(vec![event(30, burst(7, 25)), event(31, burst(9, 11))]), [0; 0]);
        for _ in 1..PATIENCE {
            assert_eq!(due_ids(vec![]), [0; 0]);
        }
        assert_eq!(due_ids(vec![event(40, None)]), [40, 30, 31]);
        assert_eq!(follower.last, 40);
    }
}
