//! The flags that choose records by their content.

use clap::builder::NonEmptyStringValueParser;
use clap::{Args, ValueEnum};

use ottla_record::{SearchIn, SearchQuery};

#[derive(Debug, Clone, Default, Args)]
pub(super) struct SearchArgs {
    /// Only records that have this text
    #[arg(long, value_name = "TEXT", value_parser = NonEmptyStringValueParser::new())]
    pub search: Option<String>,
    /// The part of the record to search (default: all)
    #[arg(long = "in", value_name = "PART", requires = "search", conflicts_with = "json_path")]
    part: Option<SearchedPart>,
    /// Only JSON values that have this path, such as customer.name; --search looks there
    #[arg(long, value_name = "PATH", value_parser = NonEmptyStringValueParser::new())]
    pub json_path: Option<String>,
    /// Do not ignore case
    #[arg(long, requires = "search")]
    match_case: bool,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum SearchedPart {
    Key,
    Value,
    Header,
}

impl SearchArgs {
    /// None if nothing is searched for.
    pub fn query(&self) -> Option<SearchQuery> {
        (self.search.is_some() || self.json_path.is_some()).then(|| SearchQuery {
            text: self.search.clone().unwrap_or_default(),
            ignores_case: !self.match_case,
            place: match self.part {
                None => SearchIn::Any,
                Some(SearchedPart::Key) => SearchIn::Key,
                Some(SearchedPart::Value) => SearchIn::Value,
                Some(SearchedPart::Header) => SearchIn::Headers,
            },
            json_path: self.json_path.clone(),
            from: None,
        })
    }
}
