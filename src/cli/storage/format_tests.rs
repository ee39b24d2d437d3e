#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

use std::fs;

use clap::Parser;

use super::format::Formatted;
use super::info::Info;
use super::{Action, format_or_go_on};
use crate::{Cli, Command};
use ottla_config::BrokerConfig;
use ottla_node::bootstrap_file::{BOOTSTRAP_FILE, BootstrapFile};
use ottla_storage::FileDisk;

const ADA: &str = "SCRAM-SHA-256=[name=ada,password=hush]";

/// A node's file, and room for its directories `a` and `b`.
struct Scene {
    root: tempfile::TempDir,
    config: BrokerConfig,
}

impl Scene {
    fn new() -> Scene {
        let root = tempfile::tempdir().unwrap();
        let text = format!(
            "process.roles=broker,controller\nnode.id=1\ncontroller.quorum.voters=1@h:9093\n\
             listeners=PLAINTEXT://h:9092,CONTROLLER://h:9093\n\
             controller.listener.names=CONTROLLER\nlog.dirs={0}/a,{0}/b\n",
            root.path().display()
        );
        fs::write(root.path().join("server.properties"), &text).unwrap();
        Scene { root, config: BrokerConfig::load(&text, &[], |_| None).unwrap() }
    }

    /// Runs `format`; `ROOT` stands for the scene's folder.
    fn format(&self, name: &str, flags: &str) -> anyhow::Result<Formatted> {
        let line = format!("ottla {name} format {flags}");
        let line = line.replace("FILE", "ROOT/server.properties");
        let line = line.replace("ROOT", self.root.path().to_str().unwrap());
        let Command::Storage(args) = Cli::try_parse_from(line.split(' '))?.command else {
            panic!()
        };
        let Action::Format(format) = args.action else { panic!() };
        format_or_go_on(&format, args.kafka_environment, name == "kafka-storage")
    }

    fn file(&self) -> Option<BootstrapFile> {
        BootstrapFile::read(&FileDisk, &self.config.metadata_log_dir).unwrap()
    }

    fn shown(&self, text: &str) -> String {
        text.replace(self.root.path().to_str().unwrap(), "")
    }
}

#[test]
fn format_takes_kafkas_flags_in_all_spellings() {
    for (flags, id, notes) in [
        ("-t abc -c FILE", Some("abc"), 0),
        ("-t=abc -c=FILE -g --standalone", Some("abc"), 0),
        ("--cluster-id=-bc --config=FILE --ignore-formatted -r 4.4", Some("-bc"), 0),
        ("-t -cb -c FILE --release-version 3.9 --no-initial-controllers", Some("-cb"), 2),
        ("--cluster-id --x -c FILE -f a=1 --feature b=2 -I 1@h:1:x", Some("--x"), 2),
        ("-t a -t b -c FILE -g -g", Some("b"), 0),
        ("--cluster-id= -c FILE", None, 0),
        ("-c FILE", None, 0),
    ] {
        let scene = Scene::new();
        let formatted = scene.format("storage", flags).unwrap();
        assert_eq!(scene.file().unwrap().cluster_id.as_deref(), id, "{flags}");
        assert_eq!(formatted.notes.len(), notes, "{flags}: {formatted:?}");
    }
}

#[test]
fn format_keeps_levels_of_share_and_streams_groups_that_there_are() {
    let scene = Scene::new();
    for wrong in ["share.version=3", "share.version=on", "share.version", "streams.version=2"] {
        let error = scene.format("storage", &format!("-c FILE -f {wrong}")).unwrap_err();
        assert!(error.to_string().contains(wrong), "{error}");
    }
    let formatted =
        scene.format("storage", "-c FILE --feature share.version=0 -f streams.version=1").unwrap();
    assert_eq!(scene.file().unwrap().streams_version, Some(1));
    assert_eq!((scene.file().unwrap().share_version, formatted.notes.len()), (Some(0), 0));
}

#[test]
fn format_stores_no_password_and_a_second_one_changes_nothing() {
    let scene = Scene::new();
    let first = scene.format("storage", &format!("-t one -c FILE --add-scram {ADA}")).unwrap();
    assert_eq!(
        scene.shown(&first.output),
        "Formatting metadata directory /a with metadata.version 4.4-IV2.\n\
         Formatting data directory /b with metadata.version 4.4-IV2.\n"
    );
    let stored = || fs::read_to_string(scene.root.path().join("a").join(BOOTSTRAP_FILE)).unwrap();
    let before = stored();
    assert!(before.contains("\"ada\"") && !before.contains("hush"), "{before}");
    let second = scene.format("storage", &format!("-t two -c FILE -S {ADA}")).unwrap();
    assert_eq!(second.output, "All of the log directories are already formatted.\n");
    assert!(second.notes[0].contains("for cluster one, not for two"), "{second:?}");
    assert!(second.notes[1].contains("only at the first format"), "{second:?}");
    assert_eq!(stored(), before);
}

#[test]
fn format_by_kafkas_name_fails_only_if_users_would_be_missing() {
    let scene = Scene::new();
    for flags in ["-t a", "-t a -c ROOT/none", "-t a -c FILE --override log.dirs=FILE/below"] {
        let formatted = scene.format("kafka-storage", flags).unwrap();
        assert!(formatted.notes[0].starts_with("nothing is formatted"), "{formatted:?}");
        assert!(scene.format("storage", flags).is_err(), "{flags}");
        assert!(scene.format("kafka-storage", &format!("{flags} -S {ADA}")).is_err(), "{flags}");
    }
    let error = scene.format("kafka-storage", "-c FILE -S SCRAM-SHA-256=[name=a]").unwrap_err();
    assert!(error.to_string().starts_with("--add-scram number 1: You must supply"), "{error}");
    assert!(!scene.root.path().join("a").exists());
}

#[test]
fn info_follows_the_directories_from_format_to_cluster() {
    let scene = Scene::new();
    let info = || scene.shown(&Info::of(&scene.config).text());
    fs::create_dir(scene.root.path().join("a")).unwrap();
    assert_eq!(
        info(),
        "Found log directory:\n  /a\n\nFound problems:\n  /a is not formatted.\n  /b does not exist\n\n"
    );
    scene.format("storage", "-t one -c FILE").unwrap();
    assert_eq!(
        info(),
        "Found log directories:\n  /a\n  /b\n\nFound metadata: {cluster.id=one, node.id=1, version=1}\n\n"
    );
    fs::remove_file(scene.root.path().join("a").join(BOOTSTRAP_FILE)).unwrap();
    for name in ["a", "b"] {
        let meta =
            format!("cluster.id={name}\ndirectory.id=AAAAAAAAAAAAAAAAAAAAAQ\nnode.id=1\nversion=1");
        fs::write(scene.root.path().join(name).join("meta.properties"), meta).unwrap();
    }
    assert!(info().contains("{cluster.id=a, directory.id=AAAAAAAAAAAAAAAAAAAAAQ, node.id=1, "));
    assert!(info().ends_with("Mismatched cluster IDs between storage directories.\n\n"));
    scene.format("storage", &format!("-t one -c FILE -S {ADA}")).unwrap();
    assert!(scene.file().is_none(), "a cluster's directory gets no users");
}
