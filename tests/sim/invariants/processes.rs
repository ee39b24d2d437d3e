//! Checks what a process claims of itself: that it has lost nothing, that it may serve, that it is the active controller.

use std::collections::BTreeMap;

use ottla_broker::Server;
use ottla_log::PreviousRun;
use ottla_metadata::Image;
use ottla_types::{BrokerEpoch, NodeId, Offset};

use crate::world::machine::Machine;

#[derive(Debug, Default)]
pub struct Processes {
    brokers: BTreeMap<i32, Broker>,
    /// The latest term with an active controller, and the end of the metadata that this one has had.
    reign: Option<(u64, Offset)>,
}

#[derive(Debug, Default)]
struct Broker {
    losses: u64,
    registered: Option<BrokerEpoch>,
    /// Its last registration before it lost unsynced writes.
    lossy: Option<BrokerEpoch>,
}

impl Processes {
    /// Checks the process that runs on a machine. `newest` is the newest metadata that any node has.
    ///
    /// # Errors
    /// A claim is not true.
    pub fn look(
        &mut self,
        machine: &Machine,
        server: &Server,
        newest: Option<&Image>,
    ) -> Result<(), String> {
        let own = server.controller().metadata().image();
        if let Some(term) = server.controller().active_term() {
            // Each leader begins with an entry of its own.
            if let Some((before, end)) =
                self.reign.filter(|(before, end)| *before < term && own.offset() <= *end)
            {
                return Err(format!(
                    "is active in term {term} at {}, and term {before} has reached {end}",
                    own.offset()
                ));
            }
            self.reign = self.reign.max(Some((term, own.offset())));
        }
        let (broker, epoch) = (self.brokers.entry(machine.id).or_default(), machine.registration());
        if std::mem::replace(&mut broker.losses, machine.losses()) != broker.losses {
            broker.lossy = broker.registered;
        }
        broker.registered = epoch.or(broker.registered);
        for directory in server.replicas().into_iter().flat_map(|it| it.directories()) {
            if let PreviousRun::ProcessDied { broker_epoch } = directory.previous_run()
                && Some(broker_epoch) <= broker.lossy
            {
                return Err(format!(
                    "has lost unsynced writes of epoch {broker_epoch}, and takes its logs for whole"
                ));
            }
        }
        let known =
            |image: &Image| image.broker(NodeId(machine.id)).map(|it| (it.broker_epoch, it.fenced));
        match newest.and_then(known) {
            Some((serving, false))
                if epoch == Some(serving) && known(&own).is_none_or(|(it, _)| it < serving) =>
            {
                Err(format!("is in service, and its metadata lacks its registration {serving}"))
            }
            Some(_) | None => Ok(()),
        }
    }
}
