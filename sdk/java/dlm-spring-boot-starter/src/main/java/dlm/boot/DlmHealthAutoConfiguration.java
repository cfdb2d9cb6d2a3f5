package dlm.boot;

import dlm.client.Dlm;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnSingleCandidate;
import org.springframework.boot.context.properties.EnableConfigurationProperties;
import org.springframework.context.annotation.Import;

/** Adds the health indicator {@code dlm} if Actuator is present. */
@AutoConfiguration(after = DlmAutoConfiguration.class)
@ConditionalOnSingleCandidate(Dlm.class)
@EnableConfigurationProperties(DlmProperties.class)
@Import({Boot3HealthConfiguration.class, Boot4HealthConfiguration.class, EmptyAsUnset.class})
public class DlmHealthAutoConfiguration {}
