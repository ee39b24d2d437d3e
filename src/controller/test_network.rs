//! A network in memory. Its links can be cut, in one direction or both, and have a latency.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use futures::future::BoxFuture;
use parking_lot::Mutex;
use tokio::io::{
    AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, DuplexStream, ReadBuf, ReadHalf, WriteHalf,
};
use tokio::sync::mpsc;

use ottla_net::transport::{BoxStream, HostPort, Listener, Network};

/// Connects all nodes. A node's host is its number.
#[derive(Debug, Default)]
pub struct Switch {
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    listeners: BTreeMap<HostPort, mpsc::UnboundedSender<Plug>>,
    /// Links (from, to) on which nothing gets through.
    cut: BTreeSet<(String, String)>,
    /// Nodes that connect to others, but to which nobody can connect.
    walled: BTreeSet<String>,
    stalled: Vec<Waker>,
    /// Latency of the connections that are made from now on.
    latency: Duration,
}

impl Switch {
    /// Lets nothing through from one node to the other, until [`Switch::heal`].
    pub fn cut(&self, from: i32, to: i32) {
        self.state.lock().cut.insert((from.to_string(), to.to_string()));
    }

    /// Lets nobody connect to the node, until [`Switch::heal`]. Its own connections to others work.
    pub fn wall(&self, node: i32) {
        self.state.lock().walled.insert(node.to_string());
    }

    /// Sets the latency of new connections between nodes.
    pub fn set_latency(&self, latency: Duration) {
        self.state.lock().latency = latency;
    }

    /// Makes all links work again.
    pub fn heal(&self) {
        let mut state = self.state.lock();
        state.cut.clear();
        state.walled.clear();
        state.stalled.drain(..).for_each(Waker::wake);
    }

    fn stalls(&self, from: &str, to: &str, plug: &Plug, context: &Context<'_>) -> bool {
        let mut state = self.state.lock();
        let is_walled = plug.here != plug.there && state.walled.contains(&plug.listener);
        let cut = is_walled || state.cut.contains(&(from.to_owned(), to.to_owned()));
        if cut {
            state.stalled.push(context.waker().clone());
        }
        cut
    }
}

/// One node's connection to the switch.
#[derive(Debug, Clone)]
pub struct NodeNetwork {
    pub switch: Arc<Switch>,
    pub host: String,
}

impl Network for NodeNetwork {
    fn connect<'a>(&'a self, address: &'a HostPort) -> BoxFuture<'a, io::Result<BoxStream>> {
        Box::pin(async move {
            let both = [(&self.host, &address.host), (&address.host, &self.host)];
            let cut = both.iter().any(|(from, to)| {
                let link = ((*from).clone(), (*to).clone());
                self.switch.state.lock().cut.contains(&link)
            });
            let is_walled = self.host != address.host
                && self.switch.state.lock().walled.contains(&address.host);
            if cut || is_walled {
                return std::future::pending().await;
            }
            let latency = self.switch.state.lock().latency;
            let (ours, theirs) = match latency {
                Duration::ZERO => tokio::io::duplex(64 << 10),
                latency => {
                    tokio::time::sleep(latency * 2).await;
                    far_apart(latency)
                }
            };
            let plug = |stream, here: &String, there: &String| Plug {
                stream,
                switch: Arc::clone(&self.switch),
                here: here.clone(),
                there: there.clone(),
                listener: address.host.clone(),
            };
            let refused = || io::Error::from(io::ErrorKind::ConnectionRefused);
            let listener = self.switch.state.lock().listeners.get(address).cloned();
            let theirs = plug(theirs, &address.host, &self.host);
            listener.ok_or_else(refused)?.send(theirs).map_err(|_| refused())?;
            Ok(Box::new(plug(ours, &self.host, &address.host)) as BoxStream)
        })
    }

    fn bind<'a>(&'a self, address: &'a HostPort) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
        Box::pin(async move {
            let (sender, receiver) = mpsc::unbounded_channel();
            self.switch.state.lock().listeners.insert(address.clone(), sender);
            Ok(Box::new(Accepts(tokio::sync::Mutex::new(receiver))) as Box<dyn Listener>)
        })
    }
}

/// Returns the two ends of a connection with this latency.
fn far_apart(latency: Duration) -> (DuplexStream, DuplexStream) {
    let (ours, here) = tokio::io::duplex(64 << 10);
    let (there, theirs) = tokio::io::duplex(64 << 10);
    let ((here_reads, here_writes), (there_reads, there_writes)) =
        (tokio::io::split(here), tokio::io::split(there));
    // Each task ends with its connection.
    tokio::spawn(carry(here_reads, there_writes, latency));
    tokio::spawn(carry(there_reads, here_writes, latency));
    (ours, theirs)
}

async fn carry(
    mut from: ReadHalf<DuplexStream>,
    mut to: WriteHalf<DuplexStream>,
    latency: Duration,
) {
    let (sender, mut under_way) = mpsc::unbounded_channel();
    let send = async move {
        let mut bytes = vec![0; 16 << 10];
        while let Ok(count @ 1..) = from.read(&mut bytes).await {
            let arrives = tokio::time::sleep(latency);
            if sender.send((Box::pin(arrives), bytes[..count].to_vec())).is_err() {
                return;
            }
        }
    };
    let receive = async {
        while let Some((arrives, bytes)) = under_way.recv().await {
            arrives.await;
            if to.write_all(&bytes).await.is_err() {
                return;
            }
        }
        // The reader on that side sees the end.
        let _ = to.shutdown().await;
    };
    tokio::join!(send, receive);
}

#[derive(Debug)]
struct Accepts(tokio::sync::Mutex<mpsc::UnboundedReceiver<Plug>>);

impl Listener for Accepts {
    fn accept(&self) -> BoxFuture<'_, io::Result<(BoxStream, SocketAddr)>> {
        Box::pin(async move {
            let accepted = self.0.lock().await.recv().await.ok_or(io::ErrorKind::NotConnected)?;
            Ok((Box::new(accepted) as BoxStream, ([127, 0, 0, 1], 1).into()))
        })
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        Ok(([127, 0, 0, 1], 1).into())
    }
}

/// One end of a connection.
#[derive(Debug)]
struct Plug {
    stream: DuplexStream,
    switch: Arc<Switch>,
    here: String,
    there: String,
    /// The node that accepted the connection.
    listener: String,
}

impl AsyncRead for Plug {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.switch.stalls(&self.there, &self.here, &self, context) {
            return Poll::Pending;
        }
        Pin::new(&mut self.stream).poll_read(context, buffer)
    }
}

impl AsyncWrite for Plug {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        if self.switch.stalls(&self.here, &self.there, &self, context) {
            return Poll::Pending;
        }
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}
