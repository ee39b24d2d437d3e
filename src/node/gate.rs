//! Holds requests back during a start.

use ottla_types::watch;

/// Keeps requests waiting until the broker is ready for them.
#[derive(Debug, Clone)]
pub struct Gate(watch::Sender<bool>);

impl Gate {
    /// Lets every request through.
    pub fn open() -> Gate {
        Gate(watch::Sender::new(true))
    }

    /// Keeps every request waiting.
    pub fn closed() -> Gate {
        Gate(watch::Sender::new(false))
    }

    /// Lets the waiting requests through, and all later ones.
    pub fn let_in(&self) {
        self.0.send_replace(true);
    }

    /// Waits until requests are let through, or the broker stops.
    pub async fn opened(&self) {
        self.passed().await;
    }

    /// Waits until requests are let through. False if that will never be.
    pub fn passed(&self) -> impl Future<Output = bool> + use<> {
        let mut opened = self.0.subscribe();
        async move { opened.wait_for(|open| *open).await.is_ok() }
    }

    /// True if requests are let through.
    pub fn is_open(&self) -> bool {
        *self.0.borrow()
    }
}
