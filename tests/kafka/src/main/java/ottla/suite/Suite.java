package ottla.suite;

import org.junit.platform.engine.FilterResult;
import org.junit.platform.engine.discovery.ClassNameFilter;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.engine.support.descriptor.ClassSource;
import org.junit.platform.launcher.LauncherDiscoveryRequest;
import org.junit.platform.launcher.TagFilter;
import org.junit.platform.launcher.TestPlan;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;

import ottla.suite.NotPassing.Entry;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.stream.Stream;

/**
 * Has workers run the classes that are wanted, prints a row for each, and holds what became of their tests against the list
 * of those that are not expected to pass. Ends with 1 on any surprise.
 */
public class Suite {
    private static final String ROW = "%-60s %7s %7s %10s %8s%n";
    /**
     * Kafka's tests wait 15 s for most things, which a busy machine may need. So up to this many that fail run twice more,
     * with the machine for themselves; where more fail, something is broken.
     */
    private static final int RUN_AGAIN = 10;
    private static final String[] PACKAGES = {
        "org.apache.kafka.tools", "org.apache.kafka.server", "org.apache.kafka.api", "org.apache.kafka.connect.integration",
        "org.apache.kafka.admin", "kafka", "unit.kafka"};

    private final Selection selection;
    private final Path results;
    private final NotPassing notPassing;
    private final List<String> surprises = new ArrayList<>();
    /** The tests that ran, by their class's simple name, which classes of two packages may share. */
    private final Map<String, List<String>> ran = new TreeMap<>();
    /** By class, what failed although nobody expects it. */
    private final Map<String, List<Outcome>> failures = new TreeMap<>();

    private Suite(Selection selection, Path results, NotPassing notPassing) {
        this.selection = selection;
        this.results = results;
        this.notPassing = notPassing;
    }

    /** LIST RESULTS WORKERS [PATTERN...] */
    public static void main(String[] args) throws Exception {
        Suite suite = new Suite(Selection.of(List.of(args).subList(3, args.length)), Files.createDirectories(Path.of(args[1])),
            new NotPassing(Path.of(args[0])));
        Queue<String> classes = new ConcurrentLinkedQueue<>(suite.classes());
        if (classes.isEmpty()) {
            System.err.println("no test of Kafka's matches " + suite.selection.patterns());
            System.exit(2);
        }
        suite.findGoneClasses(classes);
        System.out.printf(ROW, "class", "passed", "listed", "unexpected", "seconds");
        List<Thread> runners = Stream.generate(() -> new Thread(() -> suite.run(classes))).limit(Integer.parseInt(args[2])).toList();
        runners.forEach(Thread::start);
        for (Thread runner : runners)
            runner.join();
        suite.ran.forEach(suite::findGoneTests);
        boolean again = suite.failures.values().stream().mapToInt(List::size).sum() <= RUN_AGAIN;
        for (Map.Entry<String, List<Outcome>> failed : suite.failures.entrySet())
            suite.judgeFailures(failed.getValue(), again ? suite.runTwice(failed.getKey(), failed.getValue()) : List.of());
        suite.surprises.forEach(System.out::println);
        System.out.println(suite.surprises.isEmpty() ? "As expected." : suite.surprises.size() + " surprises; stack traces are in " + suite.results);
        System.exit(suite.surprises.isEmpty() ? 0 : 1);
    }

    private List<String> classes() {
        LauncherDiscoveryRequest request = LauncherDiscoveryRequestBuilder.request()
            .selectors(Stream.of(PACKAGES).map(DiscoverySelectors::selectPackage).toList())
            .filters(TagFilter.includeTags("integration"), new WantedClasses(selection))
            .build();
        TestPlan plan = LauncherFactory.create().discover(request);
        return plan.getRoots().stream().flatMap(engine -> plan.getChildren(engine).stream())
            .flatMap(test -> test.getSource().stream()).map(source -> ((ClassSource) source).getClassName())
            .sorted(Comparator.comparingInt(name -> selection.place(Worker.simpleName(name)))).toList();
    }

