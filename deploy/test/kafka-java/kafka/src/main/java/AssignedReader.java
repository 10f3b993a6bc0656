import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * Prints the values of partition 0 without a group. It pauses at the value "pause" until standard input closes, and
 * ends at "end". Arguments: bootstrap servers, topic.
 */
public class AssignedReader {
    public static void main(String[] args) throws IOException {
        Map<String, Object> settings = Map.of("bootstrap.servers", args[0]);
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            var partitions = List.of(new TopicPartition(args[1], 0));
            consumer.assign(partitions);
            consumer.seekToBeginning(partitions);

            while (true) {
                for (var record : consumer.poll(Duration.ofSeconds(1))) {
                    System.out.println(record.value());
                    if (record.value().equals("pause")) {
                        System.in.readAllBytes();
                    }
                    if (record.value().equals("end")) {
                        return;
                    }
                }
            }
        }
    }
}
