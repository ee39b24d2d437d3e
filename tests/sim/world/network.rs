//! Connections over turmoil that can be cut, silenced and reset.
//!
//! turmoil drops data that is sent over a cut link, and its connections do not send it again; real
//! ones do. So a cut holds data back from the receiver until the link is whole again. And when a
//! machine crashes, tokio drops its tasks in an order that does not follow from the seed. So the
//! connections are taken from them first. Data that a machine had sent before it died still
//! arrives.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures::future::BoxFuture;
use futures::task::AtomicWaker;
use ottla_net::transport::BoxStream;
use ottla_net::{HostPort, Listener, Network};
use ottla_storage::MemoryDisk;
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use turmoil::net::{TcpListener, TcpStream};

use super::stall::{Reading, Stall};

/// The pause before a dialler looks again whether the other side can be reached.
const DIAL_AGAIN: Duration = Duration::from_millis(50);

/// The most bytes under way that still arrive before a reset.
const TORN_BYTES: usize = 7;

/// The state of a machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Power {
    /// Its process runs.
    Running,
    /// It answers, but nobody listens on its ports.
    ProcessDead,
    /// It does not answer.
    Off,
}

/// An address at which no machine is any more.
const OLD_ADDRESS: &str = "gone";

/// What is wrong with a machine's name server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DnsFault {
    Slow(Duration),
    Down,
    /// It denies that there is such a machine.
    Unknown(String),
    /// It gives an old address for that machine.
    Stale(String),
}

/// All links between the machines.
#[derive(Debug, Default)]
pub struct Links {
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// Links that let nothing through: from, to, and the service if not all of them. Several faults may cut one.
    cut: Vec<(String, String, Option<u16>)>,
    /// Machines that connect to others, but to which nobody can connect; or only one of their services.
    walled: BTreeSet<(String, Option<u16>)>,
    dns_faults: BTreeMap<String, DnsFault>,
    /// Each with the number of the latest connection that it may concern.
    stalls: Vec<(Stall, u64)>,
    /// The number of connections' ends so far.
    plugged: u64,
    down: BTreeMap<String, Power>,
    /// The number of power failures of each machine.
    outages: BTreeMap<String, u64>,
    /// The number of resets between two machines.
    resets: BTreeMap<(String, String), u64>,
    /// The number of deaths of each machine's process.
    deaths: BTreeMap<String, u64>,
    /// The machines whose process stands still.
    paused: BTreeSet<String>,
    /// The machines whose process dies with its disk.
    dying: BTreeMap<String, MemoryDisk>,
    ends: Vec<Arc<End>>,
}

/// One end of a connection: the stream until its machine crashes, and the tasks that read and
/// write.
#[derive(Debug)]
struct End {
    here: String,
    there: String,
    stream: Mutex<Option<TcpStream>>,
    reader: AtomicWaker,
    writer: AtomicWaker,
}

impl Links {
    /// Cuts the way from one machine to the other, or only that between one of their services and
    /// its clients.
    pub fn cut(&self, from: &str, to: &str, service: Option<u16>) {
        self.state.lock().cut.push((from.to_owned(), to.to_owned(), service));
    }

    /// Takes one cut of a link back. After the last, data that was held back gets through.
    pub fn mend(&self, from: &str, to: &str, service: Option<u16>) {
        let link = (from.to_owned(), to.to_owned(), service);
        self.change(|state| {
            _ = state.cut.iter().position(|it| *it == link).map(|at| state.cut.remove(at))
        });
    }

    /// Builds a wall around a machine, or one of its services: connections from there work, connections to
    /// it do not. Or takes the wall away.
    pub fn wall(&self, machine: &str, service: Option<u16>, is_there: bool) {
        let wall = (machine.to_owned(), service);
        self.change(|state| {
            _ = if is_there { state.walled.insert(wall) } else { state.walled.remove(&wall) };
        });
    }

