//! The keys of a cluster that balances itself.

use super::origin::Origin;
use super::review::Review;
use super::roles::Roles;
use ottla_controller::machine::balancing::Patience;
use ottla_metadata::{BALANCE, Image, why_not_self_balancing};

const FOR_ALL: &str =
    "set it for all: ottla configs --alter --broker-defaults --add-config ottla.balance=automatic";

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

    /// Returns why a controller on which `automatic` was chosen may not balance. `origin` is that of
    /// the choice.
    pub(super) fn warning(&self, image: &Image, origin: Option<Origin>) -> Option<String> {
        // Before a cluster is formed, its level is not known.
        if self.chosen != Some(BalanceMode::Automatic) || image.cluster_id.is_none() {
            return None;
        }
        why_not_self_balancing(image.metadata_level()).or_else(|| {
            (origin == Some(Origin::Broker)).then(|| {
                format!(
                    "{BALANCE}=automatic is set for this node only, and counts only while it is the \
                     active controller; {FOR_ALL}"
                )
            })
        })
    }
}

pub(super) fn read(review: &mut Review<'_>, roles: Roles) -> BalanceConfig {
    let all = [BalanceMode::Automatic, BalanceMode::OnRequest, BalanceMode::Off];
    let name = review.values.explicit(BALANCE);
    let chosen = all.into_iter().find(|mode| name == Some(mode.name()));
    let is_for_all = review.values.origin(BALANCE) == Some(Origin::Cluster);
    if chosen == Some(BalanceMode::Automatic) && !roles.is_controller && !is_for_all {
        let message = format!(
            "{BALANCE}=automatic has no effect on a node that is only a broker, since the active \
             controller balances; {FOR_ALL}"
        );
        review.out_of_bounds(&[BALANCE], message);
    }
    BalanceConfig {
        chosen,
        patience: Patience {
            calm: review.millis("ottla.balance.after.ms"),
            away: review.millis("ottla.balance.heal.after.ms"),
        },
        bytes_per_second: review.number("ottla.balance.bytes.per.second"),
    }
}
