//! What a thread puts into its heartbeats. Like Kafka Streams 4.4 it sends a field only if it has changed, and
//! all of them again after a heartbeat has failed.

use std::collections::BTreeMap;
use std::time::Duration;

use ottla_protocol::messages::streams_group_heartbeat::{
    StreamsEndpointPartitions, StreamsGroupHeartbeatRequest, StreamsTaskOffset,
};

use super::plan::ACCEPTABLE_LAG;
use super::scene::Endpoints;
use super::topology::{self, Role, Task, Tasks, in_role};

/// The end offset of a changelog from which no record has come since its task was opened.
pub const UNKNOWN_END: i64 = i64::MAX;

pub type Offsets = BTreeMap<Task, i64>;

/// What a thread has.
pub struct Report<'a> {
    pub tasks: &'a Tasks,
    /// The offsets and the end offsets. An old client has none.
    pub offsets: Option<(Offsets, Offsets)>,
}

/// What was sent since the last failure.
#[derive(Debug, Default)]
pub struct Sent {
    tasks: Option<Tasks>,
    offsets: Option<Offsets>,
    ends: Option<Offsets>,
    offsets_at: Duration,
}

impl Sent {
    /// Adds the fields that are due. `interval` is the one for offsets.
    pub fn fill(
        &mut self,
        request: &mut StreamsGroupHeartbeatRequest,
        report: Report<'_>,
        (now, interval): (Duration, Duration),
    ) {
        let joins = request.member_epoch == 0;
        if joins {
            *self = Sent::default();
        }
        let has_changed = self.tasks.as_ref() != Some(report.tasks);
        if has_changed {
            request.active_tasks = Some(topology::to_ids(report.tasks, Role::Active));
            request.standby_tasks = Some(topology::to_ids(report.tasks, Role::Standby));
            request.warmup_tasks = Some(topology::to_ids(report.tasks, Role::Warmup));
            self.tasks = (!joins).then(|| report.tasks.clone());
        }
        let Some((offsets, ends)) = report.offsets else { return };
        let lag = |task| Some(ends.get(&task)? - offsets.get(&task)?);
        let is_warm =
            in_role(report.tasks, Role::Warmup).filter_map(lag).any(|lag| lag <= ACCEPTABLE_LAG);
        if has_changed || is_warm || now >= self.offsets_at + interval {
            request.task_offsets = if_changed(&mut self.offsets, offsets);
            request.task_end_offsets = if_changed(&mut self.ends, ends);
            if request.task_offsets.is_some() || request.task_end_offsets.is_some() {
                self.offsets_at = now;
            }
        }
    }
}

fn if_changed(sent: &mut Option<Offsets>, offsets: Offsets) -> Option<Vec<StreamsTaskOffset>> {
    let entry = |(task, offset): (&Task, &i64)| StreamsTaskOffset {
        subtopology_id: task.subtopology().into(),
        partition: task.partition(),
        offset: *offset,
    };
    (sent.as_ref() != Some(&offsets)).then(|| sent.insert(offsets).iter().map(entry).collect())
}

/// Reads the endpoints of a response. Of two entries for one endpoint the later counts, as in clients before 4.4.
pub fn endpoints(entries: &[StreamsEndpointPartitions]) -> Endpoints {
    let mut endpoints = Endpoints::new();
    for entry in entries {
        let mut tasks = Tasks::new();
        let lists =
            [(&entry.standby_partitions, Role::Standby), (&entry.active_partitions, Role::Active)];
        for (list, role) in lists {
            for it in list {
                tasks.extend(it.partitions.iter().map(|at| (Task::reading(&it.topic, *at), role)));
            }
        }
        endpoints.insert(entry.user_endpoint.host.to_string(), tasks);
    }
    endpoints.retain(|_, tasks| !tasks.is_empty());
    endpoints
}
