import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Deque;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Predicate;

/**
 * For scripts/bench.sh drill_streams: instances of `Shop` come and go under load, and brokers are killed. After each step the group must
 * settle and work on. A move is a task's change from one instance to another, as descriptions of the group show it, 20 a second.
 */
public class StreamsDrill {
    private static final Application APPLICATION = Shop.APPLICATION;
    private static final int PARTITIONS = 6;
    private static final int MOST_EPOCHS = 50;

    private enum Step {
        ADD("an instance is added", 1),
        // A task goes to its standby at once, even if that has too many then, and one task moves on from there.
        KILL("an instance is killed", 2),
        RETURN("it returns with its state", 1),
        KILL_COORDINATOR("the coordinator's broker is killed", 1),
        STOP("an instance leaves", 2),
        // Until their sessions end its old members count too, so the coordinator cannot know the fewest moves.
        RESTART("an instance is killed and starts at once", 0),
        KILL_DURING_WARM_UP("one is added, and one killed as tasks move", 0);

        final String words;
        /** The moves may be so many times the fewest; 0 is no limit. */
        final int limit;

        Step(String words, int limit) {
            this.words = words;
            this.limit = limit;
        }
    }

    private final boolean isOttla;
    private final Random random;
    private final Nodes nodes;
    private final Shop shop;
    private final Map<String, Process> instances = new TreeMap<>();
    private final Deque<String> killed = new ArrayDeque<>();
    private final Map<String, String> owners = new TreeMap<>();
    private final List<String> faults = new ArrayList<>();
    private Application.Group settled;
    private int named;
    private int moves;

    public static void main(String[] args) {
        Jvm.exitAfter(() -> {
            long seed = Long.getLong("seed", System.currentTimeMillis() % 100_000);
            System.out.println(args[0] + ", seed " + seed);
            new StreamsDrill(args[0], seed).run(Integer.getInteger("rounds", 2));
        });
    }

    private StreamsDrill(String kind, long seed) throws Exception {
        isOttla = kind.equals("ottla");
        random = new Random(seed);
        nodes = Nodes.forStreams(kind, 10_000, 1_000);
        shop = new Shop(PARTITIONS, Integer.getInteger("rate", 200));
    }

    private void run(int rounds) throws Exception {
        for (int i = 0; i < 3; i++)
            add();
        settle();
        shop.awaitProgress();
        System.out.printf("%-44s %9s %5s %6s %13s%n", "step", "instances", "moves", "fewest", "settled after");
        for (int round = 0; round < rounds; round++)
            for (Step step : Step.values())
                play(step);
        long orders = shop.finish().values().stream().mapToLong(Long::longValue).sum();
        nodes.checkAlive();
        System.out.println(orders + " orders: each is paid once, and every count is right");
        Brokers.check(faults.isEmpty(), String.join("\n", faults));
    }

    private void play(Step step) throws Exception {
        Application.Group before = settled;
        Set<String> stayed = new HashSet<>(instances.keySet());
        int coordinator = before.description().coordinator().id();
        long start = System.nanoTime();
        moves = 0;
        switch (step) {
            case ADD -> add();
            case KILL -> killed.push(kill(any(stayed)));
            case RETURN -> start(killed.pop());
            case KILL_COORDINATOR -> {
                nodes.kill(coordinator);
                watch(group -> group.description().coordinator().id() != coordinator, "another broker coordinates");
                shop.awaitProgress();
                nodes.start(coordinator);
            }
            case STOP -> instances.remove(any(stayed)).destroy();
            case RESTART -> {
                String name = kill(any(stayed));
                start(name);
                Set<String> old = before.memberIds(Set.of(name));
                watch(group -> Collections.disjoint(group.memberIds(Set.of(name)), old), "the old members are gone");
            }
            case KILL_DURING_WARM_UP -> {
                String name = add();
                watch(group -> !group.warmups().isEmpty() || group.owners().containsValue(name), "tasks begin to move");
                kill(any(stayed));
            }
        }
        settle();
        double seconds = (System.nanoTime() - start) / 1e9;
        int fewest = fewestMoves(before.owners());
        // A thread whose transaction has timed out leaves and joins again. That moves tasks, whatever the assignor does.
        boolean isUndisturbed = before.memberIds(stayed).equals(settled.memberIds(stayed));
        System.out.printf("%-44s %9d %5d %6d %11.1f s%s%n", step.words, instances.size(), moves, fewest, seconds, isUndisturbed ? "" : "  (a thread joined again)");
        if (isOttla && !settled.isBalanced())
            faults.add(step.words + ": the tasks are not balanced in " + settled);
        if (isOttla && isUndisturbed && step.limit > 0 && moves > step.limit * fewest)
            faults.add(step.words + ": " + moves + " moves where " + fewest + " would do, from " + before + "\nto " + settled);
        shop.awaitProgress();
    }

    /** The fewest tasks that must change their instance, so that no thread has two more than another. */
    private int fewestMoves(Map<String, String> before) {
        int threads = instances.size() * Shop.THREADS;
        int share = before.size() / threads * Shop.THREADS;
        int kept = 0;
        int keptBeyondShare = 0;
        for (String instance : instances.keySet()) {
            int had = Collections.frequency(before.values(), instance);
            kept += Math.min(had, share);
            keptBeyondShare += Math.min(Math.max(had - share, 0), Shop.THREADS);
        }
        return before.size() - kept - Math.min(keptBeyondShare, before.size() % threads);
    }

    private void settle() throws Exception {
        settled = watch(group -> group.isSettled(instances.keySet(), Shop.THREADS), instances.keySet() + " share the tasks");
        Brokers.same(settled.owners().size(), 3 * PARTITIONS, "the active tasks in " + settled);
        Brokers.same(settled.standbys().size(), 2 * PARTITIONS, "the tasks with a standby in " + settled);
    }

    /** Counts the moves until the group fits. Warm-ups come in turns, so each new epoch renews the time that a wait has. */
    private Application.Group watch(Predicate<Application.Group> fits, String what) throws Exception {
        Application.Group seen = null;
        for (int epochs = 0; epochs < MOST_EPOCHS; epochs++) {
            int epoch = seen == null ? -1 : seen.description().groupEpoch();
            seen = APPLICATION.await(group -> {
                instances.forEach((name, process) -> Brokers.check(process.isAlive(), "instance " + name + " has ended by itself"));
                group.owners().forEach((task, owner) -> {
                    if (!owner.equals(owners.put(task, owner)))
                        moves++;
                });
                return fits.test(group) || group.description().groupEpoch() != epoch;
            }, what);
            if (fits.test(seen))
                return seen;
        }
        throw new AssertionError("after " + MOST_EPOCHS + " epochs still not: " + what + "; the group is " + seen);
    }

    /** Takes one of these names at random. */
    private String any(Set<String> names) {
        String name = names.stream().sorted().toList().get(random.nextInt(names.size()));
        names.remove(name);
        return name;
    }

    private String add() throws Exception {
        String name = "instance-" + ++named;
        start(name);
        return name;
    }

    private void start(String name) throws Exception {
        instances.put(name, Jvm.start(Shop.class, name, System.getProperty("transaction-ms", "10000")));
    }

    private String kill(String name) throws Exception {
        instances.remove(name).destroyForcibly().waitFor();
        return name;
    }
}
