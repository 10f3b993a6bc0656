import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;

/**
 * Counts the values of the topic "words" into "counts" with Kafka Streams, until standard input closes.
 *
 * <p>Usage: {@code WordCount SERVERS STATE_DIRECTORY}. It prints "counted" for each word that this instance counts.
 * The topology has a repartition topic, and a RocksDB store with a changelog.
 */
public final class WordCount {
    public static void main(String[] args) throws Exception {
        var config = new Properties();
        config.put("bootstrap.servers", args[0]);
        config.put("state.dir", args[1]);
        config.put("application.id", "word-count");
        config.put("processing.guarantee", "exactly_once_v2");
        config.put("default.key.serde", Serdes.StringSerde.class);
        config.put("default.value.serde", Serdes.StringSerde.class);
        // Without a cache, every input has an output that the test can check.
        config.put("statestore.cache.max.bytes", 0);
        config.put("session.timeout.ms", System.getProperty("session.timeout.ms", "45000"));
        config.put("heartbeat.interval.ms", 1000);

        var builder = new StreamsBuilder();
        builder.<String, String>stream("words")
                .groupBy((key, word) -> word)
                .count()
                .toStream()
                .peek((word, count) -> System.out.println("counted"))
                .mapValues(count -> count.toString())
                .to("counts");

        try (var streams = new KafkaStreams(builder.build(), config)) {
            streams.setStateListener((state, previous) -> {
                if (state == KafkaStreams.State.ERROR) {
                    System.exit(1);
                }
            });
            streams.start();
            System.in.readAllBytes();
        }
    }
}
