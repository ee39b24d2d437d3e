//! Writes the events of one request, and finds the outcome of each in the response.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::sync::{Arc, OnceLock};

use uuid::Uuid;

use ottla_net::requester::Requester;
use ottla_net::server::RequestContext;
use ottla_node::audit::AuditLog;
use ottla_node::security::{Delegation, Rights};
use ottla_security::audit::{Activity, AuditEvent, AuditResult};
use ottla_types::ErrorCode;

/// A type and a name.
pub(super) type Resource<'a> = (&'static str, &'a str);

pub(super) const TOPIC: &str = "Topic";
pub(super) const GROUP: &str = "Group";

/// An error code of a response; none if the outcome is not known.
pub(super) type Code = Option<i16>;

pub(super) struct Recorder {
    log: Arc<AuditLog>,
    pub rights: Rights,
    delegation: Option<Arc<Delegation>>,
    pub version: i16,
    is_cluster_work: bool,
    /// True for changes that applications and nodes make all the time. Repeats of the former are counted
    /// together, and the latter are left out.
    pub is_routine: bool,
    /// The first right that the client lacked.
    denial: Arc<OnceLock<AuditEvent>>,
    has_recorded_denial: bool,
    /// Of the last change that was queued.
    position: Option<u64>,
}

impl Recorder {
    pub fn new(
        log: Arc<AuditLog>,
        context: &RequestContext,
        rights: Rights,
        delegation: Option<Arc<Delegation>>,
        version: i16,
    ) -> Recorder {
        let is_cluster_work =
            context.requester.get() == Some(&Requester::Cluster) && rights.is_node(context);
        Recorder {
            log,
            rights,
            delegation,
            version,
            is_cluster_work,
            is_routine: false,
            denial: Arc::default(),
            has_recorded_denial: false,
            position: None,
        }
    }

    /// Their denials are held back: the event of the change says more.
    pub fn handler_rights(&self) -> Rights {
        self.rights.holding_denial(Arc::clone(&self.denial))
    }

    pub fn was_denied(&self) -> bool {
        self.denial.get().is_some()
    }

    /// For a request that names no resource, or a response that does not show its denial.
    pub fn record_unnamed_denial(&self) {
        if let Some(denial) = self.denial.get().filter(|_| !self.has_recorded_denial) {
            self.log.record(denial.clone());
        }
    }

    /// `action` reads well before the resource: "delete", "create an ACL on".
    pub fn record(
        &mut self,
        (activity, action): (Activity, &str),
        (resource_type, resource): Resource<'_>,
        details: String,
        code: Code,
    ) {
        if self.is_routine && self.is_cluster_work {
            return;
        }
        let mut event = AuditEvent {
            activity,
            action: action.to_owned(),
            resource_type: resource_type.to_owned(),
            resource: resource.to_owned(),
            details,
            ..self.rights.audit_event()
        };
        if let Some(code) = code.and_then(ErrorCode::from_code) {
            event = event.ended_with(code);
        }
        self.has_recorded_denial |= event.result == AuditResult::Denied;
        let position = match self.is_routine {
            true => self.log.record_routine(event),
            false => self.log.record(event),
        };
        self.position = position.or(self.position);
    }

    pub fn until_durable(&self) -> impl Future<Output = ()> + Send + use<> {
        let (log, position) = (Arc::clone(&self.log), self.position);
        async move {
            if let Some(position) = position {
                log.until_durable(position).await;
            }
        }
    }

    /// The name of a topic that is named, or given by its id, as it was when the request came.
    pub fn topic(&self, name: &str, id: Uuid) -> String {
        match self.rights.topic_name(id) {
            _ if id.is_nil() || !name.is_empty() => name.to_owned(),
            Some(name) => name.to_string(),
            None => id.to_string(),
        }
    }

    /// The id of the delegation token with that password; empty if there is none.
    pub fn token(&self, password: &[u8]) -> String {
        let delegation = self.delegation.as_ref();
        delegation.and_then(|it| it.find(self.rights.access(), password)).unwrap_or_default()
    }
}

/// The error codes of a response, by a name and a number such as a partition.
pub(super) struct Codes {
    whole: i16,
    by_key: BTreeMap<(String, i32), i16>,
}

impl Codes {
    /// `whole` is the code of the whole response.
    pub fn new<N: ToString>(whole: i16, items: impl Iterator<Item = (N, i32, i16)>) -> Codes {
        let mut by_key = BTreeMap::new();
        for (name, number, code) in items {
            let known = by_key.entry((name.to_string(), number)).or_insert(code);
            *known = std::cmp::min_by_key(*known, code, |it| rank(Some(*it)));
        }
        Codes { whole, by_key }
    }

    pub fn of(&self, name: &str, number: i32) -> Code {
        let own = self.by_key.get(&(name.to_owned(), number)).copied();
        if self.whole == 0 { own } else { Some(self.whole) }
    }

    /// Lists what was asked for the partitions of a topic. The code is that of the one that got furthest.
    pub fn of_partitions(
        &self,
        topic: &str,
        partitions: impl Iterator<Item = (i32, String)>,
    ) -> (String, Code) {
        let (mut details, mut best) = (String::new(), None);
        for (index, text) in partitions {
            let code = self.of(topic, index);
            let lead = if details.is_empty() { "partition " } else { ", " };
            let _ = write!(details, "{lead}{index}{text}");
            if let Some(error) = code.and_then(ErrorCode::from_code).filter(|it| !it.is_none()) {
                let _ = write!(details, " ({})", error.name());
            }
            best = best.filter(|best| rank(*best) <= rank(code)).or(Some(code));
        }
        (details, best.unwrap_or(Some(ErrorCode::InvalidRequest.code())))
    }
}

/// A failure must not hide a success under the same name.
fn rank(code: Code) -> u8 {
    match code.and_then(ErrorCode::from_code).map_or(AuditResult::Unknown, AuditResult::of) {
        AuditResult::Success => 0,
        AuditResult::Unknown => 1,
        AuditResult::Denied | AuditResult::Failure => 2,
    }
}

pub(super) fn joined(items: impl IntoIterator<Item = impl ToString>) -> String {
    items.into_iter().map(|it| it.to_string()).collect::<Vec<_>>().join(", ")
}
