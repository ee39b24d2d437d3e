//! Followers after a cut of the network, and behind a leader that is only slow.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use futures::future::BoxFuture;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

use super::cluster::{Cluster, eventually, settings};
use crate::ReplicaOptions;
use ottla_net::transport::{BoxStream, Listener};
use ottla_net::{HostPort, Network, TcpNetwork};
use ottla_types::Offset;

/// The way from followers to leaders.
#[derive(Debug, Default)]
struct Wire {
    /// Attempts to connect get no answer while this is set, nor ever after.
    is_cut: AtomicBool,
    /// Connections that are older than the last cut carry nothing any more.
    cuts: AtomicU64,
    attempts: AtomicU64,
    closed: AtomicU64,
    /// The time that responses take for every [`PIECE_BYTES`].
    piece_ms: AtomicU64,
    /// The same for requests.
    request_ms: AtomicU64,
}

const PIECE_BYTES: usize = 1 << 10;

#[derive(Debug)]
struct Wired(Arc<Wire>);

impl Wire {
    async fn carry(
        &self,
        mut from: impl AsyncRead + Unpin,
        mut to: impl AsyncWrite + Unpin,
        (cuts, delay_ms): (u64, &AtomicU64),
    ) -> io::Result<()> {
        let mut piece = [0; PIECE_BYTES];
        loop {
            let length = from.read(&mut piece).await?;
            tokio::time::sleep(Duration::from_millis(delay_ms.load(Ordering::SeqCst))).await;
            if self.cuts.load(Ordering::SeqCst) != cuts {
                std::future::pending::<()>().await;
            }
            if length == 0 {
                self.closed.fetch_add(1, Ordering::SeqCst);
                return to.shutdown().await;
            }
            to.write_all(&piece[..length]).await?;
        }
    }
}

impl Network for Wired {
    fn connect<'a>(&'a self, address: &'a HostPort) -> BoxFuture<'a, io::Result<BoxStream>> {
        let wire = Arc::clone(&self.0);
        Box::pin(async move {
            let is_cut = wire.is_cut.load(Ordering::SeqCst);
            let cuts = wire.cuts.load(Ordering::SeqCst);
            wire.attempts.fetch_add(1, Ordering::SeqCst);
            if is_cut {
                std::future::pending::<()>().await;
            }
            let (responses, to_leader) = tokio::io::split(TcpNetwork.connect(address).await?);
            let (near, far) = tokio::io::duplex(PIECE_BYTES);
            let (requests, to_follower) = tokio::io::split(far);
            // It ends with the test's runtime.
            tokio::spawn(async move {
                let there = wire.carry(requests, to_leader, (cuts, &wire.request_ms));
                let back = wire.carry(responses, to_follower, (cuts, &wire.piece_ms));
                drop(futures::future::join(there, back).await);
            });
            Ok(Box::new(near) as BoxStream)
        })
    }

    fn bind<'a>(&'a self, address: &'a HostPort) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
        TcpNetwork.bind(address)
    }
}

/// A leader and its follower, in sync.
async fn pair(fetch_silence: Duration) -> (Cluster, Arc<Wire>) {
    let wire = Arc::<Wire>::default();
    let fetch_wait_max = Duration::from_millis(50);
    let options = ReplicaOptions { fetch_wait_max, fetch_silence, ..ReplicaOptions::default() };
    let network = Arc::new(Wired(Arc::clone(&wire)));
    let mut cluster = Cluster::start_on(network, 2, settings(2), options).await;
    cluster.create("orders", &[1, 2]);
    cluster.until_leading(1).await;
    assert_eq!(cluster.produce(1, 1, -1).await, Ok(Offset(0)));
    (cluster, wire)
}

/// A produce waits for 10 s here, and `replica.socket.timeout.ms` is 30 s.
#[tokio::test]
async fn follower_fetches_again_soon_after_a_cut() {
    let (cluster, wire) = pair(Duration::from_millis(200)).await;
    wire.is_cut.store(true, Ordering::SeqCst);
    let before = wire.attempts.load(Ordering::SeqCst);
    wire.cuts.fetch_add(1, Ordering::SeqCst);
    let has_tried = || wire.attempts.load(Ordering::SeqCst) > before;
    eventually("the follower to give up its silent connection", has_tried).await;
    wire.is_cut.store(false, Ordering::SeqCst);
    assert_eq!(cluster.produce(1, 1, -1).await, Ok(Offset(1)));
    assert_eq!(cluster.isr(), [1, 2]);
}

#[tokio::test]
async fn follower_waits_for_a_response_that_comes_in_slowly() {
    let (cluster, wire) = pair(Duration::from_millis(500)).await;
    wire.piece_ms.store(20, Ordering::SeqCst);
    // About 70 pieces: more than twice the time for which it may be silent.
    assert_eq!(cluster.produce(1, 3_000, -1).await, Ok(Offset(1)));
    assert_eq!(wire.closed.load(Ordering::SeqCst), 0, "no fetch was given up");
}

#[tokio::test]
async fn follower_grows_patient_with_a_leader_that_is_always_slow() {
    let (cluster, wire) = pair(Duration::from_millis(50)).await;
    wire.request_ms.store(200, Ordering::SeqCst);
    for offset in 1..=2 {
        assert_eq!(cluster.produce(1, 1, -1).await, Ok(Offset(offset)));
    }
}
