//! How this node makes itself known to the others: by the same protocol, key store and login module
//! that its listener has for them.

use super::lookup::{of_listener, of_mechanism, wrong};
use crate::listeners::{Listeners, protocol};
use crate::review::Review;
use ottla_net::secure::ClientSecurity;
use ottla_security::jaas::JaasConfig;
use ottla_security::sasl::Mechanism;
use ottla_security::sasl::settings::SignIn;
use ottla_security::tls::TlsSettings;
use ottla_security::{SecurityProtocol, SettingFault, Settings};

const JAAS: &str = "sasl.jaas.config";

/// Finds the login module of a mechanism in the JAAS file, or says why there is none.
type InFile<'a> = &'a dyn Fn(Mechanism) -> Result<JaasConfig, String>;

/// Returns how this node connects to brokers, and how to controllers.
pub(super) fn read(
    review: &mut Review<'_>,
    listeners: &Listeners,
) -> (ClientSecurity, ClientSecurity) {
    let mut client = |listener: &str, mechanism_key: &str| {
        let secured_by = protocol(review.values, listener).unwrap_or(SecurityProtocol::Plaintext);
        let values = review.values;
        let in_file = |mechanism| values.jaas.login_module(listener, mechanism);
        let read = client(secured_by, mechanism_key, &of_listener(values, listener), &in_file);
        read.unwrap_or_else(|fault| {
            if listeners.is_controller_only() && listener != listeners.controller {
                review.remark(format!(
                    "this controller cannot connect to the brokers' listener {listener}, which only its console \
                     and brokers of 0.3.0 need: {fault}"
                ));
            } else {
                wrong(review, listener, &fault);
            }
            ClientSecurity::default()
        })
    };
    (
        client(&listeners.inter_broker, "sasl.mechanism.inter.broker.protocol"),
        client(&listeners.controller, "sasl.mechanism.controller.protocol"),
    )
}

fn client(
    protocol: SecurityProtocol,
    mechanism_key: &str,
    settings: Settings<'_>,
    in_file: InFile<'_>,
) -> Result<ClientSecurity, SettingFault> {
    let tls = protocol.has_tls().then(|| TlsSettings::read(settings)).transpose()?;
    let sign_in =
        protocol.has_sasl().then(|| sign_in(mechanism_key, settings, in_file)).transpose()?;
    Ok(ClientSecurity { tls, sign_in, ..ClientSecurity::default() })
}

fn sign_in(
    mechanism_key: &str,
    settings: Settings<'_>,
    in_file: InFile<'_>,
) -> Result<SignIn, SettingFault> {
    let name = settings(mechanism_key).filter(|name| !name.trim().is_empty()).ok_or_else(|| {
        let message = format!(
            "{mechanism_key} is not set, so nodes do not know how to authenticate to each other; name one of \
             sasl.enabled.mechanisms"
        );
        SettingFault::new(mechanism_key, message)
    })?;
    let mechanism = Mechanism::from_name(name.trim())
        .map_err(|why| SettingFault::new(mechanism_key, format!("{mechanism_key}: {why}")))?;
    let name = mechanism.name();
    let module = match of_mechanism(settings, name, JAAS) {
        Some(text) => JaasConfig::parse(&text)
            .map_err(|why| SettingFault::new(JAAS, format!("the {JAAS} of {name}: {why}")))?,
        None if mechanism == Mechanism::OAuthBearer => {
            JaasConfig { module: String::new(), options: Default::default() }
        }
        None => in_file(mechanism).and_then(with_user).map_err(|why| {
            let message = format!(
                "nodes authenticate to each other by {name}, and its {JAAS} is not set: it needs their \
                 username and password ({why})"
            );
            SettingFault::new(JAAS, message)
        })?,
    };
    SignIn::of_jaas(mechanism, &module, settings)
}

fn with_user(module: JaasConfig) -> Result<JaasConfig, String> {
    match ["username", "password"].into_iter().find(|name| module.option(name).is_none()) {
        Some(name) => Err(format!("the login module in the JAAS file has no {name}")),
        None => Ok(module),
    }
}
