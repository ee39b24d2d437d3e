//! The broker's side of its life in the cluster. It registers, sends heartbeats, asks to be
//! unfenced once its logs are loaded and it knows its own registration, and shuts down in order. A
//! broker whose last answered heartbeat was sent longer ago than its session may have been given up
//! by the controller: it then leads only where its replicas confirm that (rule `outage`).

use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::task::JoinSet;

pub use crate::heartbeat::BrokerState;

use crate::handle::{Controller, Submitter};
use crate::heartbeat::{Heartbeats, Round, SessionChange, Step, decide};
use crate::machine::{Command, ControllerRefusal, RegisterBroker, Reply};
use crate::peer::message::{
    BrokerHeartbeatRequest, BrokerHeartbeatResponse, PeerRequest, PeerResponse,
};
use ottla_log::{LastRegistration, LogDirectory, StorageError};
use ottla_metadata::{Endpoint, Image};
use ottla_storage::{Offload, offload};
use ottla_types::{BrokerEpoch, Clock, ErrorCode, Monotonic, NodeId, watch};

/// Pause between two attempts to register.
const REGISTER_PAUSE: Duration = Duration::from_millis(100);
/// Time limit for one attempt to register.
const REGISTER_PATIENCE: Duration = Duration::from_secs(10);

/// A broker's registration, and the intervals of its heartbeats.
#[derive(Debug, Clone)]
pub struct LifecycleOptions {
    /// The registration at the start. Its listeners and online directories may change later.
    pub registration: RegisterBroker,
    /// `broker.heartbeat.interval.ms`
    pub heartbeat: Duration,
    /// `broker.session.timeout.ms`
    pub session: Duration,
    /// The data directories. Each stores the registration durably before the broker asks to be
    /// unfenced, so that the next run can show how this one ended (rule `unclean`).
    pub directories: Vec<Arc<LogDirectory>>,
    pub offload: Arc<dyn Offload>,
}

/// A broker's requests to the controller. [`Controller`] implements this; tests have a double.
pub trait ControllerChannel: Send + Sync + 'static {
    fn submit(
        &self,
        command: Command,
        deadline: Monotonic,
    ) -> impl Future<Output = Result<Reply, ErrorCode>> + Send;
    fn heartbeat(
        &self,
        request: BrokerHeartbeatRequest,
        patience: Duration,
    ) -> impl Future<Output = Result<BrokerHeartbeatResponse, ErrorCode>> + Send;
    /// Returns a broker's last registration; none as well if the controller is too old to tell.
    fn last_registration(
        &self,
        _node_id: NodeId,
        _deadline: Monotonic,
    ) -> impl Future<Output = Result<Option<LastRegistration>, ErrorCode>> + Send {
        async { Ok(None) }
    }
    /// Returns the newest image.
    fn image(&self) -> Arc<Image>;
    /// True if a witness has just vouched that this broker is alive. Without one, another broker
    /// may lead in its place.
    fn is_vouched_for(&self) -> bool;
}

impl ControllerChannel for Controller {
    async fn submit(&self, command: Command, deadline: Monotonic) -> Result<Reply, ErrorCode> {
        Controller::submit(self, command, Submitter::internal(deadline)).await
    }

    async fn heartbeat(
        &self,
        request: BrokerHeartbeatRequest,
        patience: Duration,
    ) -> Result<BrokerHeartbeatResponse, ErrorCode> {
        Controller::heartbeat(self, request, patience).await
    }

    async fn last_registration(
        &self,
        node_id: NodeId,
        deadline: Monotonic,
    ) -> Result<Option<LastRegistration>, ErrorCode> {
        match self.call_active(deadline, |_| PeerRequest::DescribeRegistration(node_id)).await {
            Ok(PeerResponse::Registration(registration)) => registration,
            Ok(_) => Err(ErrorCode::UnknownServerError),
            Err(ErrorCode::UnsupportedVersion) => Ok(Some(LastRegistration::unknown())),
            Err(error) => Err(error),
        }
    }

    fn image(&self) -> Arc<Image> {
        self.metadata().image()
    }

    fn is_vouched_for(&self) -> bool {
        self.pulse.is_vouched_for()
    }
}

/// A broker's registration and heartbeats, which end when this is dropped.
pub struct BrokerLifecycle {
    shared: Arc<Shared>,
    is_vouched_for: Box<dyn Fn() -> bool + Send + Sync>,
    tasks: Mutex<JoinSet<()>>,
}

