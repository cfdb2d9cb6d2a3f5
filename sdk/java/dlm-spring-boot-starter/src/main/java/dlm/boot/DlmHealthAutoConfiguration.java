package dlm.boot;

import dlm.client.Dlm;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnProperty;
import org.springframework.boot.autoconfigure.condition.ConditionalOnSingleCandidate;
import org.springframework.boot.context.properties.EnableConfigurationProperties;
import org.springframework.context.annotation.Import;

/**
 * Adds the health indicator {@code dlm} to Actuator, if the application asks for it. Otherwise an
 * outage of dlm would take every copy out of a load balancer that polls the overall health.
 */
@AutoConfiguration(after = DlmAutoConfiguration.class)
@ConditionalOnProperty(name = "management.health.dlm.enabled", havingValue = "true")
@ConditionalOnSingleCandidate(Dlm.class)
@EnableConfigurationProperties(DlmProperties.class)
@Import({Boot3HealthConfiguration.class, Boot4HealthConfiguration.class, EmptyAsUnset.class})
public class DlmHealthAutoConfiguration {}
