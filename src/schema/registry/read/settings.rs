//! Configurations and modes, as clients see them.

use crate::registry::Registry;
use crate::registry::config::Config;
use crate::registry::error::RegistryError;
use crate::registry::mode::Mode;
use crate::registry::scope::scope;

impl Registry {
    /// The configuration of a subject, of a context, or of the registry. With `default_to_global`
    /// it is the one that holds there.
    ///
    /// # Errors
    /// The subject has none of its own.
    pub fn config(
        &self,
        subject: Option<&str>,
        default_to_global: bool,
    ) -> Result<Config, RegistryError> {
        let scope = scope(subject);
        match (&scope, self.configs.get(&scope)) {
            _ if default_to_global => Ok(self.config_within(scope.as_ref())),
            (_, Some(config)) => {
                let level = self.config_within(scope.as_ref()).level().unwrap_or_default();
                Ok(config.clone().within(&Config::of_level(level)))
            }
            (Some(subject), None) if !subject.is_everywhere() => {
                Err(RegistryError::no_own_config(subject))
            }
            _ => Ok(Config::of_level(self.settings.compatibility)),
        }
    }

    /// The mode of a subject, of a context, or of the registry. With `default_to_global` it is the
    /// one that holds there.
    ///
    /// # Errors
    /// The subject has none of its own.
    pub fn mode(
        &self,
        subject: Option<&str>,
        default_to_global: bool,
    ) -> Result<Mode, RegistryError> {
        let scope = scope(subject);
        match (&scope, self.modes.get(&scope)) {
            _ if default_to_global => Ok(self.mode_within(scope.as_ref())),
            (_, Some(mode)) => Ok(*mode),
            (Some(subject), None) if !subject.is_everywhere() => {
                Err(RegistryError::no_own_mode(subject))
            }
            _ => Ok(Mode::default()),
        }
    }
}
