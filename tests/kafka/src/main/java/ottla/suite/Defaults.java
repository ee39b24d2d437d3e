package ottla.suite;

import java.util.Map;
import java.util.TreeMap;
import java.util.function.Function;

import kafka.server.KafkaConfig;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.common.config.ConfigDef.ConfigKey;
import org.apache.kafka.coordinator.group.GroupConfig;
import org.apache.kafka.server.config.DynamicBrokerConfig;
import org.apache.kafka.server.config.DynamicConfig;
import org.apache.kafka.server.metrics.ClientMetricsConfigs;
import org.apache.kafka.storage.internals.log.LogConfig;

/**
 * Prints the configuration keys of Kafka's brokers, topics, groups and subscriptions to client metrics, each with its
 * update mode and its default. tests/kafka/defaults.txt is its output.
 */
public final class Defaults {
    private Defaults() {
    }

    public static void main(String[] arguments) {
        System.out.println("# The configuration keys of Kafka 4.4: whose key it is, its update mode, its name and, if it has one, `=` and its default.");
        System.out.println("# Made by ottla.suite.Defaults; broker::config::reference makes docs/keys.md with it.");
        Map<String, String> modes = DynamicBrokerConfig.dynamicConfigUpdateModes();
        Map<String, ConfigKey> broker = new TreeMap<>(KafkaConfig.configDef().configKeys());
        // The throttles are only among the dynamic keys.
        broker.putAll(DynamicConfig.Broker.configKeys());
        print("broker", broker, name -> modes.getOrDefault(name, "read-only"));
        print("topic", LogConfig.configDefCopy().configKeys(), name -> "dynamic");
        print("group", GroupConfig.CONFIG_DEF.configKeys(), name -> "dynamic");
        print("client-metrics", ClientMetricsConfigs.configDef().configKeys(), name -> "dynamic");
    }

    private static void print(String kind, Map<String, ConfigKey> keys, Function<String, String> mode) {
        for (ConfigKey key : new TreeMap<>(keys).values()) {
            boolean hasDefault = key.hasDefault() && key.defaultValue != null;
            String value = hasDefault ? "=" + ConfigDef.convertToString(key.defaultValue, key.type) : "";
            System.out.println(kind + " " + mode.apply(key.name) + " " + key.name + value);
        }
    }
}