    /// True if nobody can connect to the machine, or to one of its services.
    pub fn is_walled(&self, machine: &str) -> bool {
        self.state.lock().walled.iter().any(|(walled, _)| walled == machine)
    }

    pub fn set_dns_fault(&self, machine: &str, fault: Option<DnsFault>) {
        let mut state = self.state.lock();
        state.dns_faults.remove(machine);
        state.dns_faults.extend(fault.map(|it| (machine.to_owned(), it)));
    }

    /// Stops some of the present connections.
    pub fn stall(&self, stall: Stall) {
        let mut state = self.state.lock();
        let latest = state.plugged;
        state.stalls.push((stall, latest));
    }

    /// Ends a stall: data on its way arrives.
    pub fn go_on(&self, stall: &Stall) {
        self.change(|state| state.stalls.retain(|(other, _)| other != stall));
    }

    /// Ends all cuts and stalls, and takes all walls away.
    pub fn mend_all(&self) {
        self.change(|state| {
            state.cut.clear();
            state.walled.clear();
            state.stalls.clear();
        });
    }

    /// Ends every connection between two machines, with the data under way on it.
    pub fn reset(&self, a: &str, b: &str) {
        self.change(|state| *state.resets.entry(sorted(a, b)).or_default() += 1);
    }

    /// Ends a machine's connections on its side alone, as a power failure does. Its process goes on.
    pub fn drop_connections(&self, machine: &str) {
        self.change(|state| *state.outages.entry(machine.to_owned()).or_default() += 1);
    }

    /// Sets the state of a machine. If its process does not run, its connections are gone: the
    /// others are told of a death, but not of a power failure. Not to be called within the
    /// simulation.
    pub fn set_power(&self, machine: &str, power: Power) {
        let mut lost = Vec::new();
        self.change(|state| {
            let count = match power {
                Power::Running => None,
                Power::ProcessDead => Some(&mut state.deaths),
                Power::Off => Some(&mut state.outages),
            };
            if let Some(count) = count {
                *count.entry(machine.to_owned()).or_default() += 1;
                state.dying.remove(machine);
                let ends = state.ends.iter().filter(|end| end.here == machine);
                lost.extend(ends.filter_map(|end| end.stream.lock().take()));
            }
            state.down.insert(machine.to_owned(), power);
        });
        drop(lost);
    }

    /// Returns a machine without power to which `machine` still has a connection.
    pub fn forsaken_by(&self, machine: &str) -> Option<String> {
        let state = self.state.lock();
        let is_open = |end: &&Arc<End>| Arc::strong_count(end) > 1 && end.stream.lock().is_some();
        let mut ends = state.ends.iter().filter(|end| end.here == machine).filter(is_open);
        ends.find(|end| state.power(&end.there) == Power::Off).map(|end| end.there.clone())
    }

    /// True unless the machine's process was said to be gone.
    pub fn is_up(&self, machine: &str) -> bool {
        self.state.lock().power(machine) == Power::Running
    }

    pub fn set_paused(&self, machine: &str, paused: bool) {
        self.change(|state| {
            _ = match paused {
                true => state.paused.insert(machine.to_owned()),
                false => state.paused.remove(machine),
            };
        });
    }

    /// Silences the machine once that disk is broken.
    pub fn silence_with(&self, machine: &str, disk: MemoryDisk) {
        self.state.lock().dying.insert(machine.to_owned(), disk);
    }

    fn is_paused(&self, machine: &str) -> bool {
        self.state.lock().paused.contains(machine)
    }

    fn change(&self, change: impl FnOnce(&mut State)) {
        let ends = {
            let mut state = self.state.lock();
            change(&mut state);
            state.ends.retain(|end| Arc::strong_count(end) > 1);
            state.ends.clone()
        };
        for end in ends {
            end.reader.wake();
            end.writer.wake();
        }
    }
}

impl State {
    fn is_cut(&self, from: &str, to: &str, service: u16) -> bool {
        // No allocation: this is asked for every read.
        let is_it = |cut: Option<u16>| cut.is_none_or(|cut| cut == service);
        self.cut.iter().any(|(a, b, cut)| a == from && b == to && is_it(*cut))
    }

