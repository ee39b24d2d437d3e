//! Two nodes, each a cluster, of which one mirrors the other: what the driver does.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::world::{CONFIG, Node, seams};
use ottla_client::admin::NewTopic;
use ottla_client::configs::{Resource, ResourceType};
use ottla_client::groups::offsets::Committed;
use ottla_client::mirrors::{
    CompactedEnds, GroupState, MirrorStart, Promotion, PromotionProgress, PromotionReport,
};
use ottla_client::{ClientFailure, Cluster, ClusterOptions};
use ottla_controller::Submitter;
use ottla_controller::machine::{AlterMirrors, Command};
use ottla_controller::test_network::{NodeNetwork, Switch};
use ottla_net::{BoxStream, HostPort, Listener, Network};
use ottla_node::seams::Seams;
use ottla_protocol::messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use ottla_record::BatchBuilder;
use ottla_schema::registry::{Change, ChangeResponse};
use ottla_security::acl::{Acl, Operation, PatternType, Permission, ResourceType as Kind};
use ottla_types::testing::until;
use ottla_types::{LeaderEpoch, Offset, TopicPartition};

/// The longest that any step may take, even on a busy machine.
const PATIENCE: Duration = Duration::from_secs(60);

/// A cluster of one node, with a client.
pub(super) struct Side {
    pub node: Node,
    pub client: Cluster,
    pub switch: Arc<Switch>,
}

/// Starts the cluster that mirrors, at 1:9092, and the source, at 2:9092, which keeps records for 30 days.
pub(super) async fn pair() -> (Side, Side) {
    let switch = Arc::<Switch>::default();
    tokio::join!(biased; Side::start(&switch, "1", ""), Side::start(&switch, "2", "log.retention.hours=720\n"))
}

pub(super) fn mirror(from: &str, topics: &[&str]) -> MirrorStart {
    MirrorStart {
        bootstrap_servers: from.to_owned(),
        topics: topics.iter().map(ToString::to_string).collect(),
        groups: vec!["*".to_owned()],
        ..Default::default()
    }
}

impl Side {
    /// Those of a machine that is connected to the switch.
    pub fn seams(switch: &Arc<Switch>, host: &str) -> Seams {
        let network = NodeNetwork { switch: Arc::clone(switch), host: host.to_owned() };
        Seams { network: Arc::new(network), ..seams() }
    }

    pub async fn start(switch: &Arc<Switch>, host: &str, settings: &str) -> Side {
        Side::start_on(Side::seams(switch, host), switch, host, settings).await
    }

    pub async fn start_on(seams: Seams, switch: &Arc<Switch>, host: &str, settings: &str) -> Side {
        let config = CONFIG.replace("1:909", &format!("{host}:909"));
        let config = format!("{config}offsets.topic.num.partitions=1\n{settings}");
        let node = Node::start_from(seams, &config).await;
        let options = ClusterOptions::new(&format!("{host}:9092"), "test").unwrap();
        let client =
            Cluster::new(options, Arc::clone(&node.seams.network), Arc::clone(&node.seams.clock));
        Side { node, client, switch: Arc::clone(switch) }
    }

    pub async fn create(&self, name: &str) {
        let topic = NewTopic {
            name: name.to_owned(),
            partitions: Some(1),
            replication_factor: None,
            assignment: Vec::new(),
            configs: Vec::new(),
        };
        self.client.create_topic(&topic).await.unwrap();
    }

    /// Writes one record to the first partition, and returns its offset.
    pub async fn produce(&self, topic: &str) -> Result<i64, ClientFailure> {
        let mut batch = BatchBuilder::new(Offset::ZERO);
        batch.push(self.node.seams.clock.wall(), Some(b"key"), Some(b"value"), &[]).unwrap();
        let partition_data =
            vec![PartitionProduceData { index: 0, records: Some(batch.build().unwrap()) }];
        let topic_data =
            vec![TopicProduceData { name: topic.into(), partition_data, ..Default::default() }];
        let request =
            ProduceRequest { acks: -1, timeout_ms: 10_000, topic_data, ..Default::default() };
        let attempt = || async {
            let response = self.client.any().await?.call_at(9, &request).await?;
            let partition = &response.responses[0].partition_responses[0];
            ClientFailure::check(partition.error_code, None).map(|()| partition.base_offset)
        };
        self.client.retry("a produce", attempt).await
    }

