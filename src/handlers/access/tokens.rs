//! The common part of the four APIs of delegation tokens (KIP-48).

use std::sync::Arc;
use std::time::Duration;

use super::constants::CONTROLLER_TIMEOUT;
use ottla_controller::machine::{AlterAccess, Command, Reply};
use ottla_metadata::{MetadataSource, Token};
use ottla_net::server::RequestContext;
use ottla_node::controller_link::ControllerLink;
use ottla_node::security::Delegation;
use ottla_security::ANONYMOUS;
use ottla_types::{Clock, ErrorCode};

pub(crate) struct Tokens {
    pub link: Arc<ControllerLink>,
    pub metadata: Arc<dyn MetadataSource>,
    pub clock: Arc<dyn Clock>,
    /// None if there are no tokens.
    pub delegation: Option<Arc<Delegation>>,
}

impl Tokens {
    /// Returns what makes the tokens' passwords, if this client may ask for tokens at all: somebody who
    /// has not signed in, or has by a token himself, may not.
    pub fn open_to(&self, context: &RequestContext) -> Result<&Arc<Delegation>, ErrorCode> {
        if context.is_delegated || &*context.principal == ANONYMOUS {
            return Err(ErrorCode::DelegationTokenRequestNotAllowed);
        }
        self.delegation.as_ref().ok_or(ErrorCode::DelegationTokenAuthDisabled)
    }

    /// Has the controller change a token, and waits until this node knows of it.
    pub async fn alter(
        &self,
        change: AlterAccess,
        context: &RequestContext,
    ) -> Result<(String, Token), ErrorCode> {
        let is_removal = matches!(change, AlterAccess::ChangeToken { lasts: None, .. });
        match self.link.submit(Command::AlterAccess(change), context, CONTROLLER_TIMEOUT).await? {
            Reply::Token { id, token } => {
                let expected = (!is_removal).then_some(&token);
                let is_there =
                    |image: &ottla_metadata::Image| image.access.tokens.get(&id) == expected;
                self.link.await_image(CONTROLLER_TIMEOUT, is_there).await;
                Ok((id, token))
            }
            Reply::Refused(refusal) => Err(refusal.code),
            _ => Err(ErrorCode::UnknownServerError),
        }
    }

    /// Changes the time at which the token with that password expires, and returns it; none removes the
    /// token, which thus expires now.
    pub async fn change(
        &self,
        password: &[u8],
        lasts: Option<Duration>,
        context: &RequestContext,
    ) -> Result<i64, ErrorCode> {
        let delegation = self.open_to(context)?;
        let id = delegation.find(&self.metadata.image().access, password);
        let change = AlterAccess::ChangeToken {
            id: id.ok_or(ErrorCode::DelegationTokenNotFound)?,
            requester: context.principal.to_string(),
            lasts,
        };
        let (_, token) = self.alter(change, context).await?;
        Ok(if lasts.is_some() { token.expires_at.0 } else { self.clock.wall().0 })
    }
}
