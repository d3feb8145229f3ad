import java.util.Map;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.kafka.annotation.EnableKafka;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.config.ConcurrentKafkaListenerContainerFactory;
import org.springframework.kafka.config.TopicBuilder;
import org.springframework.kafka.core.DefaultKafkaConsumerFactory;
import org.springframework.kafka.core.DefaultKafkaProducerFactory;
import org.springframework.kafka.core.KafkaAdmin;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.kafka.listener.DeadLetterPublishingRecoverer;
import org.springframework.kafka.listener.DefaultAfterRollbackProcessor;
import org.springframework.kafka.transaction.KafkaTransactionManager;
import org.springframework.util.backoff.FixedBackOff;

/**
 * A Spring application that declares its topics, and turns each order into an invoice in a transaction. The order `broken` throws after its
 * invoice was written, so that transaction is aborted and the order goes to the dead-letter topic.
 */
@Configuration(proxyBeanMethods = false)
@EnableKafka
public class Shop {
    static final String BOOTSTRAP = System.getenv("WEIR_BOOTSTRAP");

    record Billing(KafkaTemplate<String, String> template) {
        @KafkaListener(topics = "orders", groupId = "billing")
        void bill(String order) {
            template.send("invoices", order).join();
            if (order.equals("broken")) {
                throw new IllegalArgumentException(order);
            }
        }
    }

    @Bean
    Billing billing(KafkaTemplate<String, String> template) {
        return new Billing(template);
    }

    @Bean
    KafkaAdmin admin() {
        var admin = new KafkaAdmin(Map.of("bootstrap.servers", BOOTSTRAP));
        admin.setOperationTimeout(300);
        admin.setFatalIfBrokerNotAvailable(true);
        return admin;
    }

    @Bean
    KafkaAdmin.NewTopics topics() {
        return new KafkaAdmin.NewTopics(TopicBuilder.name("invoices").build(), TopicBuilder.name("orders-dlt").build());
    }

    @Bean
    KafkaTemplate<String, String> template() {
        Map<String, Object> config = Map.of("bootstrap.servers", BOOTSTRAP);
        var producers = new DefaultKafkaProducerFactory<>(config, new StringSerializer(), new StringSerializer());
        producers.setTransactionIdPrefix("shop-");
        return new KafkaTemplate<>(producers);
    }

    @Bean
    ConcurrentKafkaListenerContainerFactory<String, String> kafkaListenerContainerFactory(KafkaTemplate<String, String> template) {
        Map<String, Object> config = Map.of("bootstrap.servers", BOOTSTRAP, "auto.offset.reset", "earliest");
        var containers = new ConcurrentKafkaListenerContainerFactory<String, String>();
        containers.setConsumerFactory(new DefaultKafkaConsumerFactory<>(config, new StringDeserializer(), new StringDeserializer()));
        containers.getContainerProperties().setKafkaAwareTransactionManager(new KafkaTransactionManager<>(template.getProducerFactory()));
        var deadLetters = new DeadLetterPublishingRecoverer(template);
        containers.setAfterRollbackProcessor(new DefaultAfterRollbackProcessor<>(deadLetters, new FixedBackOff(0, 1), template, true));
        return containers;
    }

    public static void main(String[] args) {
        new AnnotationConfigApplicationContext(Shop.class);
    }
}
