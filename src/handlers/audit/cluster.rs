//! The audit events of nodes, mirrors and restores.

use super::recorder::{Recorder, joined};
use super::recording::Audited;
use ottla_protocol::messages::add_raft_voter::AddRaftVoterRequest;
use ottla_protocol::messages::remove_raft_voter::RemoveRaftVoterRequest;
use ottla_protocol::messages::unregister_broker::UnregisterBrokerRequest;
use ottla_protocol::messages::unregister_controller::UnregisterControllerRequest;
use ottla_protocol::own::alter_mirrors::{
    AlterMirrorsRequest, COMPARE, PROMOTE, REVERSE, REVERSE_STANDBY, START, START_STANDBY,
    TRUNCATE, USERS,
};
use ottla_protocol::own::restore_cluster::RestoreClusterRequest;
use ottla_security::audit::Activity::{Create, Delete, Other, Update};

/// The progress of a promotion that has changed nothing, and of one that is done.
const WAITING: i8 = 0;
const PROMOTED: i8 = 3;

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
        let progress = response.filter(|it| it.error_code == 0).map(|it| it.progress);
        let (activity, action) = match (self.action, progress) {
            (START, _) => (Create, "start"),
            (START_STANDBY, _) => (Create, "start as a standby"),
            (REVERSE, _) => (Create, "reverse"),
            (REVERSE_STANDBY, _) => (Create, "reverse as a standby"),
            (USERS, _) => (Other, "read the credentials of users for"),
            (TRUNCATE, _) => (Delete, "truncate"),
            (PROMOTE, Some(WAITING)) => return,
            (PROMOTE, Some(PROMOTED)) => (Update, "complete the promotion of"),
            (PROMOTE, _) => (Update, "begin the promotion of"),
            _ => (Delete, "stop"),
        };
        let action = format!("{}{action}", if self.is_forced { "forcibly " } else { "" });
        // Tools repeat the request until the promotion is complete, and a standby asks for the users all the time.
        recorder.is_routine = matches!(self.action, PROMOTE | USERS);
        // Without topics a request is about all, and only its response names them.
        let names = response.iter().flat_map(|it| &it.topics).map(|it| &*it.name);
        let mut name = joined(names.chain(self.tails.iter().map(|it| &*it.topic)));
        let source = response.map(|it| &*it.source_cluster_id).filter(|it| !it.is_empty());
        let source = self.source.as_deref().or(source);
        if name.is_empty() {
            name = source.map_or_else(|| joined(self.topics.iter().map(|it| &**it)), str::to_owned);
        }
        if name.is_empty() {
            name.push_str("<all>");
        }
        let lists = [
            ("topics", &self.topics),
            ("excluded topics", &self.excluded_topics),
            ("groups", &self.groups),
            ("excluded groups", &self.excluded_groups),
        ];
        let lists = lists.iter().filter(|(_, list)| !list.is_empty());
        let details =
            lists.map(|(title, list)| format!("{title} [{}]", joined(list.iter().map(|it| &**it))));
        let details = source.map(|it| format!("source {it}")).into_iter().chain(details);
        recorder.record(
            (activity, &action),
            ("Mirror", &name),
            joined(details),
            response.map(|it| it.error_code),
        );
    }
}

/// The URL stays out: it may have a secret by mistake.
impl Audited for RestoreClusterRequest {
    fn is_change(&self) -> bool {
        !self.validate_only
    }

    fn record(&self, response: Option<&Self::Response>, recorder: &mut Recorder) {
        let action = if self.hands_over {
            (Update, "take ownership of the objects of")
        } else {
            (Create, "restore")
        };
        let name = response.map_or("", |it| &*it.cluster_id);
        recorder.record(action, ("Cluster", name), String::new(), response.map(|it| it.error_code));
    }
}
