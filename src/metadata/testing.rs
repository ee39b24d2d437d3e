//! The metadata that a test gives to a node.

use std::sync::Arc;

use arc_swap::ArcSwap;

use crate::{Image, MetadataSource};
use ottla_types::watch;

pub struct Seen {
    pub image: ArcSwap<Image>,
    pub version: watch::Sender<u64>,
}

impl Default for Seen {
    fn default() -> Self {
        Self { image: ArcSwap::default(), version: watch::Sender::new(0) }
    }
}

impl MetadataSource for Seen {
    fn image(&self) -> Arc<Image> {
        self.image.load_full()
    }

    fn subscribe(&self) -> watch::Receiver<u64> {
        self.version.subscribe()
    }
}
