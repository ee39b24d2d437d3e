//! Key stores and their passwords as the images of Apache and Confluent take them: by the names of files in one folder.

use std::path::Path;

use super::settings::Settings;
use super::variables::{Variables, clean};

const FOLDER: &str = "/etc/kafka/secrets";

/// Variables that name a store.
const STORES: [(&str, &str); 2] = [
    ("KAFKA_SSL_KEYSTORE_FILENAME", "ssl.keystore.location"),
    ("KAFKA_SSL_TRUSTSTORE_FILENAME", "ssl.truststore.location"),
];

/// Variables that name a file with a password.
const CREDENTIALS: [(&str, &str); 3] = [
    ("KAFKA_SSL_KEYSTORE_CREDENTIALS", "ssl.keystore.password"),
    ("KAFKA_SSL_KEY_CREDENTIALS", "ssl.key.password"),
    ("KAFKA_SSL_TRUSTSTORE_CREDENTIALS", "ssl.truststore.password"),
];

pub(super) fn take(settings: &mut Settings<'_>, variables: &Variables) {
    let file_of = |variable: &str| {
        let name = variables.get(variable).map(|it| clean(it)).filter(|it| !it.is_empty())?;
        Some(Path::new(FOLDER).join(name))
    };
    for (variable, key) in STORES {
        if let Some(path) = file_of(variable) {
            settings.set(key, path.display().to_string(), variable);
        }
    }
    for (variable, key) in CREDENTIALS {
        if let Some(password) = file_of(variable).and_then(|it| settings.read_named(variable, &it))
        {
            settings.set(key, password, variable);
        }
    }
}