    async fn commit(&self, group: &str, topic: &str, offset: i64) {
        let committed = Committed { offset: Offset(offset), leader_epoch: LeaderEpoch(0) };
        let offsets = [(TopicPartition::new(topic, 0), committed)].into();
        self.client.commit_offsets(group, &offsets).await.unwrap();
    }

    /// The offset of a group that has one, and its leader epoch.
    async fn committed(&self, group: &str) -> Option<(i64, i32)> {
        let offsets = self.client.committed_offsets(group).await.unwrap();
        offsets.values().next().map(|it| (it.offset.0, it.leader_epoch.0))
    }

    async fn setting(&self, topic: &str, key: &str) -> Option<String> {
        let resource = Resource { resource_type: ResourceType::Topic, name: topic.to_owned() };
        let configs = self.client.describe_config(&resource).await.ok()?;
        configs.into_iter().find(|config| config.name == key)?.value
    }

    pub async fn caught_up(&self, topic: &str, end: i64) {
        until("the records", async || {
            let status = self.client.mirror_status().await.unwrap();
            let partition = status.topics.get(topic)?.partitions.values().next()?;
            (partition.high_watermark == Offset(end) && partition.is_compared).then_some(())
        })
        .await;
    }

    /// Asks the controller, without the driver's checks.
    pub async fn submit(&self, change: AlterMirrors) {
        let submitter = Submitter::internal(self.node.seams.clock.monotonic().plus(PATIENCE));
        let controller = self.node.server().controller();
        controller.submit(Command::AlterMirrors(change), submitter).await.unwrap();
    }

