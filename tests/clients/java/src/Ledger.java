import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.common.TopicPartition;

/** The partitions that the members of one group own, the records that they have read, and the promises that the group broke. */
final class Ledger {
    private final Map<TopicPartition, String> owners = new HashMap<>();
    private final Map<TopicPartition, Long> readUpTo = new HashMap<>();
    private final Map<TopicPartition, Long> committed = new HashMap<>();
    private final Set<String> faults = new TreeSet<>();
    private long records;
    private long repeats;

    synchronized void assigned(String member, Collection<TopicPartition> partitions) {
        for (TopicPartition partition : partitions) {
            String other = owners.put(partition, member);
            if (other != null && !other.equals(member)) {
                faults.add(member + " got " + partition + " while " + other + " owned it");
            }
        }
    }

    synchronized void released(String member, Collection<TopicPartition> partitions) {
        partitions.forEach(partition -> owners.remove(partition, member));
    }

    synchronized Set<TopicPartition> ownedBy(String member) {
        Set<TopicPartition> owned = new HashSet<>(owners.keySet());
        owned.removeIf(partition -> !owners.get(partition).equals(member));
        return owned;
    }

    synchronized void read(String member, TopicPartition partition, long offset) {
        long next = readUpTo.getOrDefault(partition, 0L);
        if (offset > next) {
            faults.add(member + " skipped records of " + partition);
        }
        if (offset < committed.getOrDefault(partition, 0L)) {
            faults.add(member + " read committed records of " + partition);
        }
        if (offset < next) {
            repeats++;
        } else {
            records++;
            readUpTo.put(partition, offset + 1);
        }
    }

    synchronized void committed(Map<TopicPartition, OffsetAndMetadata> offsets) {
        offsets.forEach((partition, offset) -> committed.merge(partition, offset.offset(), Math::max));
    }

    /** Records that were read, each counted once. */
    synchronized long records() {
        return records;
    }

    /** Reads of records that had been read before. */
    synchronized long repeats() {
        return repeats;
    }

    synchronized String faults() {
        return faults.toString();
    }
}