    /// True if no connection to that service of `to` works, unless it comes from the machine itself.
    fn keeps_out(&self, from: &str, to: &str, service: u16) -> bool {
        let is_it = |wall: Option<u16>| wall.is_none_or(|wall| wall == service);
        from != to && self.walled.iter().any(|(machine, wall)| machine == to && is_it(*wall))
    }

    fn is_stalled(&self, connection: &Reading<'_>) -> bool {
        self.stalls.iter().any(|(stall, latest)| stall.holds(*latest, connection))
    }

    /// True if the machine neither reads nor writes.
    fn is_still(&self, machine: &str) -> bool {
        self.paused.contains(machine) || self.dying.get(machine).is_some_and(MemoryDisk::is_broken)
    }

    fn power(&self, machine: &str) -> Power {
        self.down.get(machine).copied().unwrap_or(Power::Running)
    }

    fn outages_of(&self, machine: &str) -> u64 {
        self.outages.get(machine).copied().unwrap_or(0)
    }

    fn deaths_of(&self, machine: &str) -> u64 {
        self.deaths.get(machine).copied().unwrap_or(0)
    }

    fn resets_of(&self, pair: &(String, String)) -> u64 {
        self.resets.get(pair).copied().unwrap_or(0)
    }
}

fn sorted(a: &str, b: &str) -> (String, String) {
    if a < b { (a.to_owned(), b.to_owned()) } else { (b.to_owned(), a.to_owned()) }
}

/// One machine's access to the network.
#[derive(Debug, Clone)]
pub struct SimNetwork {
    here: String,
    links: Arc<Links>,
}

impl SimNetwork {
    pub fn new(here: &str, links: &Arc<Links>) -> Self {
        Self { here: here.to_owned(), links: Arc::clone(links) }
    }

    /// Returns the state of the machine at `address`, and true if the way there or back is cut.
    fn way_to(&self, address: &HostPort) -> (Power, bool) {
        let state = self.links.state.lock();
        let (here, there, port) = (&self.here, &address.host, address.port);
        let is_cut = there == OLD_ADDRESS
            || state.is_cut(here, there, port)
            || state.is_cut(there, here, port)
            || state.keeps_out(here, there, port);
        (state.power(there), is_cut)
    }

    fn plug(&self, stream: TcpStream, there: &str, (service, dialled): (u16, bool)) -> BoxStream {
        let end = Arc::new(End {
            here: self.here.clone(),
            there: there.to_owned(),
            stream: Mutex::new(Some(stream)),
            reader: AtomicWaker::new(),
            writer: AtomicWaker::new(),
        });
        let mut state = self.links.state.lock();
        state.ends.push(Arc::clone(&end));
        state.plugged += 1;
        let pair = sorted(&self.here, there);
        Box::new(Plug {
            end,
            service,
            dialled,
            number: state.plugged,
            there: there.to_owned(),
            links: Arc::clone(&self.links),
            outages: state.outages_of(there),
            own_outages: state.outages_of(&self.here),
            deaths: state.deaths_of(there),
            resets: state.resets_of(&pair),
            is_torn: false,
            pair,
        })
    }
}

impl Network for SimNetwork {
    fn connect<'a>(&'a self, address: &'a HostPort) -> BoxFuture<'a, io::Result<BoxStream>> {
        Box::pin(async move {
            loop {
                if self.links.is_paused(&self.here) {
                    tokio::time::sleep(DIAL_AGAIN).await;
                    continue;
                }
                match self.way_to(address) {
                    (Power::Running, false) => break,
                    (Power::ProcessDead, false) => {
                        tokio::time::sleep(Duration::from_millis(1)).await;
                        return Err(io::ErrorKind::ConnectionRefused.into());
                    }
                    (Power::Off, _) | (_, true) => tokio::time::sleep(DIAL_AGAIN).await,
                }
            }
            let stream = TcpStream::connect((address.host.clone(), address.port)).await?;
            Ok(self.plug(stream, &address.host, (address.port, true)))
        })
    }

