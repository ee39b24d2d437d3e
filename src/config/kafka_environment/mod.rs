//! The settings of a container that was written for an image of Kafka: Apache's, Confluent's, Bitnami's or wurstmeister's.
//! A function from its variables and mounted files to properties, which `OTTLA_` variables and `--override` then override.
//!
//! - `container`: what is known of the container; `settings`: the properties, each with its source
//! - `variables`: makes keys of names, and cleans values
//! - `secrets`: key stores by the names of files; `bitnami`: that image's users and certificates
//! - `node`: fills in roles, listeners and voters; `volumes`: finds the data directory
//! - `tests`: environments as people have them

mod bitnami;
mod container;
mod node;
mod secrets;
mod settings;
#[cfg(test)]
mod tests;
mod variables;
mod volumes;

use std::ffi::OsString;
use std::path::Path;

pub use container::Container;
use settings::Settings;

use super::broker_config::BrokerConfig;
use ottla_security::jaas::JaasFile;

/// Files whose keys the variables override.
const MOUNTED_FILES: [&str; 2] =
    ["/opt/bitnami/kafka/config/server.properties", "/mnt/shared/config/server.properties"];

/// The file that is read where none is named. wurstmeister's image starts from it, so people mount theirs there.
const DEFAULT_FILE: &str = "/opt/kafka/config/server.properties";

/// Builds the configuration of a node in such a container. `file` is read below everything else.
///
/// # Errors
/// All faults, a line each, which begins with the variable or the file that is wrong.
pub fn load(
    container: &Container<'_>,
    file: Option<&Path>,
    overrides: &[(String, String)],
) -> Result<BrokerConfig, Vec<String>> {
    let mut settings = Settings::new(container, overrides);
    settings.take_file(file.unwrap_or(Path::new(DEFAULT_FILE)), file.is_some());
    for mounted in MOUNTED_FILES {
        settings.take_file(Path::new(mounted), false);
    }
    let mut variables = variables::resolve_files(&mut settings);
    let is_bitnami = bitnami::is_expected(container, &variables);
    if is_bitnami {
        bitnami::rename_old(&mut variables);
    }
    let has_own_file = settings.take_file(Path::new(bitnami::OWN_FILE), false);
    if has_own_file {
        let file = bitnami::OWN_FILE;
        settings.remark(format!("{file} is mounted, so KAFKA_ variables set no keys"));
    } else {
        variables::take(&mut settings, &variables);
        secrets::take(&mut settings, &variables);
    }
    variables::take_bootstrap(&mut settings, &variables);
    volumes::fill_in(&mut settings);
    node::fill_in_listeners(&mut settings, is_bitnami);
    let java_options = bitnami::java_options(&settings, &variables);
    if !has_own_file {
        bitnami::take_client_auth(&mut settings, &variables);
        if is_bitnami {
            bitnami::fill_in(&mut settings, &variables, java_options.as_deref());
        }
    }
    node::fill_in_quorum(&mut settings);
    let environment = |name: &str| match name == JaasFile::VARIABLE {
        true => java_options.clone().map(OsString::from),
        false => container.variables.get(name).cloned(),
    };
    settings.finish(environment)
}