struct Shared {
    clock: Arc<dyn Clock>,
    session: Duration,
    state: watch::Sender<BrokerState>,
    wishes: Mutex<Wishes>,
    /// The broker's listeners, if they have changed since it started.
    endpoints: Mutex<Option<Vec<Endpoint>>>,
    hurry: Notify,
    heard: Mutex<Heard>,
    failed: watch::Sender<Option<String>>,
}

#[derive(Debug, Clone, Copy, Default)]
struct Wishes {
    logs_loaded: bool,
    stop: bool,
    register_again: bool,
    is_unreachable: bool,
}

/// The controller's last answers.
#[derive(Debug, Clone, Copy, Default)]
struct Heard {
    /// Send time of the last answered heartbeat; none if the answer was that the broker is fenced.
    /// After a session without an answer it is set again only once this node knows who leads in the
    /// broker's place.
    sent: Option<Monotonic>,
    /// Time of the controller's last answer that the broker is fenced. Others have led since, and
    /// it is unfenced again only once it knows that.
    given_up: Option<Monotonic>,
}

impl Shared {
    fn is_live(&self) -> bool {
        let sent = self.heard.lock().sent;
        sent.is_some_and(|sent| self.clock.monotonic() <= sent.plus(self.session))
    }

    /// Records the send time of an answered heartbeat, or none if the controller has given the
    /// broker up.
    fn note(&self, sent: Option<Monotonic>) {
        let mut heard = self.heard.lock();
        if sent.is_none() && heard.sent.is_some() {
            heard.given_up = Some(self.clock.monotonic());
        }
        heard.sent = sent;
    }
}

impl BrokerLifecycle {
    /// Starts to register, in the background.
    pub fn start<L: ControllerChannel>(
        options: LifecycleOptions,
        link: Arc<L>,
        clock: Arc<dyn Clock>,
    ) -> BrokerLifecycle {
        let shared = Arc::new(Shared {
            clock,
            session: options.session,
            state: watch::Sender::new(BrokerState::Unregistered),
            wishes: Mutex::default(),
            endpoints: Mutex::default(),
            hurry: Notify::new(),
            heard: Mutex::default(),
            failed: watch::Sender::new(None),
        });
        let mut tasks = JoinSet::new();
        let channel = Arc::clone(&link);
        let is_vouched_for = Box::new(move || channel.is_vouched_for());
        tasks.spawn(live(options, link, Arc::clone(&shared)));
        BrokerLifecycle { shared, is_vouched_for, tasks: Mutex::new(tasks) }
    }

    /// Follows the broker's state.
    pub fn state(&self) -> watch::Receiver<BrokerState> {
        self.shared.state.subscribe()
    }

    /// Follows the reason why the broker can never register, once there is one: the process has to
    /// exit then.
    pub fn failure(&self) -> watch::Receiver<Option<String>> {
        self.shared.failed.subscribe()
    }

    /// Returns the current registration.
    pub fn broker_epoch(&self) -> Option<BrokerEpoch> {
        match *self.shared.state.borrow() {
            BrokerState::Fenced(epoch)
            | BrokerState::Running(epoch)
            | BrokerState::Stopping(epoch) => Some(epoch),
            BrokerState::Unregistered | BrokerState::Stopped => None,
        }
    }

    /// True if the controller cannot have given this broker up: the last heartbeat that it answered
    /// was sent within the session, and the answer was not that the broker is fenced. The metadata
    /// that deposes a fenced broker may arrive later than that answer. A live broker has to wait for
    /// [`Self::may_answer`] before it answers.
    pub fn is_live(&self) -> bool {
        self.shared.is_live()
    }

    /// Returns the age of the last answered heartbeat; none if the answer was that the broker is fenced.
    pub fn session_age(&self) -> Option<Duration> {
        let sent = self.shared.heard.lock().sent?;
        Some(self.now().since(sent))
    }

    pub fn session_timeout(&self) -> Duration {
        self.shared.session
    }

    /// True if the controller has said since then that this broker is fenced.
    pub fn was_fenced_since(&self, time: Monotonic) -> bool {
        self.shared.heard.lock().given_up.is_some_and(|at| at >= time)
    }

    /// A broker to which no other can connect sends no heartbeats, and so is fenced.
    pub fn set_unreachable(&self, is_unreachable: bool) {
        self.shared.wishes.lock().is_unreachable = is_unreachable;
    }

    /// True from before the controller can know of a controlled shutdown.
    pub fn is_stopping(&self) -> bool {
        self.shared.wishes.lock().stop
    }

    pub fn is_unreachable(&self) -> bool {
        self.shared.wishes.lock().is_unreachable
    }

