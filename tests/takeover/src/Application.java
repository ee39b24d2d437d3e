import java.nio.file.*;

/**
 * A user's program that lives through every change of the broker. Its commands:
 *
 * <pre>
 * fill        gives an empty cluster a history
 * more NAME   goes on with the same producers and consumers, and adds a topic, a rule, a user and a quota of that name
 * reuse ID    reads as a classic group of that id, and leaves it
 * share       works off the queue of the share group
 * stream      has a member of a streams group, which stays, process some new records
 * view FILE   writes down all that a client can see
 * </pre>
 */
public class Application {
    public static void main(String[] arguments) throws Exception {
        var cluster = new Cluster(arguments[0], arguments[1], Integer.parseInt(arguments[2]), arguments[3]);
        var history = new History(cluster);
        Commands.serve(line -> {
            String[] words = line.split(" ", 2);
            switch (words[0]) {
                case "fill" -> history.fill();
                case "more" -> history.more(words[1]);
                case "reuse" -> history.reuse(words[1]);
                case "share" -> history.share();
                case "stream" -> history.stream();
                case "view" -> Files.write(Path.of(words[1]), new View(cluster).lines());
                default -> throw new IllegalArgumentException("no such command: " + line);
            }
        });
    }
}
