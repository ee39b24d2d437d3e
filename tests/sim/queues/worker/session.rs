//! A member's share sessions with one broker. It acknowledges in a fetch, by a request of its own, or behind
//! a fetch that waits. Now and then it takes its time and renews its locks, or forgets records.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ottla_net::client::{ClientError, ClientOptions, Connection};
use ottla_record::RecordError;
use ottla_types::ErrorCode;

use super::member::{AGAIN, Member, address};
use super::wire;
use crate::checker::history::Value;
use crate::mirror::plan::pick;
use crate::queues::history::{Fetch, RecordId, Reply, Request, Response, Verdict};
use crate::queues::plan::LOCK;
use crate::workload::extras::is_of_crowd;
use crate::world::network::SimNetwork;

/// The epochs that open a session, and that close it.
const OPENS: i32 = 0;
const CLOSES: i32 = -1;

/// The usual wait of a fetch, and that of one which an acknowledgement has to interrupt.
const WAIT: Duration = Duration::from_millis(150);
const LONG_WAIT: Duration = Duration::from_millis(1_200);

/// The time after which a member gives up a request, and its connection.
const PATIENCE: Duration = Duration::from_millis(2_500);

/// The longest usual time for the records of one fetch, in microseconds.
const WORK_US: u64 = 30_000;

/// No member can do anything with one of so many values: they reach the delivery limit.
const POISON: u64 = 37;

struct Session<'a> {
    member: &'a Member<'a>,
    connection: &'a Connection,
    node: i32,
    number: u32,
    /// The epoch of the next request.
    epoch: i32,
    /// The partitions that the broker has in it.
    partitions: BTreeSet<i32>,
    /// The records that it holds, each with the verdict that it will get.
    held: BTreeMap<RecordId, Verdict>,
    is_over: bool,
}

/// The end of a request, and true if some of its records have rotted.
type Ended = Result<(Reply, bool), RecordError>;

/// Has one session after the other with the node, as far as there is need, until the member leaves.
pub async fn run(member: &Member<'_>, node: i32) -> Result<(), RecordError> {
    let mut connected: Option<Connection> = None;
    while !member.is_leaving() {
        if !member.partitions_on(node).is_empty() {
            connected = match connected.filter(|connection| !connection.is_closed()) {
                None => connect(member, node).await,
                open => open,
            };
            match &connected {
                Some(connection) => Session::new(member, connection, node).work().await?,
                None => member.doubt_leaders(),
            }
        }
        tokio::time::sleep(AGAIN).await;
    }
    Ok(())
}

async fn connect(member: &Member<'_>, node: i32) -> Option<Connection> {
    let network = SimNetwork::new(&member.around.machine, &member.around.links);
    let options = ClientOptions {
        client_id: member.name.clone(),
        connect_timeout: Duration::from_millis(500),
        request_timeout: PATIENCE,
        ..ClientOptions::default()
    };
    Connection::connect(&network, &address(node), options).await.ok()
}

