package ottla.suite;

import kafka.server.BrokerServer;
import kafka.server.ControllerServer;
import kafka.server.KafkaBroker;

import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AdminClientConfig;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.AlterConfigOp.OpType;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.FeatureUpdate;
import org.apache.kafka.clients.admin.FeatureUpdate.UpgradeType;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.clients.consumer.GroupProtocol;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.Producer;
import org.apache.kafka.common.KafkaFuture;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.acl.AccessControlEntry;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.MetadataRequest;
import org.apache.kafka.common.requests.MetadataResponse;
import org.apache.kafka.common.requests.MetadataResponse.PartitionMetadata;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.apache.kafka.common.test.AdminUtils;
import org.apache.kafka.common.test.ClusterInstance;
import org.apache.kafka.common.test.api.ClusterConfig;
import org.apache.kafka.common.test.api.Type;
import org.apache.kafka.server.IntegrationTestUtils;
import org.apache.kafka.server.common.Feature;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/** A cluster of Ottla processes on free ports, with Kafka's node ids: brokers from 0, controllers of their own from 3000. */
public class OttlaCluster implements ClusterInstance {
    private static final String CLIENTS = "EXTERNAL";
    private static final String CONTROLLERS = "CONTROLLER";
    static final String STORE = "ottla.remote.storage.url";
    private static final int FIRST_CONTROLLER = 3000;

    private final Type type;
    private final ClusterConfig config;
    private final Map<Integer, Integer> brokerPorts = new TreeMap<>();
    private final Map<Integer, Integer> controllerPorts = new TreeMap<>();
    private final Map<Integer, Node> nodes = new TreeMap<>();
    /** The controllers of combined nodes whose brokers are shut down. */
    private final Map<Integer, Node> controllersLeft = new ConcurrentHashMap<>();
    private final Map<Integer, BrokerServer> views = new TreeMap<>();
    private final Mark mark = new Mark();
    private Path folder;

    public OttlaCluster(Type type, ClusterConfig config) {
        this.type = type;
        this.config = config;
        int firstController = type == Type.CO_KRAFT ? 0 : FIRST_CONTROLLER;
        IntStream.range(0, config.numBrokers()).forEach(id -> brokerPorts.put(id, 0));
        IntStream.range(0, config.numControllers()).forEach(i -> controllerPorts.put(firstController + i, 0));
    }

