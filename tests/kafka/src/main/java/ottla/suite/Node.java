package ottla.suite;

import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;

/** One process of `ottla broker`, with its server.properties, its log and its data in a folder. */
class Node {
    private static final String OTTLA = System.getProperty("ottla", "ottla");

    final Map<String, String> properties;
    private final Path folder;
    private Process process;
    private boolean stopped;
    private boolean over;

    Node(Path folder, Map<String, String> properties) {
        this.folder = folder;
        this.properties = properties;
    }

    synchronized void start() {
        if (over)
            throw new IllegalStateException("the cluster is gone; this test has run out of time");
        stopped = false;
        try {
            Files.createDirectories(folder);
            Path config = folder.resolve("server.properties");
            Files.write(config, new TreeMap<>(properties).entrySet().stream().map(p -> p.getKey() + "=" + p.getValue()).toList());
            File log = folder.resolve("log").toFile();
            process = new ProcessBuilder(OTTLA, "broker", "--config", config.toString())
                .redirectErrorStream(true).redirectOutput(ProcessBuilder.Redirect.appendTo(log)).start();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** In order, as Kafka's controlled shutdown. */
    void stop() {
        if (process == null)
            return;
        stopped = true;
        process.destroy();
        await();
    }

    /** For good: a test that was left behind starts it no more. */
    synchronized void kill() {
        over = true;
        if (process != null) {
            process.destroyForcibly();
            await();
        }
    }

    boolean runs() {
        return process != null && process.isAlive();
    }

    boolean died() {
        return process != null && !process.isAlive() && !stopped;
    }

    String lastWords() {
        List<String> lines = logLines();
        return String.join("\n", lines.subList(Math.max(0, lines.size() - 3), lines.size()));
    }

    List<String> logLines() {
        try {
            return Files.readAllLines(folder.resolve("log"));
        } catch (IOException e) {
            return List.of("(no log)");
        }
    }

    private void await() {
        try {
            if (!process.waitFor(30, TimeUnit.SECONDS))
                throw new AssertionError("ottla does not stop: " + lastWords());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