    /// Tells whether a leader or coordinator here may send its answer to a request of the time
    /// `received_at`: it may if no other broker can have begun to answer in its place since then. `None`
    /// while that is not known, as a witness or the controller may be late on a busy machine.
    pub fn may_answer(&self, received_at: Monotonic) -> Option<bool> {
        let now = self.shared.clock.monotonic();
        let Heard { sent, given_up } = *self.shared.heard.lock();
        if given_up.is_some_and(|at| at >= received_at) {
            return Some(false);
        }
        // A broker that was out of service all the time has refused the request.
        let Some(sent) = sent else { return Some(true) };
        let ends = sent.plus(self.shared.session);
        if now <= ends {
            (self.is_vouched_for)().then_some(true)
        } else if ends < received_at {
            // Each partition has refused the request, or has asked its replicas.
            Some(true)
        } else {
            (now > ends.plus(self.shared.session)).then_some(false)
        }
    }

    /// Returns the current time for [`Self::may_answer`].
    pub fn now(&self) -> Monotonic {
        self.shared.clock.monotonic()
    }

    /// Notes that the logs are loaded, so that the broker asks to be unfenced.
    pub fn logs_loaded(&self) {
        self.shared.wishes.lock().logs_loaded = true;
        self.shared.hurry.notify_one();
    }

    /// Notes that this node's metadata has the broker unfenced. It is live only once the answer to a
    /// heartbeat says so too, so that is sent at once. Waits for it, at most for `patience`.
    pub async fn confirm_unfenced(&self, patience: Duration) {
        self.shared.hurry.notify_one();
        let mut state = self.state();
        let confirmed = state.wait_for(|state| !matches!(state, BrokerState::Fenced(_)));
        let _ = tokio::time::timeout(patience, confirmed).await;
    }

    /// Changes the broker's listeners and tells the cluster.
    pub fn set_endpoints(&self, endpoints: Vec<Endpoint>) {
        *self.shared.endpoints.lock() = Some(endpoints);
        self.shared.wishes.lock().register_again = true;
        self.shared.hurry.notify_one();
    }

    /// Controlled shutdown: has other leaders elected, and waits for that for at most `patience`,
    /// and only while a controller answers. Returns true if it went in order.
    pub async fn shutdown(&self, patience: Duration) -> bool {
        self.shared.wishes.lock().stop = true;
        self.shared.hurry.notify_one();
        let mut tasks = std::mem::take(&mut *self.tasks.lock());
        let ended = tokio::time::timeout(patience, tasks.join_next()).await;
        if ended.is_err() {
            tracing::warn!("this broker still leads partitions after {patience:?}");
        }
        tasks.shutdown().await;
        *self.shared.state.borrow() == BrokerState::Stopped
    }
}

/// Registers and heartbeats until the broker has stopped or can never register.
async fn live<L: ControllerChannel>(options: LifecycleOptions, link: Arc<L>, shared: Arc<Shared>) {
    let node_id = options.registration.node_id;
    loop {
        let broker_epoch = match register(&options, &*link, &shared).await {
            Ok(broker_epoch) => broker_epoch,
            Err(reason) => {
                tracing::error!("{reason}");
                shared.failed.send_replace(Some(reason));
                return;
            }
        };
        tracing::info!(node = %node_id, epoch = %broker_epoch, "the broker is registered");
        in_each_directory(&options, move |it| it.set_broker_epoch(broker_epoch)).await;
        shared.state.send_replace(BrokerState::Fenced(broker_epoch));
        match heartbeat(&options, &*link, &shared, broker_epoch).await {
            Ended::Stopped => {
                shared.state.send_replace(BrokerState::Stopped);
                return;
            }
            Ended::Unheard => return,
            Ended::Unknown if shared.wishes.lock().stop => return,
            Ended::Unknown => {}
        }
        tracing::warn!(node = %node_id, "the controller does not know this registration: registering again");
        shared.note(None);
        shared.state.send_replace(BrokerState::Unregistered);
    }
}

/// Has each directory find out whether it is an old copy, before the registration outdates the evidence.
async fn prepare_registration(options: &LifecycleOptions, last: Option<LastRegistration>) {
    let incarnation = options.registration.incarnation;
    in_each_directory(options, move |directory| {
        directory.prepare_registration_blocking(incarnation, last.as_ref())
    })
    .await;
}

