import java.nio.ByteBuffer;
import java.util.*;
import java.util.zip.CRC32C;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.header.Headers;

/** Which record was seen at which offset: by producers in acknowledgements, or by one group. A record takes four bytes. */
class Ledger {
    static final int NONE = 0;
    final String owner;
    final Map<TopicPartition, int[]> digests = new HashMap<>();
    final List<String> twice = new ArrayList<>();
    long count;

    Ledger(String owner) {
        this.owner = owner;
    }

    static int digest(byte[] key, byte[] value, Headers headers) {
        var parts = new ArrayList<>(Arrays.asList(key, value));
        headers.forEach(header -> parts.addAll(Arrays.asList(header.key().getBytes(), header.value())));
        var sum = new CRC32C();
        for (byte[] part : parts) {
            sum.update(ByteBuffer.allocate(4).putInt(0, part == null ? -1 : part.length));
            if (part != null) sum.update(part);
        }
        return (int) sum.getValue() | 1;
    }

    synchronized void note(TopicPartition partition, long offset, int digest) {
        int[] known = digests.getOrDefault(partition, new int[0]);
        if (offset >= known.length) digests.put(partition, known = Arrays.copyOf(known, (int) offset * 3 / 2 + 16));
        if (known[(int) offset] != NONE && twice.size() < 10) twice.add(partition + " at " + offset);
        known[(int) offset] = digest;
        count++;
    }

    synchronized long count() {
        return count;
    }

    synchronized int at(TopicPartition partition, long offset) {
        int[] known = digests.getOrDefault(partition, new int[0]);
        return offset < known.length ? known[(int) offset] : NONE;
    }

    void expectNothingTwice() {
        Cluster.check(twice.isEmpty(), owner + " had these offsets twice: " + twice);
    }
}
