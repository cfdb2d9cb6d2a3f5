package dlm.boot;

import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnProperty;
import org.springframework.context.annotation.Import;

/**
 * Adds the health indicator {@code dlmWorkers} to Actuator, if the application asks for it. It is
 * {@code OUT_OF_SERVICE} unless every {@link DlmWorker} is ready, so also in an outage of dlm.
 */
@AutoConfiguration
@ConditionalOnProperty(name = "management.health.dlm-workers.enabled", havingValue = "true")
@Import({Boot3WorkersHealthConfiguration.class, Boot4WorkersHealthConfiguration.class})
public class DlmWorkersHealthAutoConfiguration {}
