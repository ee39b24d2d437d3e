//! What a new cluster begins with, and when a node is ready.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use super::world::{self, CONFIG};
use crate::Server;
use ottla_config::BrokerConfig;
use ottla_controller::Submitter;
use ottla_controller::machine::{AlterAccess, Command};
use ottla_controller::test_network::{NodeNetwork, Switch};
use ottla_metadata::{AccessRecord, Image};
use ottla_node::bootstrap_file::{BOOTSTRAP_FILE, BootstrapFile, SaltedUser};
use ottla_node::seams::Seams;
use ottla_security::sasl::scram_user::{Backslash, ScramUser};
use ottla_security::sasl::{Mechanism, ScramCredential};

const PATIENCE: Duration = Duration::from_secs(60);
const USERS: &str = "ottla.bootstrap.scram.users=SCRAM-SHA-256=[name=ada,password=a],\
                     SCRAM-SHA-256=[name=bob,password=b]\n";
const CONTROLLER: &str = "process.roles=controller\nnode.id=1\ncontroller.quorum.voters=1@1:9093\n\
    listeners=CONTROLLER://1:9093\ncontroller.listener.names=CONTROLLER\nlog.dirs=/one\n";
const SECOND_BROKER: &str = "process.roles=broker\nnode.id=2\ncontroller.quorum.voters=1@1:9093\n\
    listeners=PLAINTEXT://2:9092\ncontroller.listener.names=CONTROLLER\nlog.dirs=/one\n";

async fn start(seams: &Seams, config: &str) -> Server {
    let config = BrokerConfig::load(config, &[], |_| None).unwrap();
    Server::start(config, seams.clone()).await.unwrap()
}

async fn ready(seams: &Seams, config: &str) -> Server {
    let server = start(seams, config).await;
    tokio::time::timeout(PATIENCE, server.ready()).await.expect("waited for the node to be ready");
    server
}

/// Returns machines 1 and 2 of one network.
fn machines() -> [Seams; 2] {
    let switch = Arc::<Switch>::default();
    ["1", "2"].map(|host| {
        let network = NodeNetwork { switch: Arc::clone(&switch), host: host.to_owned() };
        Seams { network: Arc::new(network), ..world::seams() }
    })
}

fn image(server: &Server) -> Arc<Image> {
    server.controller().metadata().image()
}

fn users(server: &Server) -> Vec<String> {
    image(server).access.credentials.keys().map(|(name, _)| name.clone()).collect()
}

async fn delete_user(server: &Server, seams: &Seams, user: &str) {
    let (user, mechanism) = (user.to_owned(), Mechanism::ScramSha256);
    let records = vec![AccessRecord::Scram { user, mechanism, credential: None }];
    let command = Command::AlterAccess(AlterAccess::Set { records, validate_only: false });
    let submitter = Submitter::internal(seams.clock.monotonic().plus(PATIENCE));
    server.controller().submit(command, submitter).await.unwrap();
}

#[tokio::test]
async fn ready_node_has_the_configured_id_users_and_topics() {
    let topics = "ottla.bootstrap.topics=a.b:2:1,a_b:1:1,kept:1:1:compact\n";
    let server =
        ready(&world::seams(), &format!("{CONFIG}cluster.id=my one\n{USERS}{topics}")).await;
    let image = image(&server);
    assert_eq!(image.cluster_id.as_deref(), Some("my one"));
    let ada = &image.access.credentials[&("ada".to_owned(), Mechanism::ScramSha256)];
    assert_eq!(*ada, ScramCredential::of_password(Mechanism::ScramSha256, "a", &ada.salt, 4096));
    let partitions = image.topic("a.b").unwrap().partitions.values();
    assert_eq!(partitions.filter(|it| it.leader.is_some()).count(), 2);
    assert!(image.topic("a_b").is_none(), "its name collides");
    assert!(format!("{:?}", image.topic("kept").unwrap().configs).contains("compact"));
    server.stop().await;
}

