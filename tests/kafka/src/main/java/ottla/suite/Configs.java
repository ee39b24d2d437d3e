package ottla.suite;

import java.math.BigInteger;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.BiPredicate;
import java.util.regex.Pattern;

import kafka.server.KafkaConfig;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.common.config.ConfigDef.ConfigKey;
import org.apache.kafka.coordinator.group.GroupConfig;
import org.apache.kafka.server.config.AbstractKafkaConfig;
import org.apache.kafka.storage.internals.log.LogConfig;

/**
 * Prints the configuration keys of Kafka's brokers, topics and groups with what Kafka accepts for each: the ranges of a
 * number, or the texts of a list. It tries values with everything else at its default, so that checks of several keys
 * against each other count too. tests/kafka/configs.txt is its output.
 */
public final class Configs {
    private static final String[] NODE = {
        "process.roles=broker,controller", "node.id=1", "log.dirs=/data", "controller.quorum.voters=1@localhost:9093",
        "listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093", "controller.listener.names=CONTROLLER",
        "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT"};
    private static final List<String> TRIED = List.of("-1000000", "-2", "-1", "0", "1", "2", "9", "1000", "100000",
        "100000000", "" + Integer.MAX_VALUE, "" + Integer.MIN_VALUE, "" + Long.MAX_VALUE, "" + Long.MIN_VALUE);

    private Configs() {
    }

    public static void main(String[] arguments) {
        KafkaConfig broker = KafkaConfig.fromProps(node(), false);
        print("broker", AbstractKafkaConfig.CONFIG_DEF, (key, value) -> {
            Properties properties = node();
            properties.setProperty(key, value);
            return passes(() -> KafkaConfig.fromProps(properties, false));
        });
        print("topic", LogConfig.configDefCopy(), (key, value) -> passes(() -> LogConfig.validate(Map.of(key, value))));
        print("group", GroupConfig.CONFIG_DEF, (key, value) -> passes(() ->
            GroupConfig.validate(Map.of(key, value), broker.groupCoordinatorConfig(), broker.shareGroupConfig())));
    }

    private static Properties node() {
        Properties properties = new Properties();
        for (String line : NODE) {
            String[] parts = line.split("=", 2);
            properties.setProperty(parts[0], parts[1]);
        }
        return properties;
    }

    private static boolean passes(Runnable check) {
        try {
            check.run();
            return true;
        } catch (RuntimeException refused) {
            return false;
        }
    }

    private static void print(String kind, ConfigDef keys, BiPredicate<String, String> accepts) {
        for (ConfigKey key : new TreeMap<>(keys.configKeys()).values()) {
            String accepted = switch (key.type) {
                case INT, LONG, SHORT -> ranges(key, value -> accepts.test(key.name, value.toString()));
                case STRING, LIST -> texts(key, accepts);
                default -> "";
            };
            System.out.println((kind + " " + key.name + " " + key.type + " " + accepted).trim());
        }
    }

    /** The ranges between the values that are tried, with their exact ends. */
    private static String ranges(ConfigKey key, java.util.function.Predicate<BigInteger> accepts) {
        TreeSet<BigInteger> tried = new TreeSet<>();
        TRIED.forEach(value -> tried.add(new BigInteger(value)));
        var bounds = Pattern.compile("-?\\d+").matcher(key.validator + " " + key.defaultValue);
        while (bounds.find()) {
            BigInteger bound = new BigInteger(bounds.group());
            tried.addAll(List.of(bound.subtract(BigInteger.ONE), bound, bound.add(BigInteger.ONE)));
        }
        List<String> ranges = new ArrayList<>();
        BigInteger before = null;
        BigInteger begin = null;
        for (BigInteger value : tried) {
            boolean fits = accepts.test(value);
            if (fits && begin == null) {
                begin = before == null ? value : end(value, before, accepts);
            } else if (!fits && begin != null) {
                ranges.add(begin + ".." + end(before, value, accepts));
                begin = null;
            }
            before = value;
        }
        if (begin != null) {
            ranges.add(begin + ".." + before);
        }
        return String.join(" ", ranges);
    }

    /** The last accepted value on the way from one that is accepted to one that is not. */
    private static BigInteger end(BigInteger yes, BigInteger no, java.util.function.Predicate<BigInteger> accepts) {
        while (yes.subtract(no).abs().compareTo(BigInteger.ONE) > 0) {
            BigInteger middle = yes.add(no).shiftRight(1);
            if (accepts.test(middle)) {
                yes = middle;
            } else {
                no = middle;
            }
        }
        return yes;
    }

    private static String texts(ConfigKey key, BiPredicate<String, String> accepts) {
        var listed = Pattern.compile("\\[([\\w, ]+)]").matcher(String.valueOf(key.validator));
        if (!listed.find()) {
            return "";
        }
        TreeSet<String> texts = new TreeSet<>();
        for (String text : listed.group(1).split(", ")) {
            texts.addAll(List.of(text, text.toLowerCase(java.util.Locale.ROOT), text.toUpperCase(java.util.Locale.ROOT)));
        }
        texts.removeIf(text -> !accepts.test(key.name, text));
        return String.join(" ", texts);
    }
}
