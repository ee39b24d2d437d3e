import java.io.File;
import java.lang.reflect.InvocationTargetException;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.stream.Stream;

/** The same small program with Kafka's client of every minor version: each in a class loader of its own, some beside each other. */
public class EveryVersionTest {
    private static final int AT_ONCE = 4;

    public static void main(String[] args) throws Exception {
        List<URL> shared = new ArrayList<>();
        Path versions = null;
        for (String entry : System.getProperty("java.class.path").split(File.pathSeparator)) {
            Path path = Path.of(entry);
            if (path.getFileName().toString().startsWith("kafka-clients-"))
                versions = path.resolveSibling("every-version");
            else
                shared.add(path.toUri().toURL());
        }
        Map<String, Future<?>> running = new TreeMap<>();
        ExecutorService threads = Executors.newFixedThreadPool(AT_ONCE);
        try (Stream<Path> jars = Files.list(versions)) {
            for (Path jar : jars.toList()) {
                String version = jar.getFileName().toString().replaceAll("kafka-clients-|\\.jar", "");
                running.put(version, threads.submit(() -> run(version, jar, shared)));
            }
        }
        threads.shutdown();
        List<String> failed = new ArrayList<>();
        for (Map.Entry<String, Future<?>> one : running.entrySet()) {
            try {
                one.getValue().get();
            } catch (Exception failure) {
                failed.add(one.getKey());
                System.out.println("kafka-clients " + one.getKey() + ": " + cause(failure));
            }
        }
        Brokers.check(running.size() > 20, "only these versions are there: " + running.keySet());
        Brokers.check(failed.isEmpty(), "failed with kafka-clients " + failed);
    }

    private static Void run(String version, Path jar, List<URL> shared) throws Exception {
        List<URL> classes = new ArrayList<>(shared);
        classes.add(jar.toUri().toURL());
        try (URLClassLoader loader = new URLClassLoader(classes.toArray(URL[]::new), ClassLoader.getPlatformClassLoader())) {
            // The client finds its own classes by it, and so do the threads that it starts.
            Thread.currentThread().setContextClassLoader(loader);
            loader.loadClass("AnyVersion").getMethod("run", String.class).invoke(null, version);
        }
        return null;
    }

    private static Throwable cause(Throwable failure) {
        boolean wraps = failure instanceof java.util.concurrent.ExecutionException || failure instanceof InvocationTargetException;
        return wraps && failure.getCause() != null ? cause(failure.getCause()) : failure;
    }
}
