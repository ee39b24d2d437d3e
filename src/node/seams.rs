//! The node's access to the world: disks, catalogs, the store, sockets, clocks, randomness and blocking work.

use std::path::Path;
use std::sync::Arc;

use crate::logging::loggers::{DEFAULT_DIRECTIVES, Loggers};
use crate::open_files;
use ottla_config::BrokerConfig;
use ottla_controller::{Build, Environment};
use ottla_log::{CatalogOpener, LogEnvironment, kernel_boot_id};
use ottla_net::{Network, TcpNetwork};
use ottla_remote_store::{self as remote_store, StoreOpener};
use ottla_storage::{
    BoundedDisk, Catalog, CatalogError, Disk, FileDisk, Offload, SledCatalog, ThreadOffload, cores,
};
use ottla_types::Clock;
use ottla_types::clock::SystemClock;
use ottla_types::random::{Random, SystemRandom};

/// The threads for blocking work. They wait for disks, so there are more than cores.
const OFFLOAD_THREADS: usize = 16;

/// The threads that read old records, compact logs, and write the records of replicas that catch up.
const BULK_THREADS: usize = 8;

/// The threads for the quorum's blocking work: one syncs the log, the other may write a snapshot
/// meanwhile.
const QUORUM_THREADS: usize = 2;

/// The threads that build and compress large responses. Each thread keeps some of the memory that it has used, so these
/// are few.
const RESPONSE_THREADS: usize = 2;

/// Everything through which a node touches the world. A simulated node gets other implementations.
#[derive(Clone)]
pub struct Seams {
    /// Files.
    pub disk: Arc<dyn Disk>,
    /// Opens a directory's catalog.
    pub catalog_opener: CatalogOpener,
    /// Opens the store of tiered topics.
    pub store_opener: StoreOpener,
    /// Connections.
    pub network: Arc<dyn Network>,
    /// The wall clock and the monotonic one.
    pub clock: Arc<dyn Clock>,
    /// Randomness.
    pub random: Arc<dyn Random>,
    /// Blocking work.
    pub offload: Arc<dyn Offload>,
    /// Blocking work of the metadata quorum. It has threads of its own, as a sync that waits behind
    /// checkpoints costs elections.
    pub quorum_offload: Arc<dyn Offload>,
    /// The work on large responses.
    pub response_offload: Arc<dyn Offload>,
    /// The id of the machine's present boot; empty if it is unknown.
    pub boot_id: String,
    /// The most files and connections that the process may have open; `None`: there is no limit.
    pub most_open_files: Option<u64>,
    /// The loggers, with their levels.
    pub loggers: Arc<Loggers>,
    /// The release that the node claims to be: simulated clusters also have nodes of the previous
    /// one.
    pub build: Build,
}

impl Seams {
    /// Returns what a node's data directories need of them.
    pub fn log_environment(&self, config: &BrokerConfig) -> LogEnvironment {
        LogEnvironment {
            disk: Arc::clone(&self.disk),
            catalog_opener: Arc::clone(&self.catalog_opener),
            clock: Arc::clone(&self.clock),
            offload: Arc::clone(&self.offload),
            recovery_threads: config.recovery_threads.unwrap_or_else(cores),
            random: Arc::clone(&self.random),
            boot_id: self.boot_id.clone(),
        }
    }

    /// Returns what a node's part in the metadata quorum needs of them.
    pub fn quorum_environment(&self) -> Environment {
        Environment {
            network: Arc::clone(&self.network),
            clock: Arc::clone(&self.clock),
            random: Arc::clone(&self.random),
            offload: Arc::clone(&self.quorum_offload),
            disk: Arc::clone(&self.disk),
        }
    }

    /// Returns the seams of this machine, in a process that logs nothing.
    ///
    /// # Errors
    /// No thread can be started.
    pub fn of_this_machine() -> std::io::Result<Seams> {
        let open_catalog = |path: &Path| -> Result<Arc<dyn Catalog>, CatalogError> {
            Ok(Arc::new(SledCatalog::open(path)?))
        };
        let most_open_files = open_files::limit();
        let for_segments = open_files::for_segments(most_open_files, 0);
        let offload = ThreadOffload::start("ottla-blocking", OFFLOAD_THREADS)?;
        Ok(Seams {
            disk: Arc::new(BoundedDisk::new(Arc::new(FileDisk), for_segments)),
            catalog_opener: Arc::new(open_catalog),
            store_opener: Arc::new(remote_store::open),
            network: Arc::new(TcpNetwork),
            clock: Arc::new(SystemClock::new()),
            random: Arc::new(SystemRandom),
            offload: Arc::new(offload.with_bulk_threads("ottla-bulk", BULK_THREADS)?),
            quorum_offload: Arc::new(ThreadOffload::start("ottla-quorum", QUORUM_THREADS)?),
            response_offload: Arc::new(ThreadOffload::start("ottla-response", RESPONSE_THREADS)?),
            boot_id: kernel_boot_id(),
            most_open_files,
            loggers: Arc::new(Loggers::new(DEFAULT_DIRECTIVES, |_| Ok(()))),
            build: Build::this(),
        })
    }
}