/// Runs `note` for each directory that works. After an error the directory is offline, or counts as
/// unclean at the next start, which is the safe side.
async fn in_each_directory(
    options: &LifecycleOptions,
    note: impl Fn(&LogDirectory) -> Result<(), StorageError> + Clone + Send + 'static,
) {
    for directory in options.directories.iter().filter(|directory| !directory.is_offline()) {
        let (noting, note) = (Arc::clone(directory), note.clone());
        match offload(&*options.offload, move || note(&noting)).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => tracing::warn!("{}: {error}", directory.path().display()),
            Err(error) => tracing::warn!("{}: {error}", directory.path().display()),
        }
    }
}

/// Registers, however long it takes. Returns only errors that trying again does not mend.
async fn register<L: ControllerChannel>(
    options: &LifecycleOptions,
    link: &L,
    shared: &Shared,
) -> Result<BrokerEpoch, String> {
    let mut explained = None;
    loop {
        let deadline = shared.clock.monotonic().plus(REGISTER_PATIENCE);
        shared.wishes.lock().register_again = false;
        let attempt = async {
            let last = link.last_registration(options.registration.node_id, deadline).await?;
            prepare_registration(options, last).await;
            let deadline = shared.clock.monotonic().plus(REGISTER_PATIENCE);
            link.submit(Command::RegisterBroker(registration_now(options, shared)), deadline).await
        };
        let problem = match attempt.await {
            Ok(Reply::Registered { broker_epoch }) => return Ok(broker_epoch),
            Ok(Reply::Refused(refusal)) if is_final(refusal.code) => {
                return Err(refused_for_good(options, &refusal));
            }
            Ok(Reply::Refused(refusal)) => refusal.to_string(),
            Ok(other) => format!("an answer to another question: {other:?}"),
            Err(code) => code.message().to_owned(),
        };
        if explained.as_ref() != Some(&problem) {
            tracing::info!("waiting to be registered: {problem}");
            explained = Some(problem);
        }
        tokio::time::sleep(REGISTER_PAUSE).await;
    }
}

/// Returns the registration with the directories that work at this moment and the current
/// listeners.
fn registration_now(options: &LifecycleOptions, shared: &Shared) -> RegisterBroker {
    let mut registration = options.registration.clone();
    if let Some(endpoints) = &*shared.endpoints.lock() {
        registration.endpoints.clone_from(endpoints);
    }
    for directory in options.directories.iter().filter(|directory| directory.is_offline()) {
        let failed = directory.directory_id();
        registration.directories.retain(|registered| registered.id != failed);
        registration.has_offline_directories = true;
    }
    registration
}

/// Returns the problem and the advice in one line.
fn refused_for_good(options: &LifecycleOptions, refusal: &ControllerRefusal) -> String {
    let advice = match refusal.code {
        ErrorCode::InconsistentClusterId => {
            let paths = options.directories.iter().map(|it| it.path().display().to_string());
            let paths = paths.collect::<Vec<_>>().join(", ");
            format!(
                "cluster.id in the meta.properties of {paths} names another cluster than the one that \
                 this node found; set log.dirs to this cluster's directories (or empty ones), or \
                 controller.quorum.voters to the other cluster"
            )
        }
        ErrorCode::UnsupportedVersion => "run the cluster's version of ottla".to_owned(),
        _ => "correct its configuration".to_owned(),
    };
    format!("the cluster does not register this broker: {refusal}; {advice}")
}

/// True for errors that trying again does not mend, such as another cluster, or features that this
/// broker lacks.
fn is_final(code: ErrorCode) -> bool {
    matches!(
        code,
        ErrorCode::InconsistentClusterId
            | ErrorCode::UnsupportedVersion
            | ErrorCode::InvalidRegistration
    )
}

#[derive(Debug, PartialEq, Eq)]
enum Ended {
    Stopped,
    /// The broker is to stop, and no controller answers.
    Unheard,
    Unknown,
}

/// Sends heartbeats for as long as this registration lasts.
async fn heartbeat<L: ControllerChannel>(
    options: &LifecycleOptions,
    link: &L,
    shared: &Shared,
    broker_epoch: BrokerEpoch,
) -> Ended {
    let mut heartbeats = Heartbeats {
        broker_epoch,
        interval: options.heartbeat,
        session: options.session,
        answered: shared.clock.monotonic(),
        catch_up_to: None,
    };
    loop {
        let wishes = *shared.wishes.lock();
        if wishes.register_again
            && let Err(reason) = register(options, link, shared).await
        {
            tracing::error!("the cluster does not learn of the changed listeners: {reason}");
        }
        let round = send_heartbeat(options, link, shared, broker_epoch, wishes).await;
        let (next, step) = decide(heartbeats, &round, shared.clock.monotonic());
        heartbeats = next;
        let pause = match carry_out(options, link, shared, broker_epoch, round.sent, step).await {
            ControlFlow::Continue(pause) => pause,
            ControlFlow::Break(ended) => return ended,
        };
        tokio::select! {
            biased;
            () = shared.hurry.notified() => {}
            () = tokio::time::sleep(pause) => {}
        }
    }
}

