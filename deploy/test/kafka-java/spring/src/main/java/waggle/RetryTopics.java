package waggle;

import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.kafka.annotation.BackOff;
import org.springframework.kafka.annotation.DltHandler;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.annotation.RetryableTopic;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.scheduling.annotation.EnableScheduling;

/**
 * Listens to the topic "orders" with retry topics, which Spring creates. It reports each delivery to the topic
 * "attempts", as the order's key and the topic that it came from.
 */
@EnableAutoConfiguration
@EnableScheduling
public class RetryTopics {
    private final KafkaTemplate<String, String> template;

    RetryTopics(KafkaTemplate<String, String> template) {
        this.template = template;
    }

    /** Takes Spring's properties as arguments. */
    public static void main(String[] arguments) {
        SpringApplication.run(RetryTopics.class, arguments);
    }

    /** Fails unless the order's value names the topic that it came from. */
    @RetryableTopic(attempts = "3", backOff = @BackOff(delay = 500, multiplier = 2), numPartitions = "3")
    @KafkaListener(topics = "orders", groupId = "shop")
    public void handle(ConsumerRecord<String, String> order) {
        report(order);
        if (!order.value().equals(order.topic())) {
            throw new IllegalStateException("planned failure of " + order.key());
        }
    }

    /** Reports a delivery. Spring also calls it for dead letters. */
    @DltHandler
    public void report(ConsumerRecord<String, String> order) {
        template.send("attempts", order.key(), order.topic()).join();
    }
}
