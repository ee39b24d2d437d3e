//! The names and options in a request's path and query.

use std::str::FromStr;

use axum::extract::{FromRequestParts, Query, RawPathParams};
use axum::http::HeaderMap;
use axum::http::header::USER_AGENT;
use axum::http::request::Parts;

use super::context::Context;
use super::reply::RegistryRefusal;
use ottla_schema::registry::{Deleted, Page, Version};

/// Clients send this header if they pass over members that they do not know.
const ACCEPTS_UNKNOWN: &str = "confluent-accept-unknown-properties";

/// The names and parameters of a request.
#[derive(Debug)]
pub(super) struct RequestParams {
    path: Vec<(String, String)>,
    query: Vec<(String, String)>,
    context: Option<Context>,
    /// False for Java clients before 6.2, which fail on members that are newer than they are.
    pub accepts_new_members: bool,
}

impl<S: Send + Sync> FromRequestParts<S> for RequestParams {
    type Rejection = RegistryRefusal;

    async fn from_request_parts(
        parts: &mut Parts,
        state: &S,
    ) -> Result<RequestParams, RegistryRefusal> {
        let path = RawPathParams::from_request_parts(parts, state).await;
        let path = path.map_err(|rejection| RegistryRefusal::invalid(rejection.body_text()))?;
        let path = path.iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        let query = Query::try_from_uri(&parts.uri);
        let Query(query) =
            query.map_err(|rejection| RegistryRefusal::invalid(rejection.body_text()))?;
        let accepts_new_members = accepts_new_members(&parts.headers);
        let mut params = RequestParams { path, query, context: None, accepts_new_members };
        params.context = params.named("context").map(Context::named).transpose()?;
        Ok(params)
    }
}

/// Newer Java clients say so in a header, and clients in other languages never minded.
fn accepts_new_members(headers: &HeaderMap) -> bool {
    let agent = headers.get(USER_AGENT).and_then(|agent| agent.to_str().ok());
    headers.contains_key(ACCEPTS_UNKNOWN) || !agent.is_some_and(|agent| agent.starts_with("Java/"))
}

impl RequestParams {
    /// A name in the path, as the client wrote it.
    pub fn named(&self, name: &str) -> Option<&str> {
        value(&self.path, name)
    }

    /// The full name of the subject in the path. Without one, it is the whole context.
    pub fn subject(&self) -> String {
        self.qualify(self.named("subject").unwrap_or_default())
    }

    /// Whose configuration or mode is asked for: a subject's, a context's, or (none) that of all.
    pub fn scope(&self) -> Option<String> {
        match self.named("subject") {
            Some(subject) => Some(self.qualify(subject)),
            None => self.context.as_ref().and_then(Context::whole),
        }
    }

    /// The subject in the query, which says in which context an id is meant.
    pub fn subject_of_id(&self) -> Option<String> {
        match self.text("subject") {
            Some(subject) => Some(self.qualify(subject)),
            None => self.context.as_ref().and_then(Context::whole),
        }
    }

    /// How the subjects of a list begin. None lists those of all contexts.
    pub fn prefix(&self) -> Option<String> {
        let prefix = value(&self.query, "subjectPrefix");
        match (&self.context, prefix) {
            (None, None) => None,
            _ => Some(self.qualify(prefix.unwrap_or_default())),
        }
    }

    fn qualify(&self, subject: &str) -> String {
        match &self.context {
            Some(context) => context.qualify(subject),
            None => subject.to_owned(),
        }
    }

    pub fn version(&self) -> Result<Version, RegistryRefusal> {
        Ok(Version::parse(self.named("version").unwrap_or_default())?)
    }

    /// A parameter of the query. None if it is empty, too.
    pub fn text(&self, name: &str) -> Option<&str> {
        value(&self.query, name).filter(|text| !text.trim().is_empty())
    }

    /// All values of a parameter that may stand more than once.
    pub fn all<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a str> {
        self.query.iter().filter(move |(key, _)| key == name).map(|(_, value)| value.as_str())
    }

    /// Whether a parameter is true. The Python client writes `True`.
    pub fn is_set(&self, name: &str) -> Result<bool, RegistryRefusal> {
        match self.text(name).map(str::to_ascii_lowercase).as_deref() {
            Some("true") => Ok(true),
            Some("false") | None => Ok(false),
            Some(other) => {
                let message = format!("the parameter '{name}' is true or false, not '{other}'");
                Err(RegistryRefusal::invalid(message))
            }
        }
    }

    /// Which of the deleted ones a list shows.
    pub fn deleted(&self) -> Result<Deleted, RegistryRefusal> {
        Ok(match (self.is_set("deletedOnly")?, self.is_set("deleted")?) {
            (true, _) => Deleted::Only,
            (false, true) => Deleted::Included,
            (false, false) => Deleted::Hidden,
        })
    }

    /// The part of a list that is asked for.
    pub fn page(&self) -> Result<Page, RegistryRefusal> {
        let offset = self.number::<usize>("offset")?.unwrap_or_default();
        // Clients send -1 for "no limit of mine".
        let limit = self.number::<i64>("limit")?.and_then(|limit| usize::try_from(limit).ok());
        Ok(Page { offset, limit })
    }

    fn number<N: FromStr>(&self, name: &str) -> Result<Option<N>, RegistryRefusal> {
        let number = self.text(name).map(|text| {
            let invalid = |_| format!("the parameter '{name}' is a number, not '{text}'");
            text.parse().map_err(invalid).map_err(RegistryRefusal::invalid)
        });
        number.transpose()
    }
}

fn value<'a>(pairs: &'a [(String, String)], name: &str) -> Option<&'a str> {
    pairs.iter().find(|(key, _)| key == name).map(|(_, value)| value.as_str())
}