    @Override
    public void start() {
        if (!nodes.isEmpty())
            return;
        try {
            folder = Files.createTempDirectory("ottla-suite-");
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        brokerPorts.replaceAll((id, none) -> FreePorts.next());
        controllerPorts.replaceAll((id, none) -> FreePorts.next());
        Set<Integer> ids = new TreeSet<>(brokerPorts.keySet());
        ids.addAll(controllerPorts.keySet());
        ids.forEach(id -> nodes.put(id, new Node(folder.resolve("node-" + id), propertiesOf(id))));
        nodes.values().forEach(Node::start);
        waitForReadyBrokers();
        config.features().forEach(this::setFeature);
    }

    /** Where Ottla does not have what a feature stands for, the test finds out by itself. */
    private void setFeature(Feature feature, short version) {
        String name = feature.featureName();
        ask(admin -> {
            if (admin.describeFeatures().featureMetadata().get().supportedFeatures().containsKey(name))
                admin.updateFeatures(Map.of(name, new FeatureUpdate(version, UpgradeType.UNSAFE_DOWNGRADE))).all().get();
            return null;
        });
    }

    /** The values in effect for a topic. */
    Map<String, String> configOf(String topic) {
        ConfigResource resource = new ConfigResource(ConfigResource.Type.TOPIC, topic);
        return ask(admin -> admin.describeConfigs(List.of(resource)).all().get()).get(resource).entries().stream()
            .filter(entry -> entry.value() != null).collect(Collectors.toMap(ConfigEntry::name, ConfigEntry::value));
    }

    /** Sets a key of a topic; without a value, takes it away. */
    void configure(String topic, String key, String value) {
        AlterConfigOp change = new AlterConfigOp(new ConfigEntry(key, value), value == null ? OpType.DELETE : OpType.SET);
        ConfigResource resource = new ConfigResource(ConfigResource.Type.TOPIC, topic);
        ask(admin -> admin.incrementalAlterConfigs(Map.of(resource, List.of(change))).all().get());
    }

    private String voters() {
        return controllerPorts.entrySet().stream().map(c -> c.getKey() + "@localhost:" + c.getValue()).collect(Collectors.joining(","));
    }

    private Map<String, String> propertiesOf(int id) {
        Map<String, String> properties = new HashMap<>();
        List<String> roles = new ArrayList<>();
        List<String> listeners = new ArrayList<>();
        if (brokerPorts.containsKey(id)) {
            roles.add("broker");
            listeners.add(CLIENTS + "://localhost:" + brokerPorts.get(id));
        }
        if (controllerPorts.containsKey(id)) {
            roles.add("controller");
            listeners.add(CONTROLLERS + "://localhost:" + controllerPorts.get(id));
        }
        properties.put("node.id", String.valueOf(id));
        properties.put("process.roles", String.join(",", roles));
        properties.put("listeners", String.join(",", listeners));
        properties.put("listener.security.protocol.map",
            CLIENTS + ":" + config.brokerSecurityProtocol() + "," + CONTROLLERS + ":PLAINTEXT");
        properties.put("inter.broker.listener.name", CLIENTS);
        properties.put("controller.listener.names", CONTROLLERS);
        properties.put("controller.quorum.voters", voters());
        properties.put("log.dirs", IntStream.range(0, config.numDisksPerBroker())
            .mapToObj(disk -> folder.resolve("data-" + id + "-" + disk).toString()).collect(Collectors.joining(",")));
        properties.put("ottla.http.listeners", "");
        properties.putAll(config.propertiesOf(id));
        return withoutPlugIns(properties);
    }

    private Map<String, String> withoutPlugIns(Map<String, String> properties) {
        // Kafka keeps the descriptions of topologies only if it has a plug-in for that; Ottla keeps them unless it is told not to.
        boolean hasPlugIn = properties.remove("group.streams.topology.description.plugin.class") != null;
        properties.put("ottla.streams.topology.description.enable", String.valueOf(hasPlugIn));
        // Such a test has no topic for the state of share groups, so it has not fitted that to its one broker.
        if ("".equals(properties.get("group.share.persister.class.name")))
            properties.putIfAbsent("share.coordinator.state.topic.replication.factor", "1");
        return withStore(properties);
    }

    /** Where a test names a plug-in for tiered storage, a folder that all brokers share takes its place. */
    private Map<String, String> withStore(Map<String, String> properties) {
        String isEnabled = properties.get("remote.log.storage.system.enable");
        // RemoteTopicCrudTest gives its brokers keys of topics, which Kafka passes over and Ottla refuses.
        if (isEnabled != null)
            properties.keySet().removeAll(List.of("retention.bytes", "remote.log.copy.disable", "remote.log.delete.on.disable"));
        if (Boolean.parseBoolean(isEnabled)) {
            folder.resolve("store").toFile().mkdirs();
            properties.put(STORE, "file://" + folder.resolve("store"));
        }
        return properties;
    }

    /** One more broker, not started yet; the test says how it is to be configured, but for its ports and controllers. */
    public BrokerServer addBroker(Map<String, String> properties) {
        int id = Integer.parseInt(properties.get("node.id"));
        int port = FreePorts.next();
        brokerPorts.put(id, port);
        Map<String, String> all = new HashMap<>(properties);
        all.remove("broker.id");
        for (String key : List.of("listeners", "advertised.listeners"))
            all.computeIfPresent(key, (same, listeners) -> listeners.replaceAll(":\\d+", ":" + port));
        all.put("controller.quorum.voters", voters());
        all.put("ottla.http.listeners", "");
        nodes.put(id, new Node(folder.resolve("node-" + id), withoutPlugIns(all)));
        views.remove(id);
        return brokerServers(Set.of(id)).get(id);
    }

    /** Kills what still runs; nothing is left on the disk, unless -Dkeep says so. */
    @Override
    public void stop() {
        nodes.values().forEach(Node::kill);
        controllersLeft.values().forEach(Node::kill);
        nodes.clear();
        views.clear();
        if (folder == null || !System.getProperty("keep", "").isEmpty())
            return;
        try (Stream<Path> files = Files.walk(folder)) {
            files.sorted(Comparator.reverseOrder()).forEach(file -> file.toFile().delete());
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Kafka's broker listens when this returns, and some tests connect at once. */
    @Override
    public void startBroker(int id) {
        Optional.ofNullable(controllersLeft.remove(id)).ifPresent(Node::stop);
        nodes.get(id).start();
        await("broker " + id + " listens", admin -> !isAlive(id) || listens(brokerPorts.get(id)));
    }

    private static boolean listens(int port) {
        try (Socket probe = new Socket("localhost", port)) {
            return probe.isConnected();
        } catch (IOException notYet) {
            return false;
        }
    }

    /** Kafka's test kit leaves the controller of a combined node running, and the other brokers need it. */
    @Override
    public void shutdownBroker(int id) {
        boolean leavesController = controllerPorts.containsKey(id) && isAlive(id) && aliveBrokerIds().size() > 1;
        shutdown(id);
        if (!leavesController)
            return;
        Map<String, String> properties = new HashMap<>(nodes.get(id).properties);
        properties.put("process.roles", "controller");
        properties.put("listeners", CONTROLLERS + "://localhost:" + controllerPorts.get(id));
        controllersLeft.put(id, new Node(folder.resolve("controller-" + id), properties));
        controllersLeft.get(id).start();
    }

    public void shutdown(int id) {
        nodes.get(id).stop();
    }

    @Override
    public void restartBroker(int id, Map<String, String> changes) {
        shutdownBroker(id);
        nodes.get(id).properties.putAll(changes);
        views.remove(id);
        startBroker(id);
        waitForReadyBrokers();
    }

    @Override
    public void waitForReadyBrokers() {
        if (brokerPorts.isEmpty())
            return;
        await("all brokers are there", admin -> {
            KafkaFuture<Collection<org.apache.kafka.common.Node>> there = admin.describeCluster().nodes();
            while (!there.isDone()) {
                nodes.values().stream().filter(Node::died).findAny().ifPresent(node -> {
                    throw new IllegalStateException("ottla did not start: " + node.lastWords());
                });
                Thread.sleep(20);
            }
            return there.get().size() == aliveBrokerIds().size();
        });
    }

    @Override
    public void createTopic(String topic, int partitions, short replicas) {
        createTopic(topic, partitions, replicas, Map.of());
    }

    @Override
    public void createTopic(String topic, int partitions, short replicas, Map<String, String> configs) {
        create(new NewTopic(topic, partitions, replicas).configs(configs), partitions);
    }

    @Override
    public void createTopicWithAssignment(String topic, Map<Integer, List<Integer>> replicas) {
        create(new NewTopic(topic, replicas), replicas.size());
    }

    private void create(NewTopic topic, int partitions) {
        ask(admin -> admin.createTopics(List.of(topic)).all().get());
        waitTopicCreation(topic.name(), partitions);
    }

    /** On all brokers, since a test may ask any of them next. */
    @Override
    public void waitTopicCreation(String topic, int partitions) {
        await("all brokers know " + partitions + " partitions of " + topic, admin ->
            aliveBrokerIds().stream().allMatch(id -> partitionsOn(id, topic).filter(all -> all.size() == partitions).isPresent()));
    }

    @Override
    public void waitTopicDeletion(String topic) {
        await(topic + " is gone from all brokers", admin -> aliveBrokerIds().stream().allMatch(id -> partitionsOn(id, topic).isEmpty()));
    }

    /** The partitions of a topic, by number, as this broker knows them; where it does not run, as another one does. */
    Optional<List<PartitionMetadata>> partitionsOn(int brokerId, String topic) {
        int id = isAlive(brokerId) ? brokerId : aliveBrokerIds().get(0);
        try {
            MetadataResponse known = IntegrationTestUtils.connectAndReceive(
                new MetadataRequest.Builder(List.of(topic), false).build(), brokerPorts.get(id));
            return known.topicMetadata().stream().filter(one -> one.error() == Errors.NONE).findAny().map(one ->
                one.partitionMetadata().stream().sorted(Comparator.comparingInt(PartitionMetadata::partition)).toList());
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    @Override
    public void waitAcls(AclBindingFilter filter, Collection<AccessControlEntry> entries) {
        await("the ACLs are " + entries, admin -> admin.describeAcls(filter).values().get().stream()
            .map(AclBinding::entry).collect(Collectors.toSet()).equals(new HashSet<>(entries)));
    }

    interface Condition {
        boolean isMet(Admin admin) throws ExecutionException, InterruptedException;
    }

    void await(String what, Condition condition) {
        long end = System.currentTimeMillis() + 60_000;
        ExecutionException last = null;
        Admin admin = admin(Map.of("default.api.timeout.ms", 10_000, "request.timeout.ms", 10_000));
        try {
            while (System.currentTimeMillis() < end) {
                try {
                    if (condition.isMet(admin))
                        return;
                } catch (ExecutionException e) {
                    last = e;
                }
                Thread.sleep(50);
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        } finally {
            admin.close(Duration.ZERO);
        }
        throw new AssertionError("not so after 60 s: " + what, last);
    }

    @Override
    public Admin admin(Map<String, Object> configs, boolean usingBootstrapControllers) {
        Map<String, Object> all = new HashMap<>(configs);
        if (usingBootstrapControllers)
            all.putIfAbsent(AdminClientConfig.BOOTSTRAP_CONTROLLERS_CONFIG, bootstrapControllers());
        else
            all.putIfAbsent(AdminClientConfig.BOOTSTRAP_SERVERS_CONFIG, bootstrapServers());
        return new SettledAdmin(all);
    }

    @Override
    public Admin admin(Map<String, Object> configs) {
        return admin(configs, false);
    }

    @Override
    public Admin admin() {
        return admin(Map.of(), false);
    }

    @Override
    public <K, V> Producer<K, V> producer(Map<String, Object> configs) {
        Map<String, Object> all = new HashMap<>(Map.of(
            "bootstrap.servers", bootstrapServers(),
            "key.serializer", ByteArraySerializer.class,
            "value.serializer", ByteArraySerializer.class));
        all.putAll(configs);
        return new KafkaProducer<>(all);
    }

    @Override
    public <K, V> Producer<K, V> producer() {
        return producer(Map.of());
    }

    @Override
    public <K, V> Consumer<K, V> consumer(Map<String, Object> configs) {
        Map<String, Object> all = new HashMap<>(Map.of(
            "bootstrap.servers", bootstrapServers(),
            "key.deserializer", ByteArrayDeserializer.class,
            "value.deserializer", ByteArrayDeserializer.class,
            "auto.offset.reset", "earliest",
            "group.id", "group-" + UUID.randomUUID()));
        all.putAll(configs);
        return new KafkaConsumer<>(all);
    }

    @Override
    public <K, V> Consumer<K, V> consumer() {
        return consumer(Map.of());
    }

    @Override
    public Map<String, Object> setClientSslConfig(Map<String, Object> configs) {
        return configs;
    }

    @Override
    public Set<GroupProtocol> supportedGroupProtocols() {
        return Set.of(GroupProtocol.CLASSIC, GroupProtocol.CONSUMER);
    }

    @Override
    public Type type() {
        return type;
    }

    @Override
    public ClusterConfig config() {
        return config;
    }

    @Override
    public String clusterId() {
        return ask(admin -> admin.describeCluster().clusterId().get());
    }

    @Override
    public int getLeaderBrokerId(TopicPartition partition) throws InterruptedException {
        try (Admin admin = admin()) {
            return AdminUtils.fetchOrWaitForLeader(admin, partition.topic(), partition.partition(), 30_000);
        }
    }

    interface Question<T> {
        T answer(Admin admin) throws Exception;
    }

    <T> T ask(Question<T> question) {
        try (Admin admin = admin()) {
            return question.answer(admin);
        } catch (Exception e) {
            throw new IllegalStateException(e);
        }
    }

    @Override
    public String bootstrapServers() {
        return addresses(brokerPorts);
    }

    @Override
    public String bootstrapControllers() {
        return addresses(controllerPorts);
    }

    private static String addresses(Map<Integer, Integer> ports) {
        return ports.values().stream().map(port -> "localhost:" + port).collect(Collectors.joining(","));
    }

    @Override
    public Set<Integer> brokerIds() {
        return new TreeSet<>(brokerPorts.keySet());
    }

    @Override
    public Set<Integer> controllerIds() {
        return new TreeSet<>(controllerPorts.keySet());
    }

    @Override
    public List<Integer> brokerBoundPorts() {
        return List.copyOf(brokerPorts.values());
    }

    @Override
    public List<Integer> controllerBoundPorts() {
        return List.copyOf(controllerPorts.values());
    }

    @Override
    public ListenerName clientListener() {
        return new ListenerName(CLIENTS);
    }

    @Override
    public ListenerName controllerListenerName() {
        return new ListenerName(CONTROLLERS);
    }

    @Override
    public Map<Integer, KafkaBroker> brokers() {
        return Collections.unmodifiableMap(brokerServers(brokerIds()));
    }

    @Override
    public Map<Integer, KafkaBroker> aliveBrokers() {
        return Collections.unmodifiableMap(brokerServers(aliveBrokerIds()));
    }

    boolean isAlive(int brokerId) {
        return nodes.get(brokerId).runs();
    }

    private List<Integer> aliveBrokerIds() {
        return brokerPorts.keySet().stream().filter(this::isAlive).toList();
    }

    /** See Mark. 0 where there is nobody to ask. */
    long mark() {
        return aliveBrokerIds().isEmpty() ? 0 : mark.next(this);
    }

    org.apache.kafka.common.Node brokerNode(int id) {
        return new org.apache.kafka.common.Node(id, "localhost", brokerPorts.get(id));
    }

    public Map<Integer, BrokerServer> brokerServers(Collection<Integer> ids) {
        Map<Integer, BrokerServer> found = new TreeMap<>();
        ids.forEach(id -> found.put(id, views.computeIfAbsent(id, same -> OutsideView.ofBroker(this, id, brokerPorts.get(id), nodes.get(id)))));
        return found;
    }

    @Override
    public Map<Integer, ControllerServer> controllers() {
        return OutsideView.ofControllers(this);
    }
}
