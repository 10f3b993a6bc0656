package org.apache.kafka.tools;

import java.util.Properties;
import java.util.concurrent.Future;
import org.apache.kafka.clients.producer.Callback;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;

/**
 * Runs kafka-producer-perf-test with transactions of 1,000 records. The tool itself ends transactions only by time, so
 * pass a --transaction-duration-ms that is longer than the run. The class is in Kafka's package because the methods
 * that it needs are package-private.
 */
public final class TransactionPerformance extends ProducerPerformance {
    private static final int TRANSACTION_RECORDS = 1000;

    public static void main(String[] args) throws Exception {
        new TransactionPerformance().start(args);
    }

    @Override
    KafkaProducer<byte[], byte[]> createKafkaProducer(Properties config) {
        return new KafkaProducer<>(config) {
            private int uncommitted;

            @Override
            public Future<RecordMetadata> send(ProducerRecord<byte[], byte[]> record, Callback callback) {
                if (uncommitted == TRANSACTION_RECORDS) {
                    commitTransaction();
                    beginTransaction();
                    uncommitted = 0;
                }

                uncommitted++;
                return super.send(record, callback);
            }
        };
    }
}
