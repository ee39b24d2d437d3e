import java.io.File;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;

/**
 * Three nodes of Ottla or of Kafka, each a broker and a controller, for programs that kill or compare them. Both get the same files.
 * The brokers listen at BOOTSTRAP, the controllers at the three ports behind. Kafka comes from this class path.
 */
final class Nodes {
    private static final String WORK = System.getenv("WORK");

    private final boolean isKafka;
    private final Map<Integer, Process> running = new ConcurrentHashMap<>();

    Nodes(String kind, String... settings) throws Exception {
        Brokers.check(List.of("ottla", "kafka").contains(kind), "'" + kind + "' is neither ottla nor kafka");
        isKafka = kind.equals("kafka");
        Runtime.getRuntime().addShutdownHook(new Thread(() -> running.values().forEach(node -> node.destroyForcibly().onExit().join())));
        int port = Integer.parseInt(Brokers.ADDRESS.split("[:,]")[1]);
        for (int id = 1; id <= 3; id++) {
            Files.writeString(Path.of(config(id)), """
                process.roles=broker,controller
                node.id=%d
                controller.quorum.voters=1@127.0.0.1:%d,2@127.0.0.1:%d,3@127.0.0.1:%d
                listeners=PLAINTEXT://127.0.0.1:%d,CONTROLLER://127.0.0.1:%d
                controller.listener.names=CONTROLLER
                log.dirs=%s/data-%1$d
                min.insync.replicas=2
                ottla.http.listeners=
                """.formatted(id, port + 3, port + 4, port + 5, port + id - 1, port + id + 2, WORK) + String.join("\n", settings) + "\n");
            if (isKafka) {
                var format = java("-XX:TieredStopAtLevel=1", "kafka.tools.StorageTool", "format", "--cluster-id", "MkU3OEVBNTcwNTJENDM2Qg", "--config", config(id));
                Brokers.same(spawn(id, format).waitFor(), 0, "the status of formatting Kafka's folder");
            }
        }
        for (int id = 1; id <= 3; id++)
            start(id);
        Brokers.until(() -> Application.admin().describeCluster().nodes().get().size(), brokers -> brokers == 3, "three brokers are there");
    }

    /** The settings that give streams groups this session timeout and heartbeat interval. */
    static String sessions(int timeoutMs, int heartbeatIntervalMs) {
        return """
            group.streams.min.session.timeout.ms=%1$d
            group.streams.session.timeout.ms=%1$d
            group.streams.min.heartbeat.interval.ms=%2$d
            group.streams.heartbeat.interval.ms=%2$d""".formatted(timeoutMs, heartbeatIntervalMs);
    }

    void start(int id) throws Exception {
        running.put(id, spawn(id, isKafka
            // The heap and the collector of Kafka's own start script.
            ? java("-Xmx1g", "-Xms1g", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35", "kafka.Kafka", config(id))
            : List.of(System.getenv("OTTLA"), "broker", "--config", config(id))));
    }

    void kill(int id) throws Exception {
        checkAlive();
        running.remove(id).destroyForcibly().waitFor();
    }

    void checkAlive() {
        running.forEach((id, node) -> Brokers.check(node.isAlive(), "node " + id + " has ended by itself"));
    }

    private static String config(int id) {
        return WORK + "/node-" + id + ".properties";
    }

    private static List<String> java(String... arguments) {
        List<String> command = new ArrayList<>(List.of(System.getProperty("java.home") + "/bin/java", "-cp", System.getProperty("java.class.path")));
        command.addAll(List.of(arguments));
        return command;
    }

    private static Process spawn(int id, List<String> command) throws Exception {
        return new ProcessBuilder(command).redirectErrorStream(true)
            .redirectOutput(ProcessBuilder.Redirect.appendTo(new File(WORK, "node-" + id + ".log"))).start();
    }
}
