//! Tests whether a schema could be registered, without doing so.

use std::sync::Arc;

use axum::extract::State;

use super::access::Access;
use super::body::Body;
use super::params::RequestParams;
use super::reply::{Json, Reply};
use ottla_schema::registry::{Compatibility, NewSchema, Version};

/// Tests a schema against one version.
pub(super) async fn test_version(
    State(registry): State<Arc<dyn Access>>,
    params: RequestParams,
    Body(schema): Body<NewSchema>,
) -> Reply<Compatibility> {
    let version = params.version()?;
    test(&*registry, params, Some(version), schema).await
}

/// Tests a schema against all versions that the subject's compatibility level names.
pub(super) async fn test_all(
    State(registry): State<Arc<dyn Access>>,
    params: RequestParams,
    Body(schema): Body<NewSchema>,
) -> Reply<Compatibility> {
    test(&*registry, params, None, schema).await
}

async fn test(
    registry: &dyn Access,
    params: RequestParams,
    version: Option<Version>,
    schema: NewSchema,
) -> Reply<Compatibility> {
    let (normalize, verbose) = (params.is_set("normalize")?, params.is_set("verbose")?);
    let result = registry.study(move |registry| {
        registry.test_compatibility(&params.subject(), version, &schema, normalize, verbose)
    });
    Ok(Json(result.await?))
}
