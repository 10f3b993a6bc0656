package waggle;

import java.time.Duration;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.api.common.typeinfo.Types;
import org.apache.flink.configuration.CheckpointingOptions;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.configuration.JobManagerOptions;
import org.apache.flink.configuration.RestOptions;
import org.apache.flink.configuration.RestartStrategyOptions;
import org.apache.flink.configuration.StateRecoveryOptions;
import org.apache.flink.configuration.TaskManagerOptions;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.sink.TransactionNamingStrategy;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

/** Copies the values of the topic "input" to "output" exactly once, on a Flink cluster inside this process. */
public final class CopyJob {
    private static final int PARALLELISM = 2;

    private CopyJob() {}

    /** Takes the brokers, the transaction naming strategy, the checkpoint folder and optionally a checkpoint. */
    public static void main(String[] arguments) throws Exception {
        String brokers = arguments[0];
        TransactionNamingStrategy naming = TransactionNamingStrategy.valueOf(arguments[1]);
        Configuration configuration = configuration(arguments[2]);
        if (arguments.length > 3) {
            configuration.set(StateRecoveryOptions.SAVEPOINT_PATH, arguments[3]);
        }

        var environment = StreamExecutionEnvironment.createLocalEnvironment(PARALLELISM, configuration);
        environment
                .fromSource(source(brokers), WatermarkStrategy.noWatermarks(), "input")
                .transform("stall", Types.STRING, new StallBeforeCommit())
                .sinkTo(sink(brokers, naming));
        environment.execute();
    }

    private static Configuration configuration(String checkpoints) {
        return new Configuration()
                .set(CheckpointingOptions.CHECKPOINTING_INTERVAL, Duration.ofSeconds(1))
                .set(CheckpointingOptions.CHECKPOINTS_DIRECTORY, "file://" + checkpoints)
                // A restart would hide an error from the test.
                .set(RestartStrategyOptions.RESTART_STRATEGY, "none")
                .set(RestOptions.BIND_ADDRESS, "127.0.0.1")
                .set(JobManagerOptions.BIND_HOST, "127.0.0.1")
                .set(TaskManagerOptions.BIND_HOST, "127.0.0.1");
    }

    private static KafkaSource<String> source(String brokers) {
        return KafkaSource.<String>builder()
                .setBootstrapServers(brokers)
                .setTopics("input")
                .setGroupId("copy")
                .setValueOnlyDeserializer(new SimpleStringSchema())
                .build();
    }

    private static KafkaSink<String> sink(String brokers, TransactionNamingStrategy naming) {
        KafkaRecordSerializationSchema<String> serializer = KafkaRecordSerializationSchema.builder()
                .setTopic("output")
                .setKeySerializationSchema(new SimpleStringSchema())
                .setValueSerializationSchema(new SimpleStringSchema())
                .build();
        return KafkaSink.<String>builder()
                .setBootstrapServers(brokers)
                .setRecordSerializer(serializer)
                .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
                .setTransactionalIdPrefix("copy")
                .setTransactionNamingStrategy(naming)
                .build();
    }
}
