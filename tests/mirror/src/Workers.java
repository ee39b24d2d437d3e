import java.util.*;
import java.util.concurrent.*;

/** Threads that work until they are stopped. What one of them throws is thrown by whoever looks next. */
class Workers {
    final List<FutureTask<?>> tasks = new ArrayList<>();
    volatile boolean isStopping;

    void start(Callable<?> work) {
        var task = new FutureTask<>(work);
        tasks.add(task);
        new Thread(task).start();
    }

    void stop() throws Exception {
        isStopping = true;
        for (var task : tasks) task.get(300, TimeUnit.SECONDS);
        tasks.clear();
        isStopping = false;
    }

    /** Waits for as long as `progress` grows: how long the whole takes depends on the size of the run. */
    void await(String what, Callable<Long> progress, Callable<Boolean> isDone) throws Exception {
        while (!isDone.call()) {
            long before = progress.call();
            Cluster.await(what, () -> tasks.stream().anyMatch(Future::isDone) || isDone.call() || progress.call() > before);
            for (var task : tasks) if (task.isDone()) task.get();
        }
    }
}
