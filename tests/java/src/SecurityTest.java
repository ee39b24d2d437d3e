import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.CreateDelegationTokenOptions;
import org.apache.kafka.clients.admin.ExpireDelegationTokenOptions;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.ScramCredentialInfo;
import org.apache.kafka.clients.admin.ScramMechanism;
import org.apache.kafka.clients.admin.UserScramCredentialAlteration;
import org.apache.kafka.clients.admin.UserScramCredentialUpsertion;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.acl.AccessControlEntry;
import org.apache.kafka.common.acl.AccessControlEntryFilter;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.acl.AclOperation;
import org.apache.kafka.common.acl.AclPermissionType;
import org.apache.kafka.common.errors.ClusterAuthorizationException;
import org.apache.kafka.common.errors.SaslAuthenticationException;
import org.apache.kafka.common.errors.SslAuthenticationException;
import org.apache.kafka.common.errors.TopicAuthorizationException;
import org.apache.kafka.common.errors.UnsupportedByAuthenticationException;
import org.apache.kafka.common.quota.ClientQuotaAlteration;
import org.apache.kafka.common.quota.ClientQuotaEntity;
import org.apache.kafka.common.quota.ClientQuotaFilter;
import org.apache.kafka.common.quota.ClientQuotaFilterComponent;
import org.apache.kafka.common.resource.PatternType;
import org.apache.kafka.common.resource.ResourcePattern;
import org.apache.kafka.common.resource.ResourcePatternFilter;
import org.apache.kafka.common.resource.ResourceType;
import org.apache.kafka.common.security.auth.KafkaPrincipal;
import org.apache.kafka.common.security.token.delegation.DelegationToken;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** A node of its own with TLS, passwords and ACLs; the certificates are in key stores as keytool makes them. */
public class SecurityTest {
    private static final Path WORK = Path.of(System.getenv("WORK"));
    private static final int PORT = Integer.parseInt(System.getenv("FREE_PORT")) + 1;
    private static final String PASSWORD = "changeit";

    public static void main(String[] args) throws Exception {
        keytool("-genkeypair", "-alias", "node", "-keyalg", "EC", "-dname", "CN=node", "-ext", "san=dns:localhost", "-keystore", "node.p12");
        keytool("-exportcert", "-alias", "node", "-keystore", "node.p12", "-file", "node.crt");
        for (String type : List.of("JKS", "PKCS12"))
            keytool("-importcert", "-noprompt", "-alias", "node", "-file", "node.crt", "-keystore", "trust." + type, "-storetype", type);
        try (Nodes node = start(); Admin root = Admin.create(signedIn("PKCS12", "PLAIN", "root", "root-secret"))) {
            for (ScramMechanism mechanism : List.of(ScramMechanism.SCRAM_SHA_256, ScramMechanism.SCRAM_SHA_512))
                root.alterUserScramCredentials(List.<UserScramCredentialAlteration>of(
                    new UserScramCredentialUpsertion("ada", new ScramCredentialInfo(mechanism, 4096), "ada-secret"))).all().get();
            root.createTopics(List.of(new NewTopic("letters", 1, (short) 1))).all().get();
            rules(root);
            letters();
            quotas(root);
            tokens(root);
            strangers();
        }
    }

    private static void keytool(String... flags) throws Exception {
        List<String> command = new ArrayList<>(List.of(System.getProperty("java.home") + "/bin/keytool"));
        command.addAll(List.of(flags));
        command.addAll(List.of("-storepass", PASSWORD));
        Path log = WORK.resolve("keytool.log");
        int status = new ProcessBuilder(command).directory(WORK.toFile()).redirectErrorStream(true).redirectOutput(log.toFile()).start().waitFor();
        Brokers.check(status == 0, "keytool " + flags[0] + " works: " + Files.readString(log));
    }

