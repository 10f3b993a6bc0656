import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Writes consecutive numbers to the topic "ledger" and reads them in a group, until standard input closes.
 *
 * <p>Usage: {@code Ledger SERVERS plain|transactional}. It prints {@code acked|received PARTITION OFFSET VALUE} for
 * each record. In transactional mode it also aborts transactions, and the group reads "copy", which a
 * consume-transform-produce loop fills. Timeouts and retries are the client's defaults, and any exception is fatal.
 */
public final class Ledger {
    private static final int KEYS = 50;
    private static final int ROUND = 100;
    private static final Duration POLL = Duration.ofMillis(100);

    private final String servers;
    private final boolean transactional;
    private final AtomicLong acked = new AtomicLong();
    private final AtomicLong received = new AtomicLong();
    private volatile boolean producing = true;
    private volatile boolean consuming = true;

    private Ledger(String servers, boolean transactional) {
        this.servers = servers;
        this.transactional = transactional;
    }

    public static void main(String[] args) throws Exception {
        new Ledger(args[0], args[1].equals("transactional")).run();
    }

    private void run() throws Exception {
        Thread producer = start(transactional ? this::produceInTransactions : this::produce);
        start(() -> consume(false));
        start(() -> consume(true));
        if (transactional) {
            start(this::copy);
        }

        System.in.readAllBytes();
        producing = false;
        producer.join();

        while (received.get() < acked.get()) {
            Thread.sleep(POLL.toMillis());
        }
        consuming = false;
    }

    private void produce() throws Exception {
        try (var producer = producer(Map.of())) {
            while (producing) {
                report(sendRound(producer));
            }
        }
    }

    private void produceInTransactions() throws Exception {
        try (var producer = producer(Map.of("transactional.id", "writer"))) {
            producer.initTransactions();
            while (producing) {
                producer.beginTransaction();
                producer.send(new ProducerRecord<>("ledger", "key-0", "aborted")).get();
                producer.abortTransaction();

                producer.beginTransaction();
                var results = sendRound(producer);
                producer.commitTransaction();
                report(results);
            }
        }
    }

    /** Spreads the next numbers over time, so that several requests are in flight when a fault occurs. */
    private List<Future<RecordMetadata>> sendRound(KafkaProducer<String, String> producer) throws Exception {
        var results = new ArrayList<Future<RecordMetadata>>();
        long first = acked.get();
        for (long number = first; number < first + ROUND; number++) {
            results.add(producer.send(new ProducerRecord<>("ledger", "key-" + number % KEYS, Long.toString(number))));
            Thread.sleep(2);
        }
        return results;
    }

    private void report(List<Future<RecordMetadata>> results) throws Exception {
        for (var result : results) {
            RecordMetadata stored = result.get();
            System.out.println("acked " + stored.partition() + " " + stored.offset() + " " + acked.getAndIncrement());
        }
    }

    /** Runs one member. A member that keeps fetching its offsets also does so when an outage begins. */
    private void consume(boolean fetchesOffsets) {
        try (var consumer = consumer(Map.of("group.id", "auditors"))) {
            consumer.subscribe(List.of(transactional ? "copy" : "ledger"));
            while (consuming) {
                for (var record : consumer.poll(POLL)) {
                    System.out.println("received " + record.partition() + " " + record.offset() + " " + record.value());
                    received.incrementAndGet();
                }
                if (fetchesOffsets) {
                    consumer.committed(consumer.assignment());
                }
            }
        }
    }

    private void copy() {
        try (var consumer = consumer(Map.of("group.id", "copiers", "enable.auto.commit", "false"));
                var producer = producer(Map.of("transactional.id", "copier"))) {
            producer.initTransactions();
            consumer.subscribe(List.of("ledger"));
            while (consuming) {
                var records = consumer.poll(POLL);
                if (records.isEmpty()) {
                    continue;
                }

                producer.beginTransaction();
                var offsets = new HashMap<TopicPartition, OffsetAndMetadata>();
                for (var record : records) {
                    producer.send(new ProducerRecord<>("copy", record.key(), record.value()));
                    var partition = new TopicPartition(record.topic(), record.partition());
                    offsets.put(partition, new OffsetAndMetadata(record.offset() + 1, record.leaderEpoch(), ""));
                }
                producer.sendOffsetsToTransaction(offsets, consumer.groupMetadata());
                producer.commitTransaction();
            }
        }
    }

    private KafkaProducer<String, String> producer(Map<String, String> settings) {
        var config = new HashMap<String, Object>(settings);
        config.put("bootstrap.servers", servers);
        return new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
    }

    private KafkaConsumer<String, String> consumer(Map<String, String> settings) {
        var config = new HashMap<String, Object>(settings);
        config.put("bootstrap.servers", servers);
        config.put("auto.offset.reset", "earliest");
        if (transactional) {
            config.put("isolation.level", "read_committed");
        }
        return new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
    }

    private interface Task {
        void run() throws Exception;
    }

    private static Thread start(Task task) {
        var thread = new Thread(() -> {
            try {
                task.run();
            } catch (Throwable failure) {
                failure.printStackTrace();
                System.exit(1);
            }
        });
        thread.start();
        return thread;
    }
}
