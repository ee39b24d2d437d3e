//! Access control. A guard knows what a client must be allowed to do for one API, and refuses it
//! otherwise. The dispatch table takes no API without its guard. Where access is not restricted, no
//! guard is called. The guards themselves are in each folder's `guards.rs`, in one of three forms:
//!
//! - `open_to_all!`: no right is needed.
//! - `whole!`, or [`Verdict::of`]: the whole request is allowed or refused.
//! - [`take_out`], then [`Verdict::adding`]: the items that the client may not use are taken out of
//!   the request, and their refusals are added to the response.
//!
//! A guard never reveals whether something exists that the client may not see.

use uuid::Uuid;

use ottla_node::security::Rights;
use ottla_node::security::limits::Charge;
use ottla_protocol::Request;
use ottla_security::acl::{Operation, ResourceType};
use ottla_types::ErrorCode;

pub(super) const CLUSTER_DENIED: i16 = ErrorCode::ClusterAuthorizationFailed as i16;
pub(super) const GROUP_DENIED: i16 = ErrorCode::GroupAuthorizationFailed as i16;
pub(super) const TOPIC_DENIED: i16 = ErrorCode::TopicAuthorizationFailed as i16;
pub(super) const TRANSACTION_DENIED: i16 = ErrorCode::TransactionalIdAuthorizationFailed as i16;

/// An operation on a kind of resource.
pub type Right = (Operation, ResourceType);

/// Groups of rights, of each of which a client needs one.
pub(crate) type Needs = &'static [&'static [Right]];

/// A request that says which rights it needs.
pub trait Guarded: Request {
    /// The rights that it needs. A test holds docs/security.md against them.
    #[allow(dead_code)]
    const NEEDS: Needs;

    /// Judges a request.
    fn guard(&mut self, version: i16, rights: &Rights) -> Verdict<Self::Response>;

    /// True if no client quota counts this request. `rights` is none where access is not restricted.
    fn is_exempt_from_quotas(&self, _version: i16, _rights: Option<&Rights>) -> bool {
        false
    }

    /// Takes out what is over the client's quota before it is done. Most requests are charged after
    /// it.
    fn spend(&mut self, _version: i16, _charge: &Charge) -> Verdict<Self::Response> {
        Verdict::Pass
    }
}

/// Completes a response.
pub(crate) type Complete<R> = Box<dyn FnOnce(&mut R) + Send>;

/// The judgement of a request.
pub enum Verdict<R> {
    /// The client may do all that it asks for.
    Pass,
    /// The client may do nothing of it.
    Refuse(R),
    /// The request is handled as it is now, and this completes its response.
    Amend(Complete<R>),
    /// The connection is closed, for this reason: the client waits for no response.
    Close(String),
}

impl<R> Verdict<R> {
    /// Lets `complete` change the response, once the handler has made it.
    pub(super) fn amend(complete: impl FnOnce(&mut R) + Send + 'static) -> Verdict<R> {
        Verdict::Amend(Box::new(complete))
    }

    /// Refuses everything unless the client may do it.
    pub(super) fn of(may: bool, refusal: impl FnOnce() -> R) -> Verdict<R> {
        if may { Verdict::Pass } else { Verdict::Refuse(refusal()) }
    }

    /// Adds `refusals` to the end of a `list` in the response; passes if there are none.
    pub(super) fn adding<T: Send + 'static>(
        refusals: impl Iterator<Item = T> + Send + 'static,
        list: fn(&mut R) -> &mut Vec<T>,
    ) -> Verdict<R>
    where
        R: 'static,
    {
        let mut refusals = refusals.peekable();
        match refusals.peek() {
            None => Verdict::Pass,
            Some(_) => Verdict::amend(move |response: &mut R| list(response).extend(refusals)),
        }
    }

    /// Responds with the refusals alone, without the handler, if nothing is left of the request.
    pub(super) fn at_once_if(self, is_nothing_left: bool) -> Verdict<R>
    where
        R: Default,
    {
        match self {
            Verdict::Amend(complete) if is_nothing_left => {
                let mut response = R::default();
                complete(&mut response);
                Verdict::Refuse(response)
            }
            other => other,
        }
    }
}

/// Takes the items out of a request that the client may not use.
pub(super) fn take_out<T>(items: &mut Vec<T>, may: impl Fn(&T) -> bool) -> std::vec::IntoIter<T> {
    let denied: Vec<T> = items.extract_if(.., |item| !may(item)).collect();
    denied.into_iter()
}

/// True if the client may do it with a topic that is named, or given by its id. A client may send both, for
/// different topics, so both are checked. An unknown id alone is refused: the handler's metadata may be newer.
pub(super) fn may_use(rights: &Rights, operation: Operation, name: &str, id: Uuid) -> bool {
    let is_named = id.is_nil() || !name.is_empty();
    (!is_named || rights.topic(operation, name))
        && rights.topic_name(id).map_or(is_named, |name| rights.topic(operation, name))
}

/// The error for a topic that [`may_use`] has refused. Clients retry an unknown id, as the topic may be new.
pub(super) fn topic_refusal(rights: &Rights, name: &str, id: Uuid) -> ErrorCode {
    match name.is_empty() && !id.is_nil() && rights.topic_name(id).is_none() {
        true => ErrorCode::UnknownTopicId,
        false => ErrorCode::TopicAuthorizationFailed,
    }
}

/// The message of a refusal for lack of one right. Kafka's APIs have Kafka's own.
pub(super) fn denial<R: Guarded>(code: ErrorCode) -> String {
    let (message, (operation, resource_type)) = (code.message(), R::NEEDS[0][0]);
    match R::API.is_ottlas_own() {
        true => format!(
            "{message} The request needs the ACL {} on the {}.",
            operation.title(),
            resource_type.title()
        ),
        false => message.to_owned(),
    }
}

/// Guards requests that need one right and report its lack in a field of their response.
macro_rules! whole {
    ($($request:ident, $operation:ident $resource:ident $($name:ident)?, $code:ident $(+ $message:ident)?;)*) => {
        $(impl Guarded for $request {
            const NEEDS: Needs = &[&[(
                ottla_security::acl::Operation::$operation,
                ottla_security::acl::ResourceType::$resource,
            )]];

            fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<Self::Response> {
                let (operation, resource_type) = Self::NEEDS[0][0];
                let name: &str = whole!(@name self $($name)?);
                Verdict::of(rights.may(operation, resource_type, name), || {
                    type Response = <$request as ottla_protocol::Request>::Response;
                    let code = ottla_types::ErrorCode::$code;
                    Response {
                        error_code: code.code(),
                        $($message: Some($crate::guards::denial::<Self>(code).into()),)?
                        ..Default::default()
                    }
                })
            }
        })*
    };
    (@name $this:ident $name:ident) => { &$this.$name };
    (@name $this:ident) => { ottla_security::acl::Acl::CLUSTER };
}

/// Guards requests that everybody may send.
macro_rules! open_to_all {
    ($($request:ident)*) => {
        $(impl Guarded for $request {
            const NEEDS: Needs = &[];

            fn guard(&mut self, _: i16, _: &Rights) -> Verdict<Self::Response> {
                Verdict::Pass
            }
        })*
    };
}

pub(super) use {open_to_all, whole};
