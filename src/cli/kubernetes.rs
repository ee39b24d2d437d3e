//! `ottla kubernetes`: what a pod needs for its settings and Kubernetes does not hand to it. With this the
//! Helm chart needs no second image.

use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, anyhow, bail};
use clap::{ArgGroup, Args};
use serde_json::Value;

use ottla_net::fetch::get_with_token;
use ottla_net::transport::{HostPort, TcpNetwork};
use ottla_security::tls::TlsSettings;

/// Where a pod has its token, its namespace and the authority of the API server.
const ACCOUNT: &str = "/var/run/secrets/kubernetes.io/serviceaccount";
const ZONE_LABEL: &str = "topology.kubernetes.io/zone";
/// The longest wait for one response.
const PATIENCE: Duration = Duration::from_secs(10);
/// The pause between two looks at a load balancer that is being made, and their number.
const LOOK: Duration = Duration::from_secs(1);
const LOOKS: usize = 300;

/// In a pod: print the zone of a Kubernetes node, or the address of a load balancer
#[derive(Debug, Clone, Args)]
#[command(group = ArgGroup::new("question").required(true))]
pub struct KubernetesArgs {
    /// Print this node's label topology.kubernetes.io/zone
    #[arg(long, value_name = "NODE", group = "question", value_parser = object_name)]
    zone_of: Option<String>,
    /// Print the address of this service's load balancer; waits for it up to 5 minutes
    #[arg(long, value_name = "SERVICE", group = "question", value_parser = object_name)]
    address_of: Option<String>,
}

fn object_name(name: &str) -> Result<String, &'static str> {
    let is_valid = name.starts_with(|sign: char| sign.is_ascii_alphanumeric())
        && name.chars().all(|sign| sign.is_ascii_alphanumeric() || "-.".contains(sign));
    is_valid.then(|| name.to_owned()).ok_or("a name has letters, digits, '-' and '.'")
}

/// Prints the zone or the address.
pub(super) async fn run(args: KubernetesArgs) -> anyhow::Result<ExitCode> {
    let server = ApiServer::of_this_pod()?;
    if let Some(node) = &args.zone_of {
        println!("{}", server.zone_of(node).await?);
    }
    if let Some(service) = &args.address_of {
        println!("{}", server.address_of(service).await?);
    }
    Ok(ExitCode::SUCCESS)
}

struct ApiServer {
    url: String,
    tls: TlsSettings,
    token: String,
    namespace: String,
}

impl ApiServer {
    fn of_this_pod() -> anyhow::Result<ApiServer> {
        let variable =
            |name| std::env::var(name).map_err(|_| anyhow!("{name} is not set: run this in a pod"));
        let host = variable("KUBERNETES_SERVICE_HOST")?;
        let port = variable("KUBERNETES_SERVICE_PORT")?;
        let port = port.parse().context("KUBERNETES_SERVICE_PORT is no port")?;
        let read = |name| {
            let text = std::fs::read_to_string(Path::new(ACCOUNT).join(name));
            let text = text.with_context(|| {
                format!("{ACCOUNT}/{name} cannot be read; does the pod mount its account's token?")
            })?;
            anyhow::Ok(text.trim().to_owned())
        };
        let tls = TlsSettings::read(&|key| match key {
            "ssl.truststore.type" => Some("PEM".to_owned()),
            "ssl.truststore.location" => Some(format!("{ACCOUNT}/ca.crt")),
            _ => None,
        })?;
        let url = format!("https://{}", HostPort::new(host, port));
        Ok(ApiServer { url, tls, token: read("token")?, namespace: read("namespace")? })
    }

    async fn zone_of(&self, node: &str) -> anyhow::Result<String> {
        let described = self.get(&format!("nodes/{node}")).await?;
        let zone = described["metadata"]["labels"][ZONE_LABEL].as_str().filter(|it| !it.is_empty());
        zone.map(str::to_owned).ok_or_else(|| {
            anyhow!("the node {node} has no zone: kubectl label node {node} {ZONE_LABEL}=ZONE")
        })
    }

