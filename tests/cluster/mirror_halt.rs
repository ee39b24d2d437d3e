//! A mirror whose source has lost records, beside the last release.

use std::fs;
use std::path::{Path, PathBuf};

use crate::harness::{Cluster, Host, OTTLA, eventually};
use crate::mirror::{SMALL, await_status, expect, produce, records, run};
use crate::upgrade::released;

/// Node 1 is only a controller. Node 2 is the broker.
fn with_separate_controller() -> Cluster {
    let root = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::configure(root, Path::new(OTTLA), &[Host::local()], 1, "");
    let node = cluster.node(1);
    let text = fs::read_to_string(&node.config).unwrap();
    let text = text.replace("broker,", "").replace(&format!("PLAINTEXT://{},", node.server()), "");
    let kept =
        text.lines().filter(|it| !it.starts_with("advertised.") && !it.starts_with("inter."));
    fs::write(&node.config, Vec::from_iter(kept).join("\n")).unwrap();
    cluster.spawn(1);
    cluster.add_broker(SMALL);
    // The tools are given every node's port.
    cluster.nodes[0].port = cluster.node(2).port;
    cluster.await_brokers(1);
    cluster
}

fn last_snapshot(cluster: &Cluster, id: i32) -> Option<PathBuf> {
    let folder = cluster.node(id).directory.join("__cluster_metadata-0");
    let files = fs::read_dir(folder).unwrap().map(|it| it.unwrap().path());
    files.filter(|path| path.extension().is_some_and(|it| it == "checkpoint")).max()
}

#[test]
fn stored_halt_keeps_the_last_release_out_until_it_is_settled() {
    let (mut old, mut new) = (Cluster::start(1, SMALL), with_separate_controller());
    let start = |source: &Cluster| format!("mirror start --from {} --topic *", source.bootstrap());
    old.create_topic("orders", 1, 1, &[]);
    produce(&old, "orders", "a\n").unwrap();
    old.terminate(1);
    let mut restored = old.copy();
    old.spawn(1);
    old.await_in_sync("orders", 1);
    produce(&old, "orders", "lost\n").unwrap();
    expect(&new, &start(&old), 0, &[]);
    expect(&new, "mirror status --wait --timeout 60", 0, &[]);
    old.kill(1);
    restored.spawn(1);
    restored.await_in_sync("orders", 1);
    expect(&new, &start(&restored), 0, &[]);

    let lower = "features downgrade --feature ottla.mirror.version=1";
    let await_stored_halt = |cluster: &Cluster| {
        eventually("the controller to know of the halt", || {
            let (_, printed) = run(cluster, &format!("{lower} --dry-run"));
            printed.contains("topic orders is halted").then_some(())
        });
    };
    await_stored_halt(&new);
    // Nothing shows the difference any more.
    restored.kill(1);
    new.terminate(2);
    new.terminate(1);

    new.nodes[0].program = released();
    new.spawn(1);
    let refusal = new.await_refusal(1);
    assert!(refusal.contains("unknown type 23"), "{refusal}");
    new.nodes[0].program = OTTLA.into();
    new.spawn(1);
    new.spawn(2);
    new.await_in_sync("orders", 1);
    await_stored_halt(&new);
    await_status(&new, 2, &["an earlier leader"]);

    expect(&new, "mirror promote --now", 0, &["retention"]);
    let before = [2, 1].map(|id| (id, last_snapshot(&new, id)));
    expect(&new, lower, 0, &["downgraded to 1"]);
    for (id, before) in before {
        eventually("a snapshot at level 1", || (last_snapshot(&new, id) > before).then_some(()));
        new.terminate(id);
        new.nodes[id as usize - 1].program = released();
    }
    new.spawn(1);
    new.spawn(2);
    new.await_in_sync("orders", 1);
    assert_eq!(records(&new, "orders", 2), "0:a 1:lost");
}
