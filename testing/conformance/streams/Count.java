import java.util.Map;
import java.util.Properties;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.processor.StateRestoreListener;
import org.apache.kafka.streams.state.Stores;

/**
 * Counts the values of the topic "words" exactly once, and writes every new count to the topic
 * "counts". Its argument is a directory for its state. It prints "state STATE" for each change of
 * its state, and "restored RECORDS" for each partition of the changelog that it has read.
 */
public class Count {
    public static void main(String[] args) {
        KafkaStreams streams = new KafkaStreams(topology(), settings(args[0]));
        streams.setGlobalStateRestoreListener(new RestorePrinter());
        streams.setStateListener((state, previous) -> {
            System.out.println("state " + state);
            if (state == KafkaStreams.State.ERROR) {
                Runtime.getRuntime().halt(1);
            }
        });
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            streams.close();
            Runtime.getRuntime().halt(0); // SIGTERM would otherwise set the exit code
        }));
        streams.start();
    }

    static Topology topology() {
        Map<String, String> compactSoon = Map.of(
            "segment.ms", "1000", "max.compaction.lag.ms", "1000", "min.cleanable.dirty.ratio", "0.01");
        StreamsBuilder builder = new StreamsBuilder();
        // The new key sends the records through a repartition topic. Without a cache, every record
        // produces a count. A store in memory must be restored at every start.
        builder.<String, String>stream("words")
            .groupBy((key, word) -> word)
            .count(Materialized.<String, Long>as(Stores.inMemoryKeyValueStore("totals"))
                .withCachingDisabled()
                .withLoggingEnabled(compactSoon))
            .toStream()
            .mapValues(count -> count.toString())
            .to("counts");
        return builder.build();
    }

    static Properties settings(String stateDirectory) {
        Properties settings = new Properties();
        settings.put("application.id", "count");
        settings.put("bootstrap.servers", System.getenv("KAFKA_NODES"));
        settings.put("processing.guarantee", "exactly_once_v2");
        settings.put("state.dir", stateDirectory);
        settings.put("default.key.serde", Serdes.StringSerde.class);
        settings.put("default.value.serde", Serdes.StringSerde.class);
        // Streams does not leave its group, so each stop costs this long.
        settings.put("session.timeout.ms", "10000");
        // By default, most records are sent only at the commit, and a fault would abort nothing.
        settings.put("producer.linger.ms", "5");
        settings.put("repartition.purge.interval.ms", "1000");
        return settings;
    }

    static class RestorePrinter implements StateRestoreListener {
        @Override
        public void onRestoreStart(TopicPartition partition, String store, long start, long end) {}

        @Override
        public void onBatchRestored(TopicPartition partition, String store, long end, long records) {}

        @Override
        public void onRestoreEnd(TopicPartition partition, String store, long records) {
            System.out.println("restored " + records);
        }
    }
}