    async fn address_of(&self, service: &str) -> anyhow::Result<String> {
        let path = format!("namespaces/{}/services/{service}", self.namespace);
        for look in 0..LOOKS {
            let described = self.get(&path).await?;
            let ingress = &described["status"]["loadBalancer"]["ingress"][0];
            if let Some(address) = ingress["hostname"].as_str().or(ingress["ip"].as_str()) {
                return Ok(address.to_owned());
            }
            if look == 0 {
                eprintln!("waiting for the load balancer of the service {service}");
            }
            tokio::time::sleep(LOOK).await;
        }
        bail!(
            "the service {service} has got no load balancer: see kubectl describe service {service}"
        )
    }

    async fn get(&self, path: &str) -> anyhow::Result<Value> {
        let url = format!("{}/api/v1/{path}", self.url);
        let request = get_with_token(&TcpNetwork, &url, &self.tls, &self.token);
        let response = tokio::time::timeout(PATIENCE, request)
            .await
            .with_context(|| format!("{url} has not answered in {PATIENCE:?}"))?
            .with_context(|| format!("no response from {url}"))?;
        let (status, document) = (response.status, serde_json::from_str::<Value>(&response.body));
        if status != 200 {
            let document = document.unwrap_or_default();
            let message = document["message"].as_str().unwrap_or("no reason is given");
            bail!("{url} answers with HTTP status {status}: {message}");
        }
        document.with_context(|| format!("the response from {url} is no JSON"))
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use tokio::task::JoinHandle;

    use super::*;
    use ottla_net::testing::responding;

    async fn api_server(responses: &[(u16, &str)]) -> (ApiServer, JoinHandle<Vec<String>>) {
        let response = |(status, body): &(u16, &str)| format!("HTTP/1.0 {status} X\r\n\r\n{body}");
        let (url, requests) = responding(responses.iter().map(response).collect()).await;
        let tls = TlsSettings::read(&|_| None).unwrap();
        (ApiServer { url, tls, token: "secret".to_owned(), namespace: "shop".to_owned() }, requests)
    }

    #[tokio::test]
    async fn zone_is_the_label_of_the_node_and_errors_say_what_is_wrong() {
        for (status, body, expected) in [
            (200, r#"{"metadata": {"labels": {"topology.kubernetes.io/zone": "b"}}}"#, Ok("b")),
            (200, r#"{"metadata": {}}"#, Err("kubectl label node worker-1")),
            (403, r#"{"message": "cannot get nodes"}"#, Err("status 403: cannot get nodes")),
            (502, "<html>", Err("status 502")),
            (200, "<html>", Err("is no JSON")),
        ] {
            let (server, requests) = api_server(&[(status, body)]).await;
            match (server.zone_of("worker-1").await, expected) {
                (Ok(zone), Ok(expected)) => assert_eq!(zone, expected),
                (Err(error), Err(part)) => assert!(error.to_string().contains(part), "{error}"),
                (zone, _) => panic!("{body}: {zone:?}"),
            }
            let request = requests.await.unwrap().remove(0);
            assert!(request.starts_with("GET /api/v1/nodes/worker-1 "), "{request}");
            assert!(request.contains("authorization: Bearer secret\r\n"), "{request}");
        }
    }

    #[tokio::test]
    async fn address_is_awaited_until_the_load_balancer_has_one() {
        let made = r#"{"status": {"loadBalancer": {"ingress": [{"ip": "192.0.2.7"}]}}}"#;
        let (server, requests) = api_server(&[(200, r#"{"status": {}}"#), (200, made)]).await;
        assert_eq!(server.address_of("outside").await.unwrap(), "192.0.2.7");
        let request = requests.await.unwrap().remove(1);
        assert!(request.starts_with("GET /api/v1/namespaces/shop/services/outside "), "{request}");
    }

    #[test]
    fn names_that_would_change_the_path_are_refused() {
        assert!(object_name("ip-10-0-0-1.internal").is_ok());
        assert!(["", "..", "a/b", "a?b", "a b"].iter().all(|name| object_name(name).is_err()));
    }
}