    private record WantedClasses(Selection selection) implements ClassNameFilter {
        @Override
        public FilterResult apply(String testClass) {
            // Classes within others only repeat their tests without an interval between assignments.
            return FilterResult.includedIf(!testClass.contains("$") && selection.wantsSomeOf(Worker.simpleName(testClass)));
        }
    }

    private void findGoneClasses(Queue<String> classes) {
        List<String> there = classes.stream().map(Worker::simpleName).toList();
        notPassing.entries(entry -> selection.wants(entry.tests()) && !there.contains(Selection.classPart(entry.tests()))).forEach(this::isGone);
    }

    private void findGoneTests(String testClass, List<String> tests) {
        notPassing.entries(entry -> Selection.classPart(entry.tests()).equals(testClass) && selection.wants(entry.tests())
            && tests.stream().noneMatch(entry::covers)).forEach(this::isGone);
    }

    private void run(Queue<String> classes) {
        try (WorkerProcess worker = new WorkerProcess(results, selection)) {
            for (String testClass = classes.poll(); testClass != null; testClass = classes.poll()) {
                long start = System.nanoTime();
                judge(testClass, worker.run(testClass), (System.nanoTime() - start) / 1_000_000_000);
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private synchronized void judge(String name, List<Outcome> runs, long seconds) {
        String testClass = Worker.simpleName(name);
        Map<String, Outcome> tests = worstOfEach(runs);
        int before = surprises.size();
        List<Outcome> unexpected = new ArrayList<>();
        long passed = 0;
        for (Outcome outcome : tests.values()) {
            Entry entry = notPassing.entryOf(outcome.test());
            passed += outcome.passed() ? 1 : 0;
            if (outcome.passed() && entry != null)
                surprises.add("PASSES  " + outcome.test() + "\n        Take it off the list, where it stands under: " + entry.reason());
            if (!outcome.passed() && entry == null)
                unexpected.add(outcome);
        }
        ran.computeIfAbsent(testClass, first -> new ArrayList<>()).addAll(tests.keySet());
        if (!unexpected.isEmpty())
            failures.put(name, unexpected);
        System.out.printf(ROW, testClass, passed, tests.size() - passed - unexpected.size(), surprises.size() - before + unexpected.size(), seconds);
    }

    private static Map<String, Outcome> worstOfEach(List<Outcome> runs) {
        Map<String, Outcome> tests = new TreeMap<>();
        runs.forEach(run -> tests.merge(run.test(), run, Outcome::worse));
        return tests;
    }

    private List<Map<String, Outcome>> runTwice(String testClass, List<Outcome> failed) throws IOException {
        Selection these = Selection.of(failed.stream().map(Outcome::test).toList());
        List<Map<String, Outcome>> repeats = new ArrayList<>();
        for (String repeat : List.of("again", "once-more")) {
            try (WorkerProcess worker = new WorkerProcess(Files.createDirectories(results.resolve(repeat)), these)) {
                repeats.add(worstOfEach(worker.run(testClass)));
            }
        }
        return repeats;
    }

    private void judgeFailures(List<Outcome> failed, List<Map<String, Outcome>> repeats) {
        for (Outcome first : failed) {
            // What did not run again has not passed.
            Outcome last = repeats.stream().map(again -> again.getOrDefault(first.test(), first)).reduce(Outcome::worse).orElse(first);
            if (last.passed())
                // test.sh looks for such lines.
                System.out.println("FLAKY " + first.test() + " failed, and passed twice when it ran again\n        " + first.cause());
            else
                surprises.add(last.kind() + "  " + last.test() + "\n        " + last.cause() + "\n        Mend it, or list it with its reason.");
        }
    }

    private void isGone(Entry entry) {
        surprises.add("GONE    " + entry.tests() + "\n        Kafka has no such test, or does not run it any more: take it off the list.");
    }
}
