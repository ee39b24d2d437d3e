//! The parameters of a search.

use serde::Deserialize;
use utoipa::{IntoParams, ToSchema};

use crate::error::ApiError;
use ottla_record::{Search, SearchIn, SearchQuery};

/// The text to search for, and the part of the topic to search.
#[derive(Debug, Default, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub(super) struct SearchParams {
    /// The text. Case is ignored unless `case=exact`.
    #[serde(default)]
    pub query: String,
    /// The part of the message to search.
    #[serde(rename = "in")]
    #[param(inline)]
    pub place: Option<SearchPlace>,
    #[param(inline)]
    pub case: Option<Case>,
    /// `oldest`: the oldest matches first, the default; `newest`: the newest first.
    #[param(inline)]
    pub order: Option<Order>,
    /// The JSON path of the value's field to search, such as `customer.name` or `items[*].sku`.
    pub json_path: Option<String>,
    /// Only this partition.
    pub partition: Option<i32>,
    /// Only messages from this offset on; needs a partition.
    pub offset: Option<i64>,
    /// Only messages at or after this timestamp.
    pub from_ms: Option<i64>,
    /// The maximum number of matches: 100 by default, at most 1000.
    pub limit: Option<usize>,
}

impl SearchParams {
    /// Compiles the search as the brokers do, so that a mistake is refused before the stream begins.
    pub fn compile(&self) -> Result<Search, ApiError> {
        let json_path = self.json_path.clone().filter(|path| !path.is_empty());
        if self.query.is_empty() && json_path.is_none() {
            return Err(ApiError::invalid("say what is searched: a query, a json_path or both"));
        }
        let (text, ignores_case) = (self.query.clone(), self.case != Some(Case::Exact));
        let place = search_in(self.place, json_path.as_deref())?;
        let query = SearchQuery { text, ignores_case, place, json_path, from: None };
        Search::new(&query).map_err(|error| ApiError::invalid(error.to_string()))
    }
}

/// The part of a message to search.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub(super) enum SearchPlace {
    Any,
    Key,
    Value,
    Header,
}

/// The part of a record that a search with these parameters looks at.
pub(super) fn search_in(
    place: Option<SearchPlace>,
    json_path: Option<&str>,
) -> Result<SearchIn, ApiError> {
    match place {
        None | Some(SearchPlace::Any) => Ok(SearchIn::Any),
        Some(SearchPlace::Value) => Ok(SearchIn::Value),
        Some(_) if json_path.is_some() => {
            Err(ApiError::invalid("a json_path leads into values: leave 'in' out"))
        }
        Some(SearchPlace::Key) => Ok(SearchIn::Key),
        Some(SearchPlace::Header) => Ok(SearchIn::Headers),
    }
}

/// Case sensitivity.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub(super) enum Case {
    Any,
    Exact,
}

/// The direction in which partitions are searched.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub(super) enum Order {
    Oldest,
    Newest,
}
