package waggle;

import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.core.KafkaTemplate;

/** Copies each record of the topic "transfers" to "debits" and "credits", in the listener container's transaction. */
@EnableAutoConfiguration
public class Transfers {
    private final KafkaTemplate<String, String> template;
    private final Set<String> failed = ConcurrentHashMap.newKeySet();

    Transfers(KafkaTemplate<String, String> template) {
        this.template = template;
    }

    /** Takes Spring's properties as arguments. */
    public static void main(String[] arguments) {
        SpringApplication.run(Transfers.class, arguments);
    }

    /** Fails once for each value that ends in 0, after the broker has acknowledged the debit. */
    @KafkaListener(topics = "transfers", groupId = "bank", concurrency = "2")
    public void handle(ConsumerRecord<String, String> transfer) {
        template.send("debits", transfer.key(), transfer.value()).join();
        if (transfer.value().endsWith("0") && failed.add(transfer.value())) {
            throw new IllegalStateException("planned failure of " + transfer.value());
        }
        template.send("credits", transfer.key(), transfer.value());
    }
}
