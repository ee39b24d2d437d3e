//! Records the topics that a client creates by using them.

use std::collections::BTreeSet;

use super::{AuditLog, actor_of};
use ottla_controller::machine::{NewTopic, Reply};
use ottla_metadata::topic_name::{self, SCHEMAS};
use ottla_net::requester::Requester;
use ottla_net::server::RequestContext;
use ottla_protocol::ApiKey;
use ottla_security::audit::{Activity, Actor, AuditEvent};
use ottla_types::ErrorCode;

/// Creations under way. If their client leaves, they are recorded without an outcome.
pub(crate) struct Creations<'a> {
    log: &'a AuditLog,
    event: AuditEvent,
    topics: BTreeSet<String>,
}

impl<'a> Creations<'a> {
    pub fn begin(
        log: &'a AuditLog,
        topics: &[NewTopic],
        api: ApiKey,
        context: &RequestContext,
    ) -> Self {
        let names = topics.iter().map(|it| it.name.clone());
        let is_forwarded = matches!(context.requester.get(), Some(Requester::User { .. }));
        let via = if is_forwarded { "a node" } else { "" };
        let event = AuditEvent {
            actor: Actor { via: via.to_owned(), ..actor_of(context) },
            operation: api.name().to_owned(),
            activity: Activity::Create,
            action: "create".to_owned(),
            resource_type: "Topic".to_owned(),
            details: "on first use".to_owned(),
            ..AuditEvent::default()
        };
        let topics =
            names.filter(|name| !topic_name::is_reserved(name) && name != SCHEMAS).collect();
        Creations { log, event, topics }
    }

    pub async fn finish(mut self, reply: &Result<Reply, ErrorCode>) {
        let all = |code| self.topics.iter().map(|name| (name.clone(), code)).collect();
        let codes: Vec<(String, ErrorCode)> = match reply {
            Ok(Reply::CreatedTopics(results)) => {
                let codes = results
                    .iter()
                    .map(|it| it.result.as_ref().map_or_else(|it| it.code, |_| ErrorCode::None));
                results.iter().map(|it| it.name.clone()).zip(codes).collect()
            }
            Ok(Reply::Refused(refusal)) => all(refusal.code),
            Ok(_) => Vec::new(),
            Err(code) => all(*code),
        };
        let mut last = None;
        for (resource, code) in codes {
            if self.topics.remove(&resource) && code != ErrorCode::TopicAlreadyExists {
                let event = AuditEvent { resource, ..self.event.clone() }.ended_with(code);
                // Clients ask again and again while there is no controller.
                let position = if code.is_none() {
                    self.log.record(event)
                } else {
                    self.log.record_routine(event)
                };
                last = position.or(last);
            }
        }
        if let Some(position) = last {
            self.log.until_durable(position).await;
        }
    }
}

impl Drop for Creations<'_> {
    fn drop(&mut self) {
        for resource in std::mem::take(&mut self.topics) {
            self.log.record(AuditEvent { resource, ..self.event.clone() });
        }
    }
}