    private static Nodes start() throws Exception {
        return new Nodes("secured", """
            controller.quorum.voters=1@localhost:%2$d
            listeners=SASL_SSL://localhost:%1$d,CONTROLLER://localhost:%2$d
            listener.security.protocol.map=SASL_SSL:SASL_SSL,CONTROLLER:SSL
            inter.broker.listener.name=SASL_SSL
            sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512
            sasl.mechanism.inter.broker.protocol=PLAIN
            listener.name.sasl_ssl.plain.sasl.jaas.config=%3$s user_root="root-secret";
            # So short that clients sign in again and again while they work.
            connections.max.reauth.ms=500
            ssl.keystore.location=%4$s/node.p12
            ssl.keystore.password=%5$s
            ssl.truststore.location=%4$s/trust.JKS
            ssl.truststore.password=%5$s
            listener.name.controller.ssl.client.auth=required
            authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
            super.users=User:root
            delegation.token.secret.key=known-to-all-nodes
            offsets.topic.replication.factor=1
            """.formatted(PORT, PORT + 1, login("PLAIN", "root", "root-secret").replace(";", ""), WORK, PASSWORD),
            "--count", "1", "--port", Integer.toString(PORT));
    }

    private static String login(String mechanism, String user, String password) {
        String module = mechanism.equals("PLAIN") ? "plain.Plain" : "scram.Scram";
        return "org.apache.kafka.common.security." + module + "LoginModule required username=\"" + user + "\" password=\"" + password + "\";";
    }

    private static Map<String, Object> signedIn(String storeType, String mechanism, String user, String password) {
        return new HashMap<>(Map.of("bootstrap.servers", "localhost:" + PORT, "security.protocol", "SASL_SSL",
            "ssl.truststore.location", WORK.resolve("trust." + storeType).toString(), "ssl.truststore.password", PASSWORD,
            "ssl.truststore.type", storeType, "sasl.mechanism", mechanism, "sasl.jaas.config", login(mechanism, user, password)));
    }

    private static void rules(Admin root) throws Exception {
        Set<AclBinding> rules = new HashSet<>();
        for (ResourceType type : List.of(ResourceType.TOPIC, ResourceType.GROUP))
            rules.add(new AclBinding(new ResourcePattern(type, "let", PatternType.PREFIXED),
                new AccessControlEntry("User:ada", "*", AclOperation.ALL, AclPermissionType.ALLOW)));
        AclBinding other = new AclBinding(new ResourcePattern(ResourceType.TOPIC, "*", PatternType.LITERAL),
            new AccessControlEntry("User:ben", "127.0.0.1", AclOperation.READ, AclPermissionType.DENY));
        root.createAcls(rules).all().get();
        root.createAcls(List.of(other)).all().get();
        AclBindingFilter adas = new AclBindingFilter(ResourcePatternFilter.ANY,
            new AccessControlEntryFilter("User:ada", null, AclOperation.ANY, AclPermissionType.ANY));
        Brokers.same(new HashSet<>(root.describeAcls(adas).values().get()), rules, "the rules about ada");
        Collection<AclBinding> deleted = root.deleteAcls(List.of(other.toFilter())).all().get();
        Brokers.same(List.copyOf(deleted), List.of(other), "the deleted rule");
        Brokers.same(new HashSet<>(root.describeAcls(AclBindingFilter.ANY).values().get()), rules, "the rules that are left");
    }

    /** Produces and consumes as ada, who has to sign in again meanwhile. */
    private static void letters() throws Exception {
        Map<String, Object> reader = signedIn("PKCS12", "SCRAM-SHA-256", "ada", "ada-secret");
        reader.putAll(Map.of("group.id", "letters", "auto.offset.reset", "earliest"));
        int[] counts = new int[2];
        try (KafkaProducer<String, String> producer = new KafkaProducer<>(
                signedIn("JKS", "SCRAM-SHA-512", "ada", "ada-secret"), new StringSerializer(), new StringSerializer());
             KafkaConsumer<String, String> consumer = new KafkaConsumer<>(reader, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of("letters"));
            Brokers.until(() -> {
                producer.send(new ProducerRecord<>("letters", Integer.toString(counts[0]++))).get();
                consumer.poll(Duration.ofMillis(10)).forEach(record ->
                    Brokers.same(record.value(), Integer.toString(counts[1]++), "the next letter"));
                return producer.metrics().values().stream().filter(metric -> metric.metricName().name().equals("successful-reauthentication-total"))
                    .mapToDouble(metric -> (double) metric.metricValue()).sum();
            }, times -> times >= 2, "the producer has signed in twice more");
            Brokers.read(consumer, record -> Brokers.same(record.value(), Integer.toString(counts[1]++), "the next letter"),
                () -> counts[1] == counts[0], "all letters are read");
        }
    }

