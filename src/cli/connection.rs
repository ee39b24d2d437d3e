//! The flags that tell every tool how to reach its cluster.

use std::path::PathBuf;
use std::sync::Arc;

use anyhow::bail;
use clap::Args;

use ottla_client::options::{Endpoints, unknown_keys};
use ottla_client::properties::Properties;
use ottla_client::{ClientFailure, Cluster, ClusterOptions};
use ottla_net::secure::ClientSecurity;
use ottla_security::tls::TlsSettings;

/// The server used when none is given.
pub const DEFAULT_BOOTSTRAP: &str = "localhost:9092";
/// The variable that replaces the default, e.g. in a container, where the brokers have other names.
pub const BOOTSTRAP_VARIABLE: &str = "OTTLA_BOOTSTRAP_SERVER";

/// How a tool finds the brokers.
#[derive(Debug, Clone, Default, Args)]
pub struct ConnectionArgs {
    /// The brokers to ask first: HOST:PORT,HOST:PORT (default: $OTTLA_BOOTSTRAP_SERVER or localhost:9092)
    #[arg(long, value_name = "SERVERS", global = true)]
    pub bootstrap_server: Option<String>,

    /// The old name of --bootstrap-server
    #[arg(long, value_name = "SERVERS", hide = true, global = true)]
    pub broker_list: Option<String>,

    /// Only to say what to use instead
    #[arg(long, value_name = "URL", hide = true, global = true, num_args = 0..=1, default_missing_value = "")]
    pub zookeeper: Option<String>,
}

impl ConnectionArgs {
    /// The bootstrap servers, from the flags, the properties (`bootstrap.servers`) or the
    /// environment (`OTTLA_BOOTSTRAP_SERVER`), in this order.
    pub fn servers(&self, properties: &Properties) -> anyhow::Result<String> {
        self.servers_in(properties, |name| std::env::var(name).ok())
    }

    fn servers_in(
        &self,
        properties: &Properties,
        environment: impl Fn(&str) -> Option<String>,
    ) -> anyhow::Result<String> {
        self.refuse_zookeeper()?;
        let from_environment = environment(BOOTSTRAP_VARIABLE).filter(|value| !value.is_empty());
        let servers = self
            .bootstrap_server
            .as_deref()
            .or(self.broker_list.as_deref())
            .or_else(|| properties.get("bootstrap.servers"))
            .or(from_environment.as_deref())
            .unwrap_or(DEFAULT_BOOTSTRAP);
        Ok(servers.to_owned())
    }

    /// Kafka dropped ZooKeeper in 4.0, but old commands still name it.
    pub fn refuse_zookeeper(&self) -> anyhow::Result<()> {
        if self.zookeeper.is_some() {
            bail!(
                "--zookeeper is not an option: there is no ZooKeeper; \
                 use --bootstrap-server {DEFAULT_BOOTSTRAP} instead"
            );
        }
        Ok(())
    }
}

/// The properties file that tools accept under two names.
#[derive(Debug, Clone, Default, Args)]
pub struct CommandConfigArgs {
    /// A properties file with client settings
    #[arg(long, value_name = "FILE", global = true, alias = "admin.config")]
    pub command_config: Option<PathBuf>,
}

impl CommandConfigArgs {
    /// Reads the properties file, if one is given.
    pub fn properties(&self) -> anyhow::Result<Properties> {
        let file = self.command_config.as_deref().map(Properties::from_file).transpose()?;
        Ok(file.unwrap_or_default())
    }
}

/// How a tool finds brokers, or controllers instead of them.
#[derive(Debug, Clone, Default, Args)]
pub struct NodesArgs {
    #[command(flatten)]
    connection: ConnectionArgs,
    /// The controllers to ask, instead of brokers: HOST:PORT,HOST:PORT
    #[arg(long, value_name = "SERVERS", global = true)]
    bootstrap_controller: Option<String>,
    #[command(flatten)]
    config_file: CommandConfigArgs,
}

