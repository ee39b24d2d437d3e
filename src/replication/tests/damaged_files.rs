//! `.damaged` files may be the last copy of records. They outlast a replica that moves, but not their topic.

use std::path::{Path, PathBuf};

use super::cluster::{Cluster, eventually, orders, settings};
use ottla_storage::Disk;
use ottla_types::{Offset, TopicId};

/// Node 2 follows node 1, and has set its five records aside.
struct World {
    cluster: Cluster,
    topic_id: TopicId,
    set_aside: Vec<Vec<u8>>,
}

impl World {
    async fn new() -> World {
        let mut cluster = Cluster::start(2, settings(1)).await;
        cluster.form("ours");
        let topic_id = cluster.create("orders", &[1, 2]);
        cluster.until_leading(1).await;
        cluster.produce(1, 5, -1).await.unwrap();
        cluster.until_same(&[1, 2]).await;
        let log = cluster.log_on(2);
        log.set_aside_from(Offset(0)).await.unwrap();
        cluster.node(2).directory.checkpoint().await.unwrap();
        let mut world = World { cluster, topic_id, set_aside: Vec::new() };
        world.set_aside = world.read(log.path(), ".damaged");
        assert_eq!(world.set_aside.len(), 1);
        world
    }

    fn read(&self, folder: &Path, suffix: &str) -> Vec<Vec<u8>> {
        let disk = &self.cluster.machine(2).disk;
        let files = disk.list(folder).unwrap().into_iter().filter(|it| it.name.ends_with(suffix));
        files.map(|file| disk.read(&folder.join(file.name)).unwrap()).collect()
    }

    /// All files in the stray folders that no broker removes, once the log has left its directory.
    async fn kept(&self) -> Vec<Vec<u8>> {
        let (directory, disk) = (&self.cluster.node(2).directory, &self.cluster.machine(2).disk);
        let folder = directory.path().join(orders().to_string());
        eventually("the log's folder to be gone", || !disk.exists(&folder)).await;
        let strays = directory.strays().unwrap().into_iter().filter(|it| it.since_ms.is_none());
        let folders: Vec<PathBuf> = strays.map(|it| directory.path().join(it.name)).collect();
        folders.iter().flat_map(|folder| self.read(folder, "")).collect()
    }

    async fn start_again(&mut self) {
        self.cluster.run(2).await;
        let replicas = &self.cluster.node(2).replicas;
        replicas.applied().wait_for(|version| *version > 0).await.unwrap();
        replicas.set_strays_aside().await.unwrap();
    }
}

#[tokio::test]
async fn damaged_files_outlast_a_reassignment() {
    let world = World::new().await;
    world.cluster.reassign(&[1]);
    assert_eq!(world.kept().await, world.set_aside);
}

#[tokio::test]
async fn damaged_files_outlast_a_reassignment_while_their_broker_is_down() {
    let mut world = World::new().await;
    world.cluster.kill(2).await;
    world.cluster.reassign(&[1]);
    world.start_again().await;
    assert_eq!(world.kept().await, world.set_aside);
}

#[tokio::test]
async fn damaged_files_outlast_a_log_dir_move() {
    let world = World::new().await;
    let replicas = &world.cluster.node(2).replicas;
    replicas.alter_directory(&orders(), Path::new("/more")).await.unwrap();
    assert_eq!(world.kept().await, world.set_aside);
}

#[tokio::test]
async fn damaged_files_are_deleted_with_their_topic() {
    let world = World::new().await;
    world.cluster.remove(world.topic_id);
    assert_eq!(world.kept().await.len(), 0);

    let mut world = World::new().await;
    world.cluster.kill(2).await;
    world.cluster.remove(world.topic_id);
    world.start_again().await;
    assert_eq!(world.kept().await.len(), 0);
}