    fn resolve<'a>(&'a self, host: &'a str) -> BoxFuture<'a, io::Result<Vec<String>>> {
        let fault = self.links.state.lock().dns_faults.get(&self.here).cloned();
        Box::pin(async move {
            match fault {
                Some(DnsFault::Slow(delay)) => tokio::time::sleep(delay).await,
                Some(DnsFault::Down) => return Err(io::ErrorKind::TimedOut.into()),
                Some(DnsFault::Unknown(name)) if name == host => {
                    return Err(io::ErrorKind::NotFound.into());
                }
                Some(DnsFault::Stale(name)) if name == host => {
                    return Ok(vec![OLD_ADDRESS.to_owned()]);
                }
                Some(_) | None => {}
            }
            Ok(vec![host.to_owned()])
        })
    }

    /// The kernel answers for a process that stands still.
    fn probe<'a>(&'a self, address: &'a HostPort) -> BoxFuture<'a, io::Result<()>> {
        Box::pin(async move {
            loop {
                tokio::time::sleep(Duration::from_millis(1)).await;
                match self.way_to(address) {
                    (Power::Running, false) => return Ok(()),
                    (Power::ProcessDead, false) => {
                        return Err(io::ErrorKind::ConnectionRefused.into());
                    }
                    (Power::Off, _) | (_, true) => tokio::time::sleep(DIAL_AGAIN).await,
                }
            }
        })
    }

    fn bind<'a>(&'a self, address: &'a HostPort) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
        Box::pin(async move {
            let listener = TcpListener::bind(("0.0.0.0", address.port)).await?;
            let (network, service) = (self.clone(), address.port);
            Ok(Box::new(Accepts { listener, network, service }) as Box<dyn Listener>)
        })
    }
}

struct Accepts {
    listener: TcpListener,
    network: SimNetwork,
    service: u16,
}

impl std::fmt::Debug for Accepts {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Accepts").field("network", &self.network).finish()
    }
}

impl Listener for Accepts {
    fn accept(&self) -> BoxFuture<'_, io::Result<(BoxStream, SocketAddr)>> {
        Box::pin(async move {
            let (stream, peer) = self.listener.accept().await?;
            let there = turmoil::reverse_lookup(peer.ip()).unwrap_or_default();
            // Plugged at once: if the machine crashes meanwhile, the stream is taken from it in
            // order.
            let stream = self.network.plug(stream, &there, (self.service, false));
            while self.network.links.is_paused(&self.network.here) {
                tokio::time::sleep(DIAL_AGAIN).await;
            }
            Ok((stream, peer))
        })
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.listener.local_addr()
    }
}

/// One end of a connection.
#[derive(Debug)]
struct Plug {
    end: Arc<End>,
    there: String,
    /// The port that the connection was made to.
    service: u16,
    /// True if it was made from here.
    dialled: bool,
    number: u64,
    pair: (String, String),
    links: Arc<Links>,
    outages: u64,
    own_outages: u64,
    deaths: u64,
    resets: u64,
    /// The last bytes before the reset have been read.
    is_torn: bool,
}

/// The state of a connection.
enum Standing {
    Open,
    /// The process here stands still.
    Still,
    /// Data from the other side does not arrive.
    Held,
    /// The other side lost its power, and this side was not told.
    Forsaken {
        is_back: bool,
    },
    /// The process on the other side died.
    Ended,
    Reset,
}

