//! The audit events of nodes and mirrors.

use super::recorder::{Recorder, joined};
use super::recording::Audited;
use ottla_protocol::messages::add_raft_voter::AddRaftVoterRequest;
use ottla_protocol::messages::remove_raft_voter::RemoveRaftVoterRequest;
use ottla_protocol::messages::unregister_broker::UnregisterBrokerRequest;
use ottla_protocol::messages::unregister_controller::UnregisterControllerRequest;
use ottla_protocol::own::alter_mirrors::{AlterMirrorsRequest, COMPARE, PROMOTE, START};
use ottla_security::audit::Activity::{Create, Delete, Update};

/// Requests that name one node, and have one error code.
macro_rules! of_node {
    ($($request:ident, $activity:ident $action:literal, $kind:literal $id:ident;)*) => {
        $(impl Audited for $request {
            fn record(&self, response: Option<&Self::Response>, recorder: &mut Recorder) {
                let (node, code) = (self.$id.to_string(), response.map(|it| it.error_code));
                recorder.record(($activity, $action), ($kind, &node), String::new(), code);
            }
        })*
    };
}

of_node! {
    AddRaftVoterRequest, Create "add to the voters", "Controller" voter_id;
    RemoveRaftVoterRequest, Delete "remove from the voters", "Controller" voter_id;
    UnregisterBrokerRequest, Delete "unregister", "Broker" broker_id;
    UnregisterControllerRequest, Delete "unregister", "Controller" controller_id;
}

/// The properties and files have the credentials for the source, and stay out.
impl Audited for AlterMirrorsRequest {
    fn is_change(&self) -> bool {
        !self.validate_only && self.action != COMPARE
    }

    fn record(&self, response: Option<&Self::Response>, recorder: &mut Recorder) {
        let action = match (self.action, self.is_forced) {
            (START, _) => (Create, "start"),
            (PROMOTE, false) => (Update, "promote"),
            (PROMOTE, true) => (Update, "force the promotion of"),
            (_, false) => (Delete, "stop"),
            (_, true) => (Delete, "force the stop of"),
        };
        // Tools repeat the request until the promotion is complete.
        recorder.is_routine = self.action == PROMOTE;
        let topics = joined(self.topics.iter().map(|it| &**it));
        let name = self.source.as_deref().filter(|_| self.action != PROMOTE).unwrap_or(&topics);
        let lists = [
            ("topics", &self.topics),
            ("excluded topics", &self.excluded_topics),
            ("groups", &self.groups),
            ("excluded groups", &self.excluded_groups),
        ];
        let lists = lists.iter().filter(|(_, list)| !list.is_empty());
        let details =
            lists.map(|(title, list)| format!("{title} [{}]", joined(list.iter().map(|it| &**it))));
        recorder.record(
            action,
            ("Mirror", name),
            joined(details),
            response.map(|it| it.error_code),
        );
    }
}
