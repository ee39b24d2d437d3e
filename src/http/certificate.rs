//! The certificate of listeners with TLS. It follows the key store while the node runs.

use std::collections::BTreeMap;
use std::sync::Arc;

use arc_swap::ArcSwap;

use ottla_net::secure::{LOOK, ServerTls, TlsError};
use ottla_node::security::certificates::IssuedWarnings;
use ottla_security::tls::TlsSettings;
use ottla_types::Clock;
use ottla_types::clock::SystemClock;

#[derive(Debug)]
pub(super) struct Certificate {
    settings: TlsSettings,
    current: ArcSwap<ServerTls>,
    clock: SystemClock,
}

impl Certificate {
    pub fn load(settings: TlsSettings) -> Result<Certificate, TlsError> {
        let current = ArcSwap::from_pointee(ServerTls::load(&settings)?);
        Ok(Certificate { settings, current, clock: SystemClock::new() })
    }

    pub fn current(&self) -> Arc<ServerTls> {
        self.current.load_full()
    }

    /// Looks at the key store again and again.
    pub async fn keep(&self) {
        let mut issued = IssuedWarnings::default();
        loop {
            let now_s = self.clock.wall().0.div_euclid(1_000);
            if let Err(error) = self.renew(now_s) {
                tracing::error!("HTTP keeps its certificate: {error}");
            }
            let times = BTreeMap::from([("http".to_owned(), self.current.load().times())]);
            for warning in issued.new_warnings(&times, now_s) {
                tracing::warn!("{warning}");
            }
            tokio::time::sleep(LOOK).await;
        }
    }

    fn renew(&self, now_s: i64) -> Result<(), TlsError> {
        let present = self.current.load_full();
        if !present.is_current(&self.settings, now_s)? {
            let next = ServerTls::load_after(Some(&present), &self.settings, now_s)?;
            self.current.store(Arc::new(next));
            tracing::info!("new connections over HTTP use what is in the key store now");
        }
        Ok(())
    }
}