impl Plug {
    fn standing(&self) -> Standing {
        let state = self.links.state.lock();
        if state.is_still(&self.end.here) {
            return Standing::Still;
        }
        if state.resets_of(&self.pair) != self.resets
            || state.outages_of(&self.end.here) != self.own_outages
        {
            return Standing::Reset;
        }
        let (from, to) = (&self.there, &self.end.here);
        let (service, dialled, number) = (self.service, self.dialled, self.number);
        let connection = Reading { from, to, service, dialled, number };
        let is_walled = match dialled {
            true => state.keeps_out(to, from, service),
            false => state.keeps_out(from, to, service),
        };
        if is_walled || state.is_cut(from, to, service) || state.is_stalled(&connection) {
            return Standing::Held;
        }
        if state.outages_of(&self.there) != self.outages {
            return Standing::Forsaken { is_back: state.power(&self.there) != Power::Off };
        }
        if state.deaths_of(&self.there) != self.deaths { Standing::Ended } else { Standing::Open }
    }
}

impl End {
    /// Runs `poll` on the stream. A task that has lost its stream is about to be dropped.
    fn poll<T>(
        &self,
        poll: impl FnOnce(Pin<&mut TcpStream>) -> Poll<io::Result<T>>,
    ) -> Poll<io::Result<T>> {
        match &mut *self.stream.lock() {
            Some(stream) => poll(Pin::new(stream)),
            None => Poll::Pending,
        }
    }
}

impl Plug {
    /// Reads data that the other side had sent before it was gone. Returns true if there was some.
    fn read_rest(&self, context: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> bool {
        let before = buffer.filled().len();
        let read = self.end.poll(|stream| stream.poll_read(context, buffer));
        matches!(read, Poll::Ready(Ok(()))) && buffer.filled().len() > before
    }

    /// Reads the first bytes that were under way when the connection was reset: less than a frame.
    fn read_torn(&mut self, context: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> bool {
        if std::mem::replace(&mut self.is_torn, true) {
            return false;
        }
        let mut bytes = [0; TORN_BYTES];
        let mut first = ReadBuf::new(&mut bytes);
        let read = self.end.poll(|stream| stream.poll_read(context, &mut first));
        let arrived = first.filled();
        let arrived = &arrived[..arrived.len().min(buffer.remaining())];
        buffer.put_slice(arrived);
        matches!(read, Poll::Ready(Ok(()))) && !arrived.is_empty()
    }
}

impl AsyncRead for Plug {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.end.reader.register(context.waker());
        match self.standing() {
            Standing::Open => self.end.poll(|stream| stream.poll_read(context, buffer)),
            Standing::Still | Standing::Held => Poll::Pending,
            Standing::Forsaken { .. } if self.read_rest(context, buffer) => Poll::Ready(Ok(())),
            Standing::Forsaken { .. } => Poll::Pending,
            Standing::Ended => {
                self.read_rest(context, buffer);
                Poll::Ready(Ok(()))
            }
            Standing::Reset if self.read_torn(context, buffer) => Poll::Ready(Ok(())),
            Standing::Reset => Poll::Ready(Err(io::ErrorKind::ConnectionReset.into())),
        }
    }
}

impl AsyncWrite for Plug {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.end.writer.register(context.waker());
        match self.standing() {
            Standing::Open => self.end.poll(|stream| stream.poll_write(context, bytes)),
            Standing::Held => match self.end.poll(|stream| stream.poll_write(context, bytes)) {
                // The news that the other side is gone would be held back, too.
                Poll::Ready(Err(_)) => Poll::Pending,
                other => other,
            },
            Standing::Still => Poll::Pending,
            // The kernel takes the bytes, and sends them again and again.
            Standing::Forsaken { is_back: false } => Poll::Ready(Ok(bytes.len())),
            Standing::Forsaken { is_back: true } | Standing::Ended | Standing::Reset => {
                self.resets = u64::MAX;
                self.end.reader.wake();
                Poll::Ready(Err(io::ErrorKind::ConnectionReset.into()))
            }
        }
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.end.poll(|stream| stream.poll_flush(context))
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.end.poll(|stream| stream.poll_shutdown(context))
    }
}

impl Drop for Plug {
    fn drop(&mut self) {
        // The list of ends must not keep it.
        drop(self.end.stream.lock().take());
    }
}