    private static void quotas(Admin root) throws Exception {
        ClientQuotaEntity ada = new ClientQuotaEntity(Map.of(ClientQuotaEntity.USER, "ada"));
        ClientQuotaFilter users = ClientQuotaFilter.contains(List.of(ClientQuotaFilterComponent.ofEntityType(ClientQuotaEntity.USER)));
        Map<String, Double> limits = Map.of("producer_byte_rate", 1e6, "consumer_byte_rate", 2e6);
        root.alterClientQuotas(List.of(new ClientQuotaAlteration(ada, limits.entrySet().stream()
            .map(limit -> new ClientQuotaAlteration.Op(limit.getKey(), limit.getValue())).toList()))).all().get();
        Brokers.same(root.describeClientQuotas(users).entities().get(), Map.of(ada, limits), "the quotas of ada");
        root.alterClientQuotas(List.of(new ClientQuotaAlteration(ada, List.of(new ClientQuotaAlteration.Op("producer_byte_rate", null))))).all().get();
        Brokers.same(root.describeClientQuotas(users).entities().get(), Map.of(ada, Map.of("consumer_byte_rate", 2e6)), "what is left of them");
    }

    /** Whoever has a token of ada's acts for her, but gets no further ones. */
    private static void tokens(Admin root) throws Exception {
        DelegationToken token;
        try (Admin ada = Admin.create(signedIn("JKS", "SCRAM-SHA-256", "ada", "ada-secret"))) {
            CreateDelegationTokenOptions options = new CreateDelegationTokenOptions().renewers(List.of(new KafkaPrincipal("User", "root")));
            token = ada.createDelegationToken(options).delegationToken().get();
            Brokers.same(ada.describeDelegationToken().delegationTokens().get(), List.of(token), "the tokens of ada");
        }
        String id = token.tokenInfo().tokenId();
        Map<String, Object> holding = signedIn("PKCS12", "SCRAM-SHA-512", id, token.hmacAsBase64String());
        holding.compute("sasl.jaas.config", (key, login) -> login.toString().replace(";", " tokenauth=\"true\";"));
        try (Admin holder = Admin.create(holding)) {
            Brokers.same(holder.listTopics().names().get(), Set.of("letters"), "the topics that the holder may see");
            Brokers.refused(UnsupportedByAuthenticationException.class, holder.createDelegationToken().delegationToken(), "a token by a token");
        }
        long renewed = root.renewDelegationToken(token.hmac()).expiryTimestamp().get();
        Brokers.check(renewed >= token.tokenInfo().expiryTimestamp(), "a renewed token lasts longer");
        root.expireDelegationToken(token.hmac(), new ExpireDelegationTokenOptions().expiryTimePeriodMs(-1)).expiryTimestamp().get();
        Brokers.same(root.describeDelegationToken().delegationTokens().get(), List.of(), "the tokens that are left");
        try (Admin late = Admin.create(holding)) {
            Brokers.refused(SaslAuthenticationException.class, late.listTopics().names(), "a token that has ended");
        }
    }

    private static void strangers() throws Exception {
        try (Admin ada = Admin.create(signedIn("JKS", "SCRAM-SHA-256", "ada", "ada-secret"))) {
            Brokers.same(ada.listTopics().names().get(), Set.of("letters"), "the topics that ada may see");
            Brokers.refused(TopicAuthorizationException.class, ada.createTopics(List.of(new NewTopic("secrets", 1, (short) 1))).all(),
                "a topic outside of ada's rules");
            Brokers.refused(ClusterAuthorizationException.class, ada.describeAcls(AclBindingFilter.ANY).values(), "a look at the rules");
        }
        try (Admin mallory = Admin.create(signedIn("JKS", "SCRAM-SHA-256", "ada", "guessed"))) {
            Brokers.refused(SaslAuthenticationException.class, mallory.listTopics().names(), "a wrong password");
        }
        Map<String, Object> trusting = signedIn("JKS", "PLAIN", "root", "root-secret");
        // Without a store of its own, Java trusts the authorities of the public web.
        List.of("location", "password", "type").forEach(setting -> trusting.remove("ssl.truststore." + setting));
        try (Admin careful = Admin.create(trusting)) {
            Brokers.refused(SslAuthenticationException.class, careful.listTopics().names(), "a node that is not trusted");
        }
    }
}