impl<'a> Session<'a> {
    fn new(member: &'a Member<'a>, connection: &'a Connection, node: i32) -> Session<'a> {
        let (number, partitions, held) = (member.scene.number(), BTreeSet::new(), BTreeMap::new());
        Session { member, connection, node, number, epoch: OPENS, partitions, held, is_over: false }
    }

    async fn work(&mut self) -> Result<(), RecordError> {
        let member = self.member;
        while !self.is_over {
            self.process().await?;
            member.awake().await;
            let wanted = member.partitions_on(self.node);
            let is_open = self.epoch != OPENS;
            let has_strays = self.held.keys().any(|record| !wanted.contains(&record.partition));
            if self.is_over || wanted.is_empty() {
                return self.close().await;
            } else if has_strays || (!self.held.is_empty() && member.one_of(3)) {
                let request = Request { acknowledgements: self.verdicts(!has_strays), fetch: None };
                self.exchange(request, false).await?;
            } else if is_open && (member.scene.is(|it| it.is_idle) || member.one_of(6)) {
                self.interrupt(wanted).await?;
            } else {
                let fetch = Some(self.fetch_of(wanted, WAIT));
                let request = Request { acknowledgements: self.verdicts(true), fetch };
                self.exchange(request, true).await?;
            }
        }
        Ok(())
    }

    /// Spends time on the records that it holds.
    async fn process(&mut self) -> Result<(), RecordError> {
        let member = self.member;
        if self.held.is_empty() {
            return Ok(());
        }
        tokio::time::sleep(Duration::from_micros(member.random.below(WORK_US))).await;
        if member.scene.is(|it| it.is_ending || it.is_resetting) {
            return Ok(());
        }
        match member.random.below(120) {
            0 => {
                member.note(format_args!("forgets {} records", self.held.len()));
                self.held.clear();
            }
            1 | 2 if member.version > 1 => {
                for _ in 0..=member.random.below(3) {
                    tokio::time::sleep(LOCK * 2 / 5).await;
                    self.renew().await?;
                }
            }
            _ => {}
        }
        Ok(())
    }

    async fn renew(&mut self) -> Result<(), RecordError> {
        self.member.awake().await;
        if self.is_over {
            return Ok(());
        }
        let acknowledgements = self.held.keys().map(|record| (*record, Verdict::Renew)).collect();
        self.exchange(Request { acknowledgements, fetch: None }, self.member.one_of(2)).await
    }

    /// Closes the session, if it is open. The broker has to release what is not acknowledged then.
    async fn close(&mut self) -> Result<(), RecordError> {
        if self.is_over || self.epoch == OPENS {
            return Ok(());
        }
        let acknowledgements = if self.member.one_of(3) { [].into() } else { self.verdicts(false) };
        self.epoch = CLOSES;
        self.exchange(Request { acknowledgements, fetch: None }, false).await
    }

    /// Sends a fetch that may wait for long, and acknowledges behind it on the same connection.
    async fn interrupt(&mut self, wanted: BTreeSet<i32>) -> Result<(), RecordError> {
        let was_idle = self.member.scene.is(|it| it.is_idle);
        let fetch = Request { fetch: Some(self.fetch_of(wanted, LONG_WAIT)), ..Request::default() };
        let behind = Request { acknowledgements: self.verdicts(false), fetch: None };
        let pause = Duration::from_micros(self.member.random.below(WORK_US));
        let later = async {
            tokio::time::sleep(pause).await;
            self.call(self.epoch + 1, &behind, false).await
        };
        let (first, second) =
            futures::future::join(self.call(self.epoch, &fetch, true), later).await;
        self.take(&fetch, first?).await;
        self.take(&behind, second?).await;
        if was_idle && !self.is_over {
            self.member.scene.progress.lock().interruptions += 1;
        }
        Ok(())
    }

    fn fetch_of(&self, partitions: BTreeSet<i32>, max_wait: Duration) -> Fetch {
        let sizes =
            if self.member.scene.plan.has_crowd { [7, 200, 700, 2_000] } else { [2, 7, 30, 200] };
        let max_records = pick(&*self.member.random, &sizes);
        Fetch { partitions, max_records, is_strict: self.member.is_strict, max_wait }
    }

    /// Takes the verdicts that are due. With `may_keep` a few records are held on to, so that batches are
    /// acknowledged in parts.
    fn verdicts(&mut self, may_keep: bool) -> BTreeMap<RecordId, Verdict> {
        let member = self.member;
        self.held.extract_if(.., |_, _| !(may_keep && member.one_of(20))).collect()
    }

    async fn exchange(&mut self, request: Request, as_fetch: bool) -> Result<(), RecordError> {
        let ended = self.call(self.epoch, &request, as_fetch).await?;
        self.take(&request, ended).await;
        Ok(())
    }

    /// Sends a request, as a ShareFetch or a ShareAcknowledge, and writes it into the history.
    async fn call(&self, epoch: i32, request: &Request, as_fetch: bool) -> Ended {
        let (member, version) = (self.member, self.member.version);
        let index = member.scene.begin(member.number, self.node, self.number, request.clone());
        let sent = member.around.trace.now().as_secs_f64();
        let result = if as_fetch {
            let message = wire::fetch(member, epoch, &self.partitions, request);
            let result = self.connection.call_at(version, &message).await;
            result.map(|response| wire::fetched(request, response))
        } else {
            let message = wire::acknowledge(member, epoch, request);
            let result = self.connection.call_at(version, &message).await;
            result.map(|response| Ok((wire::acknowledged(response), false)))
        };
        let (reply, is_rotten) = match result {
            Ok(read) => read.map(|(response, is_rotten)| (Reply::Answered(response), is_rotten))?,
            Err(ClientError::Timeout { .. }) => (Reply::TimedOut, false),
            Err(_) => (Reply::Lost, false),
        };
        let (number, node, what) = (self.number, self.node, describe(request, &reply));
        member.note(format_args!(
            "session {number} on n{node}, epoch {epoch}, sent {sent:.3}:{what}"
        ));
        member.scene.end(index, reply.clone());
        Ok((reply, is_rotten))
    }

    /// Goes on from the end of a request.
    async fn take(&mut self, request: &Request, (reply, is_rotten): (Reply, bool)) {
        let member = self.member;
        let Reply::Answered(response @ Response { error: None, .. }) = reply else {
            self.is_over = true;
            return member.doubt_leaders();
        };
        member.around.recorder.answered();
        self.epoch += 1;
        if let Some(fetch) = &request.fetch {
            self.partitions.clone_from(&fetch.partitions);
        }
        for delivery in &response.deliveries {
            let verdict = if is_rotten { Verdict::Release } else { self.judge(delivery.value) };
            self.held.insert(delivery.record, verdict);
        }
        if !response.fetch_errors.is_empty() {
            member.doubt_leaders();
            tokio::time::sleep(AGAIN).await;
        }
    }

    fn judge(&self, value: Option<Value>) -> Verdict {
        match (value, self.member.random.below(30)) {
            (None, _) => Verdict::Gap,
            // A crowd's failures alone would make the run long.
            (Some(value), _) if is_of_crowd(value) && !self.member.one_of(30) => Verdict::Accept,
            (Some(value), _) if value.0.is_multiple_of(POISON) => Verdict::Release,
            (_, 0) => Verdict::Reject,
            (_, 1 | 2) => Verdict::Release,
            _ => Verdict::Accept,
        }
    }
}

/// Describes a request and its end for the timeline.
fn describe(request: &Request, reply: &Reply) -> String {
    let verdicts = request.acknowledgements.iter().map(|(record, it)| (*record, format!("{it:?}")));
    let mut text = runs(verdicts.collect());
    if let Some(fetch) = &request.fetch {
        text += &format!(" fetches {} of {:?}", fetch.max_records, fetch.partitions);
    }
    let Reply::Answered(response) = reply else { return format!("{text} => {reply:?}") };
    let refused = response.acknowledged.iter().filter(|(_, code)| **code != ErrorCode::None);
    let refused =
        refused.map(|(partition, code)| format!(" {partition} not acknowledged: {code:?}"));
    let failed =
        response.fetch_errors.iter().map(|(partition, code)| format!(" {partition}: {code:?}"));
    let errors: String = response
        .error
        .iter()
        .map(|code| format!(" {code:?}"))
        .chain(refused)
        .chain(failed)
        .collect();
    let got = response.deliveries.iter().map(|it| (it.record, format!("x{}", it.count)));
    format!("{text} =>{errors}{}", runs(got.collect()))
}

/// Joins neighbours of which the same is said.
fn runs(records: Vec<(RecordId, String)>) -> String {
    let runs = records.chunk_by(|a, b| wire::follows(a.0, b.0) && a.1 == b.1);
    let text = |run: &[(RecordId, String)]| {
        format!(" {}-{} {}", run[0].0, run[run.len() - 1].0.offset, run[0].1)
    };
    runs.map(text).collect()
}