/// Sends one heartbeat, and returns all that the decision about it depends on.
async fn send_heartbeat<L: ControllerChannel>(
    options: &LifecycleOptions,
    link: &L,
    shared: &Shared,
    broker_epoch: BrokerEpoch,
    wishes: Wishes,
) -> Round {
    let (node_id, image) = (options.registration.node_id, link.image());
    // A broker that was given up must know so before it serves again: anything it found until then
    // is of no use.
    let knows_that_it_is_fenced = shared.heard.lock().sent.is_none();
    let request = BrokerHeartbeatRequest {
        node_id,
        broker_epoch,
        ready: wishes.logs_loaded
            && knows_that_it_is_fenced
            && knows_itself(&image, node_id, broker_epoch),
        wants_shutdown: wishes.stop,
    };
    let sent = shared.clock.monotonic();
    let result = match wishes.is_unreachable && !wishes.stop {
        true => Err(ErrorCode::NetworkException),
        false => link.heartbeat(request, options.heartbeat * 2).await,
    };
    Round {
        sent,
        result,
        logs_loaded: wishes.logs_loaded,
        wants_shutdown: wishes.stop,
        is_alone: is_alone(&image, node_id),
        is_live: shared.is_live(),
        applied: link.image().offset(),
    }
}

/// Does what was decided about the heartbeat of the time `sent`. Returns the pause before the next
/// one, or the reason why there is none.
async fn carry_out<L: ControllerChannel>(
    options: &LifecycleOptions,
    link: &L,
    shared: &Shared,
    broker_epoch: BrokerEpoch,
    sent: Monotonic,
    step: Step,
) -> ControlFlow<Ended, Duration> {
    match step {
        Step::Proceed { session, completes_shutdown, state, pause } => {
            match session {
                SessionChange::Renew => shared.note(Some(sent)),
                SessionChange::End => shared.note(None),
                SessionChange::None => {}
            }
            if completes_shutdown {
                let node_id = options.registration.node_id;
                let command = Command::CompleteControlledShutdown { node_id, broker_epoch };
                match link.submit(command, sent.plus(options.session)).await {
                    Ok(Reply::Done) => return ControlFlow::Break(Ended::Stopped),
                    other => tracing::debug!("not fenced yet: {other:?}"),
                }
            }
            shared.state.send_if_modified(|now| std::mem::replace(now, state) != state);
            ControlFlow::Continue(pause)
        }
        Step::Retry { error, pause } => {
            tracing::debug!("no answer to a heartbeat: {}", error.name());
            ControlFlow::Continue(pause)
        }
        Step::StopWithoutController { error } => {
            tracing::debug!("no answer to a heartbeat: {}", error.name());
            tracing::warn!("no controller answers any more: stopping without it");
            ControlFlow::Break(Ended::Unheard)
        }
        Step::RegisterAgain => ControlFlow::Break(Ended::Unknown),
    }
}

/// True if the image has this very registration: only then is it known here who leads what.
fn knows_itself(image: &Image, node_id: NodeId, broker_epoch: BrokerEpoch) -> bool {
    image.broker(node_id).is_some_and(|broker| broker.broker_epoch == broker_epoch)
}

