//! Connections that a broker opens for a controller to use. So a controller needs no route, key or password for the brokers'
//! listeners, although raft's leader is the one that sends requests.
//!
//! After the greeting the controller parks such a connection, and sends single bytes. The broker echoes a ping, by which
//! both see that it still works. Any other byte names its [`Use`].

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::{Notify, oneshot};
use tokio::time::{sleep, timeout};

use ottla_net::BoxStream;
use ottla_types::DirectoryId;

const PING: u8 = 0;
const PING_INTERVAL: Duration = Duration::from_millis(200);

/// A controller keeps a silent connection for this long. It is not handed out meanwhile.
const ECHO_PATIENCE: Duration = Duration::from_secs(5);

/// A broker replaces a connection that is silent for this long and two round trips. A controller that restarts does not wait
/// long for it.
const SILENCE: Duration = Duration::from_millis(600);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Use {
    /// The RPC between nodes, from the controller's hello on.
    Peer = 1,
    /// Kafka's protocol, which the broker relays to its own inter-broker listener.
    Relay = 2,
}

/// A controller's side: hands parked connections to those who wait for one.
#[derive(Default)]
pub struct ReverseConnections {
    waiting: Mutex<BTreeMap<DirectoryId, VecDeque<oneshot::Sender<BoxStream>>>>,
    wanted: Notify,
}

impl ReverseConnections {
    /// Waits for a connection of that broker. The future may be dropped.
    pub async fn take(&self, broker: DirectoryId, usage: Use) -> io::Result<BoxStream> {
        let (sender, receiver) = oneshot::channel();
        {
            let mut waiting = self.waiting.lock();
            let queue = waiting.entry(broker).or_default();
            queue.retain(|it| !it.is_closed());
            queue.push_back(sender);
        }
        self.wanted.notify_waiters();
        let mut stream = receiver.await.map_err(io::Error::other)?;
        send(&mut stream, usage as u8).await?;
        Ok(stream)
    }

    /// Keeps a broker's connection until it is taken, or ends.
    pub async fn park(&self, broker: DirectoryId, mut stream: BoxStream) -> io::Result<()> {
        loop {
            tokio::select! {
                biased;
                // The broker sends nothing unasked, so this is the end.
                ended = stream.read_u8() => return ended.map(drop),
                taker = self.next_taker(broker) => match taker.send(stream) {
                    Ok(()) => return Ok(()),
                    Err(unwanted) => stream = unwanted,
                },
                () = sleep(PING_INTERVAL) => {
                    send(&mut stream, PING).await?;
                    timeout(ECHO_PATIENCE, stream.read_u8()).await??;
                }
            }
        }
    }

    async fn next_taker(&self, broker: DirectoryId) -> oneshot::Sender<BoxStream> {
        loop {
            let wanted = self.wanted.notified();
            if let Some(taker) = self.waiting.lock().get_mut(&broker).and_then(VecDeque::pop_front)
            {
                return taker;
            }
            wanted.await;
        }
    }
}

/// A broker's side: waits until the controller uses the connection.
pub async fn until_used(
    stream: &mut BoxStream,
    round_trip: impl Fn() -> Duration,
) -> io::Result<Use> {
    loop {
        match timeout(SILENCE + round_trip() * 2, stream.read_u8()).await?? {
            PING => send(stream, PING).await?,
            byte => {
                let usage = [Use::Peer, Use::Relay].into_iter().find(|it| *it as u8 == byte);
                return usage.ok_or_else(|| io::ErrorKind::InvalidData.into());
            }
        }
    }
}

async fn send(stream: &mut BoxStream, byte: u8) -> io::Result<()> {
    stream.write_u8(byte).await?;
    stream.flush().await
}