impl NodesArgs {
    /// True if the command line names brokers or controllers.
    pub(crate) fn names_nodes(&self) -> bool {
        self.connection.bootstrap_server.is_some() || self.bootstrap_controller.is_some()
    }

    /// Returns whom to trust by the properties, for a connection by TLS without a sign-in.
    pub fn tls(&self) -> anyhow::Result<ClientSecurity> {
        let properties = self.config_file.properties()?;
        let tls = TlsSettings::read(&|key| properties.get(key).map(str::to_owned))?;
        Ok(ClientSecurity { tls: Some(tls), ..ClientSecurity::default() })
    }

    /// Reads the properties file, if one is given.
    pub fn properties(&self) -> anyhow::Result<Properties> {
        self.config_file.properties()
    }

    /// Connects as `client_id`, and returns which kind of node it connected to.
    pub async fn connect(&self, client_id: &str) -> anyhow::Result<(Arc<Cluster>, Endpoints)> {
        warn_of_unknown(&self.properties()?);
        self.connect_by_any_file(client_id).await
    }

    /// The same with a file that has the settings of a server too.
    pub async fn connect_by_any_file(
        &self,
        client_id: &str,
    ) -> anyhow::Result<(Arc<Cluster>, Endpoints)> {
        let properties = self.properties()?;
        let (servers, endpoints) = match &self.bootstrap_controller {
            Some(controllers) => {
                self.connection.refuse_zookeeper()?;
                (controllers.clone(), Endpoints::Controllers)
            }
            None => (self.connection.servers(&properties)?, Endpoints::Brokers),
        };
        let options = ClusterOptions::from_properties(&servers, client_id, &properties)?;
        let cluster = connect(ClusterOptions { endpoints, ..options }).await?;
        Ok((cluster, endpoints))
    }
}

/// Connects to a cluster. Warns if the broker that answers may be out of date.
pub async fn connect(options: ClusterOptions) -> Result<Arc<Cluster>, ClientFailure> {
    let cluster = Cluster::connect(options).await?;
    if let Some((node, age)) = cluster.old_metadata().await? {
        eprintln!(
            "WARN {node} has heard no active controller for {:.1} s: what it says about the cluster may be out \
             of date. See ottla metadata-quorum describe --status",
            age.as_secs_f64()
        );
    }
    Ok(cluster)
}

/// Warns of settings that have no effect, as Kafka's clients do.
pub fn warn_of_unknown(properties: &Properties) {
    for line in unknown_keys(properties) {
        eprintln!("WARN {line}");
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    #[test]
    fn bootstrap_server_overrides_broker_list_then_file_then_environment() {
        let mut properties = Properties::default();
        let mut args = ConnectionArgs::default();
        let servers = |args: &ConnectionArgs, properties: &Properties, variable: Option<&str>| {
            let variable = variable.map(str::to_owned);
            args.servers_in(properties, |_| variable.clone()).unwrap()
        };
        assert_eq!(servers(&args, &properties, None), "localhost:9092");
        assert_eq!(servers(&args, &properties, Some("")), "localhost:9092");
        assert_eq!(servers(&args, &properties, Some("env:0")), "env:0");
        properties.set("bootstrap.servers", "file:1");
        assert_eq!(servers(&args, &properties, Some("env:0")), "file:1");
        args.broker_list = Some("list:2".to_owned());
        assert_eq!(servers(&args, &properties, Some("env:0")), "list:2");
        args.bootstrap_server = Some("server:3,[::1]:4".to_owned());
        assert_eq!(servers(&args, &properties, Some("env:0")), "server:3,[::1]:4");
    }

    #[test]
    fn zookeeper_flag_is_refused_and_suggests_bootstrap_server() {
        let args = ConnectionArgs { zookeeper: Some("zk:2181".to_owned()), ..Default::default() };
        let error = args.servers(&Properties::default()).unwrap_err().to_string();
        assert!(error.contains("use --bootstrap-server localhost:9092 instead"), "{error}");
    }
}
