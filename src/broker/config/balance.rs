//! The keys of a cluster that balances itself.

use super::review::Review;
use crate::controller::machine::balancing::Patience;
use crate::metadata::Image;

/// Who balances the cluster: `ottla.balance`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BalanceMode {
    /// The cluster itself, which also heals itself.
    Automatic,
    /// `ottla brokers --balance`
    OnRequest,
    /// Nobody.
    Off,
}

impl BalanceMode {
    pub fn name(self) -> &'static str {
        match self {
            Self::Automatic => "automatic",
            Self::OnRequest => "on-request",
            Self::Off => "off",
        }
    }

    /// The mode of a cluster in which none was chosen.
    pub fn by_default(image: &Image) -> Self {
        if image.balancing.by_default { Self::Automatic } else { Self::OnRequest }
    }
}

/// The settings of a cluster that balances itself.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BalanceConfig {
    /// `ottla.balance`, if it was set.
    pub chosen: Option<BalanceMode>,
    /// `ottla.balance.after.ms` and `ottla.balance.heal.after.ms`
    pub patience: Patience,
    /// `ottla.balance.bytes.per.second`
    pub bytes_per_second: u64,
}

impl BalanceConfig {
    pub fn mode(&self, image: &Image) -> BalanceMode {
        self.chosen.unwrap_or_else(|| BalanceMode::by_default(image))
    }
}

pub(super) fn read(review: &mut Review<'_>) -> BalanceConfig {
    let all = [BalanceMode::Automatic, BalanceMode::OnRequest, BalanceMode::Off];
    let chosen = review.values.explicit("ottla.balance");
    BalanceConfig {
        chosen: all.into_iter().find(|mode| chosen == Some(mode.name())),
        patience: Patience {
            calm: review.millis("ottla.balance.after.ms"),
            away: review.millis("ottla.balance.heal.after.ms"),
        },
        bytes_per_second: review.number("ottla.balance.bytes.per.second"),
    }
}