    /// Returns once producers can write.
    pub async fn promote(&self, promotion: &Promotion) -> PromotionReport {
        let report = until("the promotion", async || {
            let report = self.client.promote_mirrored(promotion).await.unwrap();
            (report.progress == PromotionProgress::Promoted).then_some(report)
        })
        .await;
        until("writable topics", async || {
            let status = self.client.mirror_status().await.unwrap();
            report.topics.iter().all(|topic| status.topics[topic].is_writable()).then_some(())
        })
        .await;
        report
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn groups_stand_where_they_were_at_the_promotion_and_follow_until_they_are_used_here() {
    let (here, source) = pair().await;
    source.create("a").await;
    for _ in 0..3 {
        source.produce("a").await.unwrap();
    }
    for (group, offset) in [("moved", 1), ("ahead", 99), ("used", 1)] {
        source.commit(group, "a", offset).await;
    }
    let started = here.client.start_mirror(&mirror("2:9092", &["*"])).await.unwrap();
    assert_eq!(started.groups, ["ahead", "moved", "used"]);
    here.caught_up("a", 3).await;
    here.commit("used", "a", 0).await;
    source.commit("moved", "a", 2).await;
    here.promote(&Promotion::default()).await;
    for (group, expected) in [("moved", (2, -1)), ("ahead", (3, -1)), ("used", (0, 0))] {
        assert_eq!(here.committed(group).await, Some(expected), "{group}");
    }
    assert_eq!(here.produce("a").await.unwrap(), 3);

    source.commit("moved", "a", 3).await;
    until("the group to follow", async || {
        (here.committed("moved").await == Some((3, -1))).then_some(())
    })
    .await;
    until("the groups' states", async || {
        let status = here.client.mirror_status().await.unwrap();
        let states = status.sources[0].groups.iter().map(|group| group.state);
        states.eq([GroupState::Behind, GroupState::Copied, GroupState::InUseHere]).then_some(())
    })
    .await;
    assert_eq!(here.committed("ahead").await, Some((3, -1)), "not into what was written here");
    assert_eq!(here.client.stop_mirror(None).await.unwrap(), started.source_cluster_id);
    tokio::join!(biased; here.node.stop(), source.node.stop());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn new_topics_partitions_and_settings_follow_the_source() {
    let (here, source) = pair().await;
    source.create("in-a").await;
    here.client.start_mirror(&mirror("2:9092", &["in-*"])).await.unwrap();
    assert_eq!(here.setting("in-a", "retention.ms").await.unwrap(), "2592000000");
    let resource = Resource { resource_type: ResourceType::Topic, name: "in-a".to_owned() };
    let compacted = [("cleanup.policy".to_owned(), "compact".to_owned())].into();
    source.client.alter_config(&resource, &compacted, &[]).await.unwrap();
    source.client.create_partitions("in-a", 2, &[]).await.unwrap();
    for name in ["out", "in-b"] {
        source.create(name).await;
    }
    until("the topics", async || {
        let status = here.client.mirror_status().await.unwrap();
        let topics =
            status.topics.iter().map(|(name, topic)| (name.as_str(), topic.partition_count));
        topics.eq([("in-a", 2), ("in-b", 1)]).then_some(())
    })
    .await;
    until("the setting", async || {
        here.setting("in-a", "cleanup.policy").await.filter(|it| it == "compact")
    })
    .await;
    tokio::join!(biased; here.node.stop(), source.node.stop());
}

/// Takes DescribeConfigs out of the source's response to ApiVersions, which is the first on a connection.
#[derive(Debug)]
struct WithoutConfigs(NodeNetwork);

impl Network for WithoutConfigs {
    fn connect<'a>(&'a self, address: &'a HostPort) -> BoxFuture<'a, io::Result<BoxStream>> {
        Box::pin(async move {
            let stream = self.0.connect(address).await?;
            if address.host != "2" {
                return Ok(stream);
            }
            let (near, far) = tokio::io::duplex(1 << 16);
            let (mut from_client, mut to_client) = tokio::io::split(far);
            let (mut from_source, mut to_source) = tokio::io::split(stream);
            tokio::spawn(async move { tokio::io::copy(&mut from_client, &mut to_source).await });
            tokio::spawn(async move {
                let length = from_source.read_u32().await?;
                let mut frame = vec![0; length as usize];
                from_source.read_exact(&mut frame).await?;
                let row = frame.windows(6).position(|it| it == [0, 32, 0, 1, 0, 4]).unwrap();
                frame[row] = 0x7f;
                to_client.write_all(&[&length.to_be_bytes()[..], &frame].concat()).await?;
                tokio::io::copy(&mut from_source, &mut to_client).await
            });
            Ok(Box::new(near) as BoxStream)
        })
    }

    fn bind<'a>(&'a self, address: &'a HostPort) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
        self.0.bind(address)
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn topics_of_a_source_without_describe_configs_keep_all_records_and_follow_it() {
    let switch = Arc::<Switch>::default();
    let network =
        Arc::new(WithoutConfigs(NodeNetwork { switch: Arc::clone(&switch), host: "1".into() }));
    let (here, source) = tokio::join!(biased; Side::start_on(Seams { network, ..seams() }, &switch, "1", ""), Side::start(&switch, "2", ""));
    source.create("a").await;
    source.produce("a").await.unwrap();
    let started = here.client.start_mirror(&mirror("2:9092", &["*"])).await.unwrap();
    assert!(
        started.warnings.iter().any(|it| it.contains("no DescribeConfigs")),
        "{:?}",
        started.warnings
    );
    source.client.create_partitions("a", 2, &[]).await.unwrap();
    until("the partition", async || {
        let status = here.client.mirror_status().await.unwrap();
        status.topics.values().any(|it| it.partition_count == 2).then_some(())
    })
    .await;
    here.promote(&Promotion::default()).await;
    assert_eq!(here.setting("a", "retention.ms").await.unwrap(), "-1");
    tokio::join!(biased; here.node.stop(), source.node.stop());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn topic_with_two_underscores_is_mirrored_unless_it_is_internal() {
    let (here, source) = pair().await;
    for name in ["__connect", "__amazon_msk_canary"] {
        source.create(name).await;
    }
    source.produce("__connect").await.unwrap();
    source.commit("group", "__connect", 1).await;
    let started = here.client.start_mirror(&mirror("2:9092", &["*"])).await.unwrap();
    assert_eq!(Vec::from_iter(started.topics.iter().map(|it| it.name.as_str())), ["__connect"]);
    let named = "internal topics: __amazon_msk_canary".to_owned();
    assert!(started.not_taken_along.contains(&named), "{started:?}");
    here.caught_up("__connect", 1).await;
    tokio::join!(biased; here.node.stop(), source.node.stop());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn start_that_cannot_work_is_refused_with_a_sentence_and_stores_nothing() {
    let (here, source) = pair().await;
    for (side, name) in [(&source, "a"), (&source, "both"), (&here, "both"), (&here, "ours")] {
        side.create(name).await;
    }
    let refusal = async |side: &Side, start: MirrorStart| {
        side.client.start_mirror(&start).await.unwrap_err().to_string()
    };
    for (start, expected) in [
        (mirror("3:9092", &["a"]), "no broker of the source can be reached"),
        (mirror("1:9092", &["ours"]), "the source is this cluster"),
        (mirror("2:9092", &[]), "name the topics"),
        (mirror("2:9092", &["a", "b"]), "the source has no such topics: b;"),
        (mirror("2:9092", &["b-*"]), "no topic of the source matches b-*"),
        (mirror("2:9092", &["__consumer_offsets"]), "never mirrored: __consumer_offsets"),
        (mirror("2:9092", &["*"]), "have their names here: both;"),
    ] {
        let refusal = refusal(&here, start).await;
        assert!(refusal.contains(expected), "{refusal}");
    }
    let dry_run = MirrorStart { is_dry_run: true, ..mirror("2:9092", &["a"]) };
    let started = here.client.start_mirror(&dry_run).await.unwrap();
    assert!(
        started.topics[0].is_new && started.warnings[0].contains("lists no groups"),
        "{started:?}"
    );
    let status = here.client.mirror_status().await.unwrap();
    assert!(status.sources.is_empty() && status.topics.is_empty(), "{status:?}");

    here.client.start_mirror(&mirror("2:9092", &["a"])).await.unwrap();
    let mutual = refusal(&source, mirror("1:9092", &["ours"])).await;
    assert!(mutual.contains("cannot mirror each other"), "{mutual}");
    tokio::join!(biased; here.node.stop(), source.node.stop());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn promotion_of_all_topics_names_a_missing_one_although_the_others_are_promoted() {
    let (here, source) = pair().await;
    source.create("a1").await;
    source.produce("a1").await.unwrap();
    here.client.start_mirror(&mirror("2:9092", &["a*"])).await.unwrap();
    here.caught_up("a1", 1).await;
    here.promote(&Promotion { topics: vec!["a1".to_owned()], ..Default::default() }).await;
    here.promote(&Promotion::default()).await;
    here.create("a2").await;
    source.create("a2").await;
    let missing = until("the missing topic", async || {
        let report = here.client.promote_mirrored(&Promotion::default()).await.unwrap();
        (report.progress == PromotionProgress::Waiting).then_some(report.missing)
    })
    .await;
    assert!(missing.iter().any(|it| it.is_lasting && it.sentence.contains("a2")), "{missing:?}");
    let forced = here.promote(&Promotion { is_forced: true, ..Default::default() }).await;
    assert!(forced.missing.iter().any(|it| it.sentence.contains("a2")), "{forced:?}");
    until("the status to name it", async || {
        let status = here.client.mirror_status().await.unwrap();
        status.sources[0].problems.iter().any(|it| it.contains("a2")).then_some(())
    })
    .await;
    source.node.stop().await;
    here.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn promotion_waits_for_a_source_that_is_gone_unless_it_is_forced() {
    let (here, source) = pair().await;
    source.create("a").await;
    source.produce("a").await.unwrap();
    here.client.start_mirror(&mirror("2:9092", &["a"])).await.unwrap();
    here.caught_up("a", 1).await;
    source.node.stop().await;
    let waiting = here.client.promote_mirrored(&Promotion::default()).await.unwrap();
    assert_eq!(waiting.progress, PromotionProgress::Waiting);
    assert!(waiting.missing.iter().any(|it| it.sentence.contains("--now")), "{waiting:?}");
    assert!(here.produce("a").await.is_err());
    here.promote(&Promotion { is_forced: true, ..Default::default() }).await;
    assert_eq!(here.produce("a").await.unwrap(), 1);
    here.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn forced_promotion_of_an_output_ends_the_copying_of_offsets_until_it_is_started_again() {
    for is_gone_at_source in [false, true] {
        let (here, source) = pair().await;
        for name in ["in", "out"] {
            source.create(name).await;
            source.produce(name).await.unwrap();
        }
        source.commit("job", "in", 0).await;
        here.client.start_mirror(&mirror("2:9092", &["*"])).await.unwrap();
        until("the group", async || here.committed("job").await).await;
        let topics = vec!["out".to_owned()];
        if is_gone_at_source {
            source.client.delete_topics(&topics).await.unwrap();
        }
        here.promote(&Promotion { topics, is_forced: true, ..Default::default() }).await;
        source.commit("job", "in", 1).await;
        // A plain promotion copies all offsets that are due.
        here.promote(&Promotion::default()).await;
        assert_eq!(here.committed("job").await, Some((0, -1)));

        let job = || vec!["job".to_owned()];
        for start in [
            MirrorStart { excluded_groups: job(), ..mirror("2:9092", &[]) },
            MirrorStart { groups: job(), ..mirror("2:9092", &[]) },
        ] {
            let warnings = here.client.start_mirror(&start).await.unwrap().warnings;
            assert!(warnings.iter().any(|it| it.contains("skips their inputs")), "{warnings:?}");
        }
        until("the group to follow", async || here.committed("job").await.filter(|it| it.0 == 1))
            .await;
        tokio::join!(biased; here.node.stop(), source.node.stop());
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn promotion_checks_a_plain_topic_without_the_source_and_again_if_records_come_meanwhile() {
    let (here, source) = pair().await;
    source.create("plain").await;
    source.produce("plain").await.unwrap();
    here.client.start_mirror(&mirror("2:9092", &["*"])).await.unwrap();
    here.caught_up("plain", 1).await;
    let all = Promotion::default();
    let trial = Promotion { is_dry_run: true, ..Promotion::default() };
    until("the change to be noticed", async || {
        let equal = async {
            let offset = source.produce("plain").await.unwrap();
            here.caught_up("plain", offset + 1).await;
            until("nothing to be missing", async || {
                let report = here.client.promote_mirrored(&trial).await.unwrap();
                (report.progress == PromotionProgress::Ready).then_some(())
            })
            .await;
            Vec::new()
        };
        let report = here.client.promote_compared(&all, |_| equal).await.unwrap();
        assert_eq!(report.progress, PromotionProgress::Waiting);
        report.missing.into_iter().find(|it| it.sentence.contains("during their comparison"))
    })
    .await;
    source.node.stop().await;
    let ends = CompactedEnds::from([(TopicPartition::new("plain", 0), None)]);
    let missing = here.client.compare_compacted(&ends, usize::MAX, &|_: &str| {}).await;
    assert!(missing.is_empty(), "{missing:?}");
    here.node.stop().await;
}

/// Mirrors a job that stood at offset 1 of `in`, and has since written a result to `out`, which cannot come.
async fn job_whose_output_is_stuck() -> (Side, Side) {
    let (here, source) = pair().await;
    source.create("in").await;
    for _ in 0..2 {
        source.produce("in").await.unwrap();
    }
    source.commit("job", "in", 1).await;
    here.client.start_mirror(&mirror("2:9092", &["*"])).await.unwrap();
    until("the group", async || here.committed("job").await.filter(|it| it.0 == 1)).await;
    here.create("out").await;
    source.create("out").await;
    source.produce("out").await.unwrap();
    for group in ["job", "new"] {
        source.commit(group, "in", 2).await;
    }
    until("both groups to wait for the output", async || {
        let status = here.client.mirror_status().await.unwrap();
        let reasons = status.sources[0].groups.iter().filter_map(|it| it.problem.as_ref());
        (reasons.filter(|it| it.contains("wait for the records of out-0")).count() == 2)
            .then_some(())
    })
    .await;
    (here, source)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn forced_promotion_leaves_groups_before_the_inputs_whose_results_are_not_here() {
    let (here, source) = job_whose_output_is_stuck().await;
    here.promote(&Promotion { is_forced: true, ..Default::default() }).await;
    assert_eq!(here.committed("job").await, Some((1, -1)));
    assert_eq!(here.committed("new").await, Some((0, -1)), "not left to auto.offset.reset");
    tokio::join!(biased; here.node.stop(), source.node.stop());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn offsets_wait_for_an_output_that_the_source_has_begun_to_hide() {
    let acls = "allow.everyone.if.no.acl.found=true\n\
                authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n";
    let switch = Arc::<Switch>::default();
    let (here, source) =
        tokio::join!(biased; Side::start(&switch, "1", ""), Side::start(&switch, "2", acls));
    for topic in ["in", "out"] {
        source.create(topic).await;
        for _ in 0..2 {
            source.produce(topic).await.unwrap();
        }
    }
    source.commit("job", "in", 1).await;
    here.client.start_mirror(&mirror("2:9092", &["*"])).await.unwrap();
    until("the group", async || here.committed("job").await.filter(|it| it.0 == 1)).await;
    let deny = Acl {
        resource_type: Kind::Topic,
        pattern_type: PatternType::Literal,
        name: "out".to_owned(),
        principal: Acl::EVERYBODY.to_owned(),
        host: Acl::ANY.to_owned(),
        operation: Operation::All,
        permission: Permission::Deny,
    };
    source.client.create_acls(&[deny]).await.unwrap();
    until("the topic to be hidden", async || {
        source.setting("out", "retention.ms").await.is_none().then_some(())
    })
    .await;
    for group in ["job", "new"] {
        source.commit(group, "in", 2).await;
    }
    until("both groups to wait for the output", async || {
        let status = here.client.mirror_status().await.unwrap();
        let reasons = status.sources[0].groups.iter().filter_map(|it| it.problem.as_ref());
        (reasons.filter(|it| it.contains("records of out, which")).count() == 2).then_some(())
    })
    .await;
    here.promote(&Promotion { is_forced: true, ..Default::default() }).await;
    assert_eq!(here.committed("job").await, Some((1, -1)));
    assert_eq!(here.committed("new").await, Some((0, -1)), "not left to auto.offset.reset");
    tokio::join!(biased; here.node.stop(), source.node.stop());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn promotion_of_an_input_brings_its_offsets_only_with_the_results() {
    let (here, source) = job_whose_output_is_stuck().await;
    let promotion = Promotion { topics: vec!["in".to_owned()], ..Default::default() };
    until("the sealed end", async || {
        here.client.promote_mirrored(&promotion).await.unwrap();
        let status = here.client.mirror_status().await.unwrap();
        status.topics.get("in")?.partitions.values().next()?.mirrored_end
    })
    .await;
    assert_eq!(here.committed("job").await, Some((1, -1)));
    here.client.delete_topics(&["out".to_owned()]).await.unwrap();
    here.promote(&promotion).await;
    assert_eq!(here.committed("job").await, Some((2, -1)));
    let status = here.client.mirror_status().await.unwrap();
    assert!(status.topics["out"].partitions.values().any(|it| it.high_watermark == Offset(1)));
    tokio::join!(biased; here.node.stop(), source.node.stop());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_the_source_gets_after_the_promotion_is_a_difference() {
    let (here, source) = pair().await;
    source.create("in-a").await;
    here.client.start_mirror(&mirror("2:9092", &["in-*"])).await.unwrap();
    here.promote(&Promotion::default()).await;
    source.create("out").await;
    assert!(here.client.compare_mirrored_topics(&[]).await.unwrap().is_empty());
    source.create("in-b").await;
    source.client.create_partitions("in-a", 2, &[]).await.unwrap();
    source.produce("in-a").await.unwrap();
    let problems = until("three problems", async || {
        let mut status = here.client.mirror_status().await.unwrap();
        Some(status.sources.remove(0).problems).filter(|it| it.len() == 3)
    })
    .await;
    for (problem, named) in problems.iter().zip([": in-b;", ": 1 of the 2 of in-a", ": in-a-0;"]) {
        assert!(problem.contains(named), "{problem}");
    }
    let missing = here.client.compare_mirrored_topics(&[]).await.unwrap();
    assert_eq!(Vec::from_iter(missing.into_iter().map(|it| it.sentence)), problems[..2]);
    tokio::join!(biased; here.node.stop(), source.node.stop());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn mirrored_registry_knows_the_schemas_and_refuses_new_ones_until_its_promotion() {
    assert_eq!(first_schema_id_after(&Promotion::default()).await, 2);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn registry_that_is_promoted_by_force_skips_the_ids_that_its_source_may_have_given() {
    let id = first_schema_id_after(&Promotion { is_forced: true, ..Promotion::default() }).await;
    assert!(id > 100_000, "{id}");
}

async fn first_schema_id_after(promotion: &Promotion) -> i32 {
    let (here, source) = pair().await;
    let register = async |side: &Side, subject: &str| {
        let schema = serde_json::json!({ "schema": format!("{subject:?}") });
        let change = Change::Register {
            subject: subject.to_owned(),
            schema: serde_json::from_value(schema).unwrap(),
            normalize: false,
            force: false,
        };
        side.client.alter_schemas(Some(&change)).await.unwrap().outcome.unwrap()
    };
    let known = register(&source, "int").await.unwrap();
    here.client.start_mirror(&mirror("2:9092", &["_schemas"])).await.unwrap();
    let end = source.client.span_of_schemas().await.unwrap().end;
    here.caught_up("_schemas", end.0).await;
    assert_eq!(register(&here, "int").await, Ok(known), "serializers register what is there");
    let refusal = register(&here, "long").await.unwrap_err();
    assert!(refusal.code == 42205 && refusal.message.contains("ottla mirror promote"), "{refusal}");
    here.promote(promotion).await;
    if promotion.is_forced {
        until("the gap", async || {
            (here.client.span_of_schemas().await.ok()?.end > end).then_some(())
        })
        .await;
    }
    let Ok(ChangeResponse::Schema(new)) = register(&here, "long").await else { panic!("refused") };
    tokio::join!(biased; here.node.stop(), source.node.stop());
    new.id
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn promotion_is_given_up_if_the_source_gets_a_record_after_the_seal() {
    let (here, source) = pair().await;
    source.create("a").await;
    source.produce("a").await.unwrap();
    here.client.start_mirror(&mirror("2:9092", &["a"])).await.unwrap();
    here.caught_up("a", 1).await;
    // The driver cannot look at the source before the record is there.
    here.switch.cut(1, 2);
    let controller = here.node.server().controller();
    let topics = controller.metadata().image().mirrors.topics.keys().copied().collect();
    here.submit(AlterMirrors::Seal { topics, is_forced: false, is_last: false }).await;
    until("the sealed end", async || {
        let status = here.client.mirror_status().await.unwrap();
        status.topics.get("a")?.partitions.values().next()?.mirrored_end
    })
    .await;
    source.produce("a").await.unwrap();
    here.switch.heal();
    here.caught_up("a", 2).await;
    let status = here.client.mirror_status().await.unwrap();
    let reason = status.sources[0].last_resumption.as_deref().unwrap();
    assert!(reason.contains("a-0 (1, from 1 to 1"), "{reason}");
    assert!(here.produce("a").await.is_err());
    tokio::join!(biased; here.node.stop(), source.node.stop());
}
