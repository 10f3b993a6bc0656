import java.io.FileOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.SubscriptionPattern;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Runs one member of a group until a line arrives on standard input, and appends its events to a journal.
 *
 * <p>Usage: {@code GroupMember JOURNAL NAME TOPIC|^PATTERN|=TOPIC SETTING=VALUE...}. The last form assigns all
 * partitions without joining. With a transactional ID, it also copies the records to the topic "copy".
 * Any exception is fatal.
 */
public final class GroupMember implements ConsumerRebalanceListener {
    private final FileOutputStream journal;
    private final String name;

    private GroupMember(String journal, String name) throws IOException {
        this.journal = new FileOutputStream(journal, true);
        this.name = name;
    }

    public static void main(String[] args) throws Exception {
        var config = new HashMap<String, Object>();
        for (String setting : List.of(args).subList(3, args.length)) {
            String[] parts = setting.split("=", 2);
            config.put(parts[0], parts[1]);
        }

        var member = new GroupMember(args[0], args[1]);
        try {
            member.run(args[2], config);
        } catch (RuntimeException failure) {
            member.note("error " + failure);
            throw failure;
        }
    }

    private void run(String topic, Map<String, Object> config) throws Exception {
        try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
                var producer = config.containsKey("transactional.id") ? producer(config) : null) {
            if (topic.startsWith("^")) {
                consumer.subscribe(new SubscriptionPattern(topic), this);
            } else if (topic.startsWith("=")) {
                consumer.assign(consumer.partitionsFor(topic.substring(1)).stream()
                        .map(found -> new TopicPartition(found.topic(), found.partition())).toList());
            } else {
                consumer.subscribe(List.of(topic), this);
            }

            while (System.in.available() == 0) {
                var records = consumer.poll(Duration.ofMillis(200));
                if (producer != null && !records.isEmpty()) {
                    copy(records, consumer, producer);
                }
                for (var record : records) {
                    note("received " + record.partition() + " " + record.offset() + " " + record.value());
                }
            }
        }
    }

    private static KafkaProducer<String, String> producer(Map<String, Object> config) {
        var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
        producer.initTransactions();
        return producer;
    }

    /** Works slowly, so that a heartbeat often changes the member's epoch during the transaction. */
    private static void copy(ConsumerRecords<String, String> records, KafkaConsumer<String, String> consumer,
            KafkaProducer<String, String> producer) throws InterruptedException {
        var membership = consumer.groupMetadata();
        producer.beginTransaction();
        for (var record : records) {
            producer.send(new ProducerRecord<>("copy", record.partition(), record.key(), record.value()));
        }
        Thread.sleep(500);
        producer.sendOffsetsToTransaction(records.nextOffsets(), membership);
        producer.commitTransaction();
    }

    @Override
    public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
        partitions.forEach(partition -> note("assigned " + partition.partition()));
    }

    @Override
    public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
        partitions.forEach(partition -> note("revoked " + partition.partition()));
    }

    @Override
    public void onPartitionsLost(Collection<TopicPartition> partitions) {
        partitions.forEach(partition -> note("lost " + partition.partition()));
    }

    private void note(String event) {
        try {
            journal.write((name + " " + event + "\n").getBytes(StandardCharsets.UTF_8));
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }
    }
}