#[tokio::test]
async fn restart_keeps_the_id_and_brings_back_no_user_but_creates_topics() {
    let (seams, path) = (world::seams(), Path::new("/one"));
    let eve =
        ScramUser::read_all("SCRAM-SHA-256=[name=eve,password=e]", Backslash::Literal).unwrap();
    let formatted_users = vec![SaltedUser::of(&eve[0], &*seams.random)];
    let cluster_id = Some("formatted".to_owned());
    let (share_version, streams_version) = (Some(0), Some(0));
    let file = BootstrapFile {
        cluster_id,
        formatted_users,
        share_version,
        streams_version,
        ..Default::default()
    };
    seams.disk.create_dir_all(path).unwrap();
    file.write(&*seams.disk, path).unwrap();
    let config = format!("{CONFIG}cluster.id=other\n{USERS}");
    let server = ready(&seams, &config).await;
    assert_eq!(users(&server), ["ada", "bob", "eve"]);
    assert!(!seams.disk.exists(&path.join(BOOTSTRAP_FILE)));
    for user in ["ada", "bob", "eve"] {
        delete_user(&server, &seams, user).await;
    }
    server.stop().await;

    let server = ready(&seams, &format!("{config}ottla.bootstrap.topics=late:1:1\n")).await;
    assert_eq!(image(&server).cluster_id.as_deref(), Some("formatted"));
    assert_eq!(users(&server), [""; 0]);
    assert_eq!((image(&server).share_version(), image(&server).streams_version()), (0, 0));
    assert!(image(&server).topic("late").is_some());
    server.stop().await;
}

#[tokio::test]
async fn later_broker_gets_the_waiting_topic_and_brings_back_no_user() {
    let [one, two] = machines();
    let settings = format!("{USERS}ottla.bootstrap.topics=wide:1:2\n");
    let first = ready(&one, &format!("{CONFIG}{settings}")).await;
    assert!(image(&first).topic("wide").is_none());
    delete_user(&first, &one, "bob").await;
    let second = ready(&two, &format!("{SECOND_BROKER}{USERS}")).await;
    assert_eq!(users(&second), ["ada"]);
    let mut versions = first.controller().metadata().subscribe();
    let created = versions.wait_for(|_| image(&first).topic("wide").is_some());
    tokio::time::timeout(PATIENCE, created).await.expect("waited for the topic").unwrap();
    second.stop().await;
    first.stop().await;
}

#[tokio::test]
async fn broker_is_not_ready_before_its_controller_is() {
    let [one, two] = machines();
    let broker = start(&two, SECOND_BROKER).await;
    assert!(tokio::time::timeout(Duration::from_millis(100), broker.ready()).await.is_err());
    let controller = ready(&one, &format!("{CONTROLLER}{USERS}")).await;
    assert_eq!(users(&controller), ["ada", "bob"]);
    tokio::time::timeout(PATIENCE, broker.ready()).await.expect("waited for the broker");
    broker.stop().await;
    controller.stop().await;
}

#[tokio::test]
async fn broker_refuses_a_cluster_that_was_formed_anew_under_its_id() {
    let [one, two] = machines();
    let config = format!("{CONTROLLER}cluster.id=same\n");
    let controller = ready(&one, &config).await;
    ready(&two, &format!("{SECOND_BROKER}ottla.bootstrap.topics=t:1:1\n")).await.stop().await;
    ready(&two, SECOND_BROKER).await.stop().await;
    controller.stop().await;

    let emptied = Seams { network: Arc::clone(&one.network), ..world::seams() };
    let controller = ready(&emptied, &config).await;
    let broker = start(&two, SECOND_BROKER).await;
    let reason = tokio::time::timeout(PATIENCE, broker.failed()).await.expect("waited for the end");
    assert!(reason.contains("formed it anew under the same id"), "{reason}");
    broker.stop().await;
    controller.stop().await;
}

#[tokio::test]
async fn damaged_bootstrap_file_stops_the_start() {
    let (seams, path) = (world::seams(), Path::new("/one"));
    seams.disk.create_dir_all(path).unwrap();
    seams.disk.write_atomic(&path.join(BOOTSTRAP_FILE), b"{\"cluster_id\":").unwrap();
    let config = BrokerConfig::load(CONFIG, &[], |_| None).unwrap();
    let error = Server::start(config, seams).await.err().unwrap().to_string();
    assert!(error.starts_with("/one/ottla-bootstrap.json is corrupt: remove it"), "{error}");
}