/// True if no other broker could take anything over.
fn is_alone(image: &Image, node_id: NodeId) -> bool {
    !image.brokers.values().any(|broker| broker.node_id != node_id && broker.is_active())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;
    use ottla_metadata::{BrokerRegistration, SecurityProtocol};
    use ottla_storage::InlineOffload;
    use ottla_types::clock::SystemClock;
    use ottla_types::{IncarnationId, Offset};

    /// A simulated controller.
    #[derive(Default)]
    struct Double {
        state: Mutex<DoubleState>,
    }

    #[derive(Default)]
    struct DoubleState {
        epoch: i64,
        is_known: bool,
        silent: bool,
        forgets: bool,
        fenced: bool,
        completed: bool,
        /// True if the image has this broker, and another one.
        registered: bool,
        others: bool,
        /// The end of the controller's metadata, and how much of it the broker has applied.
        committed: i64,
        applied: i64,
        unvouched_for: bool,
        /// True if the last heartbeat asked to be unfenced.
        wants_to_serve: bool,
        endpoints: Vec<Endpoint>,
    }

    impl ControllerChannel for Double {
        async fn submit(&self, command: Command, _: Monotonic) -> Result<Reply, ErrorCode> {
            let mut state = self.state.lock();
            match command {
                Command::RegisterBroker(registration) => {
                    // The same process keeps its epoch as long as it is known.
                    state.epoch += i64::from(!state.is_known);
                    (state.is_known, state.endpoints) = (true, registration.endpoints);
                    Ok(Reply::Registered { broker_epoch: BrokerEpoch(state.epoch) })
                }
                Command::CompleteControlledShutdown { .. } => {
                    state.completed = true;
                    Ok(Reply::Done)
                }
                other => panic!("{other:?}"),
            }
        }

        async fn heartbeat(
            &self,
            request: BrokerHeartbeatRequest,
            patience: Duration,
        ) -> Result<BrokerHeartbeatResponse, ErrorCode> {
            self.state.lock().wants_to_serve = request.ready;
            if self.state.lock().silent {
                tokio::time::sleep(patience).await;
                return Err(ErrorCode::NotController);
            }
            let mut state = self.state.lock();
            if std::mem::take(&mut state.forgets) {
                state.is_known = false;
                return Err(ErrorCode::StaleBrokerEpoch);
            }
            Ok(BrokerHeartbeatResponse {
                offset: Offset(state.committed),
                fenced: state.fenced,
                should_shut_down: request.wants_shutdown,
            })
        }

        fn is_vouched_for(&self) -> bool {
            !self.state.lock().unvouched_for
        }

        fn image(&self) -> Arc<Image> {
            let mut image = Image::default();
            let state = self.state.lock();
            image.apply_entry([], Offset(state.applied)).unwrap();
            let itself = state.registered.then_some((NodeId(1), BrokerEpoch(state.epoch)));
            let other = state.others.then_some((NodeId(2), BrokerEpoch(2)));
            for (node_id, broker_epoch) in itself.into_iter().chain(other) {
                let broker = BrokerRegistration {
                    node_id,
                    broker_epoch,
                    incarnation: IncarnationId::ZERO,
                    endpoints: Vec::new(),
                    rack: None,
                    fenced: false,
                    in_controlled_shutdown: false,
                    directories: Vec::new(),
                    has_offline_directories: false,
                    cordoned: Vec::new(),
                    features: Vec::new(),
                };
                image.brokers.insert(node_id, Arc::new(broker));
            }
            Arc::new(image)
        }
    }

    fn start(double: &Arc<Double>) -> BrokerLifecycle {
        let registration = RegisterBroker {
            node_id: NodeId(1),
            cluster_id: None,
            incarnation: IncarnationId::ZERO,
            endpoints: Vec::new(),
            rack: None,
            directories: Vec::new(),
            has_offline_directories: false,
            features: Vec::new(),
        };
        let options = LifecycleOptions {
            registration,
            heartbeat: Duration::from_millis(250),
            session: Duration::from_secs(2),
            directories: Vec::new(),
            offload: Arc::new(InlineOffload),
        };
        BrokerLifecycle::start(options, Arc::clone(double), Arc::new(SystemClock::new()))
    }

    async fn reaches(lifecycle: &BrokerLifecycle, expected: BrokerState) {
        let mut state = lifecycle.state();
        let reached = state.wait_for(|state| *state == expected);
        tokio::time::timeout(Duration::from_secs(60), reached)
            .await
            .unwrap_or_else(|_| panic!("waited for {expected:?}"))
            .unwrap();
    }

    #[tokio::test(start_paused = true)]
    async fn broker_is_not_live_after_a_session_without_heartbeat_responses() {
        let double = Arc::new(Double::default());
        let lifecycle = start(&double);
        assert!(!lifecycle.is_live());
        reaches(&lifecycle, BrokerState::Running(BrokerEpoch(1))).await;
        assert!(lifecycle.is_live());
        double.state.lock().silent = true;
        tokio::time::sleep(Duration::from_millis(1700)).await;
        assert!(lifecycle.is_live());
        tokio::time::sleep(Duration::from_millis(600)).await;
        assert!(!lifecycle.is_live());
        double.state.lock().silent = false;
        tokio::time::sleep(Duration::from_millis(600)).await;
        assert!(lifecycle.is_live());
    }

    #[tokio::test(start_paused = true)]
    async fn broker_catches_up_on_metadata_before_it_is_live_after_a_lost_session() {
        let double = Arc::new(Double::default());
        let lifecycle = start(&double);
        reaches(&lifecycle, BrokerState::Running(BrokerEpoch(1))).await;
        double.state.lock().committed = 3;
        tokio::time::sleep(Duration::from_secs(4)).await;
        assert!(lifecycle.is_live(), "who is heard all the time may be a little behind");
        double.state.lock().silent = true;
        tokio::time::sleep(Duration::from_secs(4)).await;
        double.state.lock().silent = false;
        tokio::time::sleep(Duration::from_secs(4)).await;
        assert!(!lifecycle.is_live(), "it was not fenced, but its leaders may have moved");
        double.state.lock().committed = 9;
        double.state.lock().applied = 3;
        tokio::time::sleep(Duration::from_secs(1)).await;
        assert!(lifecycle.is_live(), "it need not have what has come since");
    }

    #[tokio::test(start_paused = true)]
    async fn second_lost_session_raises_the_metadata_offset_to_catch_up_to() {
        let double = Arc::new(Double::default());
        let lifecycle = start(&double);
        reaches(&lifecycle, BrokerState::Running(BrokerEpoch(1))).await;
        for committed in [3, 9] {
            double.state.lock().silent = true;
            tokio::time::sleep(Duration::from_secs(4)).await;
            double.state.lock().committed = committed;
            double.state.lock().silent = false;
            tokio::time::sleep(Duration::from_secs(1)).await;
            assert!(!lifecycle.is_live());
        }
        double.state.lock().applied = 3;
        tokio::time::sleep(Duration::from_secs(1)).await;
        assert!(!lifecycle.is_live(), "others may have led since the first silence");
        double.state.lock().applied = 9;
        tokio::time::sleep(Duration::from_secs(1)).await;
        assert!(lifecycle.is_live());
    }

    #[tokio::test(start_paused = true)]
    async fn fenced_broker_is_not_live_until_it_is_unfenced() {
        let double = Arc::new(Double::default());
        let lifecycle = start(&double);
        reaches(&lifecycle, BrokerState::Running(BrokerEpoch(1))).await;
        double.state.lock().fenced = true;
        reaches(&lifecycle, BrokerState::Fenced(BrokerEpoch(1))).await;
        assert!(!lifecycle.is_live(), "it does not know yet who leads in its place");
        double.state.lock().fenced = false;
        reaches(&lifecycle, BrokerState::Running(BrokerEpoch(1))).await;
        assert!(lifecycle.is_live());
    }

    #[tokio::test(start_paused = true)]
    async fn broker_requests_unfencing_only_if_it_knows_that_it_is_fenced() {
        let double = Arc::new(Double::default());
        let lifecycle = start(&double);
        lifecycle.logs_loaded();
        double.state.lock().fenced = true;
        reaches(&lifecycle, BrokerState::Fenced(BrokerEpoch(1))).await;
        tokio::time::sleep(Duration::from_secs(1)).await;
        assert!(!double.state.lock().wants_to_serve, "its registration is not known here yet");
        double.state.lock().registered = true;
        tokio::time::sleep(Duration::from_secs(1)).await;
        assert!(double.state.lock().wants_to_serve);
        double.state.lock().fenced = false;
        tokio::time::sleep(Duration::from_secs(1)).await;
        assert!(!double.state.lock().wants_to_serve);
        // The broker is given up, and the answers that say so get lost.
        (double.state.lock().silent, double.state.lock().fenced) = (true, true);
        tokio::time::sleep(Duration::from_secs(1)).await;
        assert!(!double.state.lock().wants_to_serve, "it would go on as what it was");
        double.state.lock().silent = false;
        tokio::time::sleep(Duration::from_secs(1)).await;
        assert!(double.state.lock().wants_to_serve);
    }

    #[tokio::test(start_paused = true)]
    async fn response_waits_for_a_late_witness() {
        let double = Arc::new(Double::default());
        let lifecycle = start(&double);
        reaches(&lifecycle, BrokerState::Running(BrokerEpoch(1))).await;
        let received_at = lifecycle.now();
        assert_eq!(lifecycle.may_answer(received_at), Some(true));
        double.state.lock().unvouched_for = true;
        assert_eq!(lifecycle.may_answer(received_at), None);
        assert!(lifecycle.is_live(), "a broker does not refuse what it may answer in a moment");
        double.state.lock().unvouched_for = false;
        assert_eq!(lifecycle.may_answer(received_at), Some(true));
    }

    #[tokio::test(start_paused = true)]
    async fn response_waits_for_a_late_controller_but_not_for_ever() {
        let double = Arc::new(Double::default());
        let lifecycle = start(&double);
        reaches(&lifecycle, BrokerState::Running(BrokerEpoch(1))).await;
        for returns in [true, false] {
            let received_at = lifecycle.now();
            double.state.lock().silent = true;
            tokio::time::sleep(Duration::from_secs(3)).await;
            assert!(!lifecycle.is_live());
            assert_eq!(lifecycle.may_answer(received_at), None);
            assert_eq!(lifecycle.may_answer(lifecycle.now()), Some(true), "that is a refusal");
            double.state.lock().silent = !returns;
            tokio::time::sleep(Duration::from_secs(3)).await;
            assert_eq!(
                lifecycle.may_answer(received_at),
                Some(returns),
                "nobody was put in its place"
            );
        }
    }

    #[tokio::test(start_paused = true)]
    async fn request_from_before_a_fencing_is_never_answered() {
        let double = Arc::new(Double::default());
        let lifecycle = start(&double);
        reaches(&lifecycle, BrokerState::Running(BrokerEpoch(1))).await;
        let received_at = lifecycle.now();
        assert_eq!(lifecycle.may_answer(received_at), Some(true));
        double.state.lock().fenced = true;
        tokio::time::sleep(Duration::from_secs(1)).await;
        assert_eq!(lifecycle.may_answer(received_at), Some(false));
        let refused = lifecycle.now();
        assert_eq!(lifecycle.may_answer(refused), Some(true));
        double.state.lock().fenced = false;
        tokio::time::sleep(Duration::from_secs(1)).await;
        assert!(lifecycle.is_live());
        assert_eq!(lifecycle.may_answer(received_at), Some(false), "others led in between");
        assert_eq!(lifecycle.may_answer(refused), Some(true));
    }

    #[tokio::test(start_paused = true)]
    async fn broker_registers_again_after_stale_broker_epoch() {
        let double = Arc::new(Double::default());
        double.state.lock().fenced = true;
        let lifecycle = start(&double);
        reaches(&lifecycle, BrokerState::Fenced(BrokerEpoch(1))).await;
        double.state.lock().forgets = true;
        reaches(&lifecycle, BrokerState::Fenced(BrokerEpoch(2))).await;
        assert_eq!(lifecycle.broker_epoch(), Some(BrokerEpoch(2)));
    }

    #[tokio::test(start_paused = true)]
    async fn changed_listeners_are_registered_while_the_broker_serves() {
        let double = Arc::new(Double::default());
        let lifecycle = start(&double);
        reaches(&lifecycle, BrokerState::Running(BrokerEpoch(1))).await;
        let endpoints = vec![Endpoint {
            listener: "SECOND".to_owned(),
            host: "b1".to_owned(),
            port: 9094,
            security_protocol: SecurityProtocol::Plaintext,
        }];
        lifecycle.set_endpoints(endpoints.clone());
        tokio::time::sleep(Duration::from_millis(1)).await;
        assert_eq!(double.state.lock().endpoints, endpoints);
        assert_eq!(*lifecycle.state().borrow(), BrokerState::Running(BrokerEpoch(1)));
    }

    #[tokio::test(start_paused = true)]
    async fn controlled_shutdown_completes_and_ends_stopped() {
        let double = Arc::new(Double::default());
        let lifecycle = start(&double);
        reaches(&lifecycle, BrokerState::Running(BrokerEpoch(1))).await;
        assert!(lifecycle.shutdown(Duration::from_secs(30)).await);
        assert!(double.state.lock().completed);
        assert_eq!(*lifecycle.state().borrow(), BrokerState::Stopped);
    }

    #[tokio::test(start_paused = true)]
    async fn shutdown_does_not_wait_for_controllers_that_are_gone() {
        for (others, seconds) in [(false, 2), (true, 4)] {
            let double = Arc::new(Double::default());
            double.state.lock().others = others;
            let lifecycle = start(&double);
            reaches(&lifecycle, BrokerState::Running(BrokerEpoch(1))).await;
            double.state.lock().silent = true;
            let began = tokio::time::Instant::now();
            assert!(!lifecycle.shutdown(Duration::from_secs(30)).await);
            let took = began.elapsed();
            assert!(took < Duration::from_secs(seconds), "others {others}: {took:?}");
            assert!(
                !others || took >= Duration::from_millis(1500),
                "an election may be on: {took:?}"
            );
        }
    }
}
