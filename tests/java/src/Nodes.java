import java.io.BufferedReader;
import java.io.PrintStream;
import java.util.ArrayList;
import java.util.List;

/** Nodes of Ottla or of Kafka, each a broker and a controller. tests/clients/launcher.py runs them, and they end with this program. */
final class Nodes implements AutoCloseable {
    final String addresses;

    private final Process launcher;
    private final PrintStream commands;
    private final BufferedReader answers;

    /** Waits until all are ready. Their files are in WORK/NAME; the settings are lines of a properties file. */
    Nodes(String name, String settings, String... options) throws Exception {
        List<String> command = new ArrayList<>(List.of("python3", "-m", "launcher", "nodes", System.getenv("WORK") + "/" + name));
        command.addAll(List.of(options));
        settings.lines().filter(line -> !line.startsWith("#")).forEach(line -> command.add("--set=" + line));
        launcher = new ProcessBuilder(command).redirectError(ProcessBuilder.Redirect.INHERIT).start();
        commands = new PrintStream(launcher.getOutputStream(), true);
        answers = launcher.inputReader();
        addresses = answer();
    }

    /** Three at BOOTSTRAP, whose streams groups have this session timeout and heartbeat interval. Kafka comes from this class path. */
    static Nodes forStreams(String kind, int timeoutMs, int heartbeatIntervalMs) throws Exception {
        Brokers.check(List.of("ottla", "kafka").contains(kind), "'" + kind + "' is neither ottla nor kafka");
        return new Nodes(kind, """
            min.insync.replicas=2
            group.streams.min.session.timeout.ms=%1$d
            group.streams.session.timeout.ms=%1$d
            group.streams.min.heartbeat.interval.ms=%2$d
            group.streams.heartbeat.interval.ms=%2$d""".formatted(timeoutMs, heartbeatIntervalMs),
            "--port", Brokers.ADDRESS.split("[:,]")[1], "--kafka", kind.equals("kafka") ? System.getProperty("java.class.path") : "");
    }

    void start(int id) throws Exception {
        ask("start " + id);
    }

    void kill(int id) throws Exception {
        ask("kill " + id);
    }

    /** Any command fails if a node has ended by itself. */
    void checkAlive() throws Exception {
        ask("pid 1");
    }

    @Override
    public void close() {
        commands.close();
        launcher.onExit().join();
    }

    private synchronized void ask(String command) throws Exception {
        commands.println(command);
        answer();
    }

    private String answer() throws Exception {
        String line = answers.readLine();
        Brokers.check(line != null, "the launcher has ended; it says why above");
        return line;
    }
}
