import java.util.*;

/** What is done with a topic. Its name begins with its kind. */
enum Kind {
    PLAIN(false),
    PAYMENTS(true),
    COMPACTED(false, "cleanup.policy", "compact", "min.cleanable.dirty.ratio", "0.01", "segment.ms", "5000", "delete.retention.ms", "5000"),
    TRIMMED(false, "segment.bytes", "1048576"),
    STAMPED(false, "message.timestamp.type", "LogAppendTime", "compression.type", "zstd"),
    COMPACTED_PAYMENTS(true, "cleanup.policy", "compact", "min.cleanable.dirty.ratio", "0.01", "segment.ms", "5000"),
    TRIMMED_PAYMENTS(true, "retention.ms", "-1");

    final boolean isTransactional;
    final Map<String, String> configs = new HashMap<>();

    Kind(boolean isTransactional, String... pairs) {
        this.isTransactional = isTransactional;
        for (int i = 0; i < pairs.length; i += 2) configs.put(pairs[i], pairs[i + 1]);
    }

    static Kind of(String topic) {
        return valueOf(topic.substring(0, topic.indexOf('.')).toUpperCase(Locale.ROOT).replace('-', '_'));
    }

    String topic(int number) {
        return name().toLowerCase(Locale.ROOT).replace('_', '-') + "." + number;
    }

    boolean isCompacted() {
        return name().startsWith("COMPACTED");
    }

    boolean isTrimmed() {
        return name().startsWith("TRIMMED");
    }
}
